package import Raft
import RaftCodec

/// Reads and checks a backup file piece by piece.
package struct BackupScan: Sendable {
  /// Returns so many bytes from an offset on.
  package typealias Read = @Sendable (_ count: Int, _ offset: Int) throws(StorageError) -> [UInt8]

  /// The descriptions of the file and of its snapshot, once all of it is checked.
  package private(set) var result: (info: BackupInfo, meta: SnapshotMeta)?
  private let path: String
  let header: BackupHeader
  private let read: Read
  private var decoder = SnapshotFileDecoder()

  /// Checks the header and the length of a file with `size` bytes.
  package init(_ path: String, size: Int, read: @escaping Read) throws(StorageError) {
    (self.path, self.read) = (path, read)
    let bytes = try read(min(size, BackupHeader.size), 0)
    guard BackupHeader.magic.starts(with: bytes.prefix(BackupHeader.magic.count)) else {
      throw StorageError(.foreign, "\(path) is not a backup file")
    }
    guard bytes.count == BackupHeader.size else {
      throw StorageError(.corrupted, "the backup \(path) is truncated: it has only \(size) bytes")
    }
    do { self.header = try BackupHeader(bytes) } catch { throw Self.error(error, in: path) }
    guard self.header.byteCount == size else {
      let fault = self.header.byteCount > size ? "truncated" : "corrupt"
      throw StorageError(
        .corrupted,
        "the backup \(path) is \(fault): it has \(size) bytes instead of \(self.header.byteCount)")
    }
  }

  /// Reads only the description of the snapshot, before any piece.
  mutating func describe() throws(StorageError) -> SnapshotMeta {
    while true {
      if case .description(let description) = try self.step() { return description.meta }
    }
  }

  private var rest: Int { Int(self.header.byteCount) - BackupHeader.size - self.decoder.offset }

  private mutating func step() throws(StorageError) -> SnapshotFileDecoder.Step {
    let step: SnapshotFileDecoder.Step
    do { step = try self.decoder.next() } catch { throw Self.error(error, in: self.path) }
    if case .wants(let count) = step {
      self.decoder.supply(
        try self.read(min(count, self.rest), BackupHeader.size + self.decoder.offset))
    }
    return step
  }

  /// The next piece of the state; `nil` at the end of an intact file.
  package mutating func next() throws(StorageError) -> [UInt8]? {
    while true {
      switch try self.step() {
      case .wants, .description: break
      case .content(let bytes): return bytes
      case .end(let meta):
        guard self.rest == 0, meta.form == .data, meta.lastLogID.index.rawValue <= 1 << 61,
          let terms = meta.membership.membership?.terms
        else {
          throw StorageError(
            .corrupted, "the backup \(self.path) is corrupt: it is not a valid state")
        }
        let header = self.header
        let info = BackupInfo(
          cluster: terms.cluster, node: header.node, createdAt: header.createdAt,
          lastLogID: meta.lastLogID, isLocal: header.isLocal, machine: header.machine,
          machineVersion: terms.machineVersion, byteCount: header.byteCount,
          checksum: meta.contentHash)
        self.result = (info, meta)
        return nil
      }
    }
  }

  private static func error(_ error: CodecError, in path: String) -> StorageError {
    error.isFromNewerFormat
      ? StorageError(.foreign, "the backup \(path) has a newer format: \(error)")
      : StorageError(.corrupted, "the backup \(path) is corrupt: \(error)")
  }
}
