import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftSessions

/// A backup file that was intact when it was verified; each reader checks it again.
struct BackupFile: StoredSnapshot {
  let path: String
  let info: BackupInfo
  var meta: SnapshotMeta
  private let volume: BackupVolume

  init(verifying path: String, on volume: BackupVolume? = nil) async throws(StorageError) {
    self.volume = volume ?? .of(path)
    let reader = try await Reader(path, on: self.volume, expecting: nil)
    while try await reader.next() != nil {}
    guard let result = reader.scan.withLock({ $0.result }) else {
      preconditionFailure("a scan that has ended has a result")
    }
    (self.path, self.info, self.meta) = (path, result.info, result.meta)
    // Release 0.4.0 copies a page whose last write its disk has lost.
    let content: PiecewiseReader
    do { content = try await self.machineContent() } catch {
      // Bytes of another form are no database, but a file that cannot be read is not verified.
      if let error = error as? StorageError, error.kind == .io { throw error }
      return
    }
    guard try await DatabaseChecksum.isWrong(in: content) else { return }
    throw StorageError(
      .corrupted,
      "the database in the backup \(path) contradicts its checksum: make a backup at another server"
    )
  }

  /// Reads only the beginning of a backup.
  static func describe(_ path: String, on volume: BackupVolume) async throws(StorageError)
    -> (SnapshotMeta, BackupHeader)
  {
    try await volume.run { files in
      var scan = try Reader.open(path, files)
      return (try scan.describe(), scan.header)
    }
  }

  /// The state machine's own bytes, without locks, idempotency keys and sessions.
  func machineContent() async throws -> PiecewiseReader {
    let content = try await PiecewiseReader(ServiceState.read(from: self.meta, self.read()).rest)
    try await content.readSessions()
    return content
  }

  func read() async throws(StorageError) -> any SnapshotReader {
    try await Reader(self.path, on: self.volume, expecting: self.info)
  }

  private final class Reader: SnapshotReader {
    let scan: Monitor<BackupScan>
    private let volume: BackupVolume
    private let expected: BackupInfo?

    init(_ path: String, on volume: BackupVolume, expecting expected: BackupInfo?)
      async throws(StorageError)
    {
      (self.volume, self.expected) = (volume, expected)
      self.scan = Monitor(try await volume.run { try Self.open(path, $0) })
    }

    static func open(_ path: String, _ files: any FileSystem) throws(StorageError)
      -> BackupScan
    {
      guard let status = try Backup.onDisk({ try files.status(of: path) }) else {
        throw StorageError(.missing, "the backup \(path) does not exist")
      }
      guard status.kind == .file else {
        throw StorageError(.foreign, "\(path) is not a backup file")
      }
      let file = try Backup.onDisk { try files.open(path, .readOnly) }
      return try BackupScan(path, size: Backup.onDisk { try file.size() }) {
        (count, offset) throws(StorageError) in
        try Backup.onDisk { try file.read(exactly: count, at: offset) }
      }
    }

    func next() async throws(StorageError) -> [UInt8]? {
      guard !Task.isCancelled else { throw StorageError(.closed, "the task was cancelled") }
      return try await self.volume.run { _ in
        try self.scan.withLock { (scan) throws(StorageError) in
          if let piece = try scan.next() { return piece }
          guard self.expected == nil || self.expected == scan.result?.info else {
            throw StorageError(.corrupted, "the file was replaced after it was verified")
          }
          return nil
        }
      }
    }
  }
}
