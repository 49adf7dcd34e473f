public import Raft
public import RaftFiles

/// Reads the directory of a file store without ever writing to it.
///
/// ```swift
/// let view = try FileStoreView.open(directory: "/var/lib/fleet/raft")
/// print(view.log.last as Any, view.log.damage)
/// ```
///
/// A view skips even the repairs that the next start would make. A running node's unfinished writes
/// would look like corruption, so a directory in use is rejected, and no node can start on it while
/// a view is open. Several views may be open at once.
///
/// All calls block their thread during disk access and need a few megabytes of memory at most,
/// however long the log is. They may come from any thread.
public final class FileStoreView: Sendable {
  /// A summary of the log.
  public let log: LogInspection
  /// The indexes from which entries may not continue those before them; see ``skippingCorruption()``.
  package let breaks: [LogIndex]
  private let layout: DirectoryLayout
  private let fileSystem: any FileSystem
  private let identity: Result<DirectoryIdentity?, StorageError>
  private let disk: DiskIndex
  private let lock: (any FileLock)?

  private init(
    _ layout: DirectoryLayout, _ fileSystem: any FileSystem, _ lock: (any FileLock)?,
    skipsCorruption: Bool = false
  ) throws(StorageError) {
    self.layout = layout
    self.fileSystem = fileSystem
    self.lock = lock
    self.identity = try Self.identity(in: layout, fileSystem)
    var survey = LogInspector(
      layout, fileSystem, self.identity, skipsCorruption ? .everything : .summary)
    survey.skipsCorruption = skipsCorruption
    try survey.run()
    self.breaks = survey.breaks
    self.log = survey.inspection
    self.disk = survey.disk
  }

  /// Opens a directory.
  ///
  /// - Parameters:
  ///   - directory: The path of the store's directory.
  ///   - fileSystem: The file system of the directory; the machine's own unless set.
  /// - Throws: `StorageError` with kind `StorageError.Kind.missing` if there is no store,
  ///   `StorageError.Kind.locked` if a node uses it, and `StorageError.Kind.foreign` if a newer
  ///   version wrote it, or if its files belong to several nodes. Corruption is no error: see
  ///   `damage` of ``log``.
  public static func open(
    directory: String, fileSystem: any FileSystem = SystemFileSystem()
  ) throws(StorageError) -> FileStoreView {
    let layout = DirectoryLayout(root: directory)
    return try FileStoreView(layout, fileSystem, try self.claim(layout, fileSystem))
  }

  /// Reads all segments from the device and checks every record.
  public func verifyLog() throws(StorageError) -> LogInspection {
    var survey = LogInspector(self.layout, self.fileSystem, self.identity, .everything)
    try survey.run()
    return survey.inspection
  }

  /// Reads all segments again, for a view that also has the records after corrupt ones.
  ///
  /// It does not lock the directory, and its log may have gaps.
  package func skippingCorruption() throws(StorageError) -> FileStoreView {
    try FileStoreView(self.layout, self.fileSystem, nil, skipsCorruption: true)
  }

  /// The ranges of the entries that the files have, in ascending order.
  package var extents: [ClosedRange<LogIndex>] { self.disk.extents }

  /// Reads entries from `first` on.
  ///
  /// May return fewer than asked for, but at least one. Stops after about `byteLimit` bytes of
  /// payload.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.missing` if the first entry is purged,
  ///   was never written, or is in a file that cannot be read; `StorageError.Kind.corrupted` if its
  ///   record is corrupt.
  public func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) throws(StorageError) -> [EntrySlice] {
    guard first <= last else { return [] }
    let spans = self.disk.spans(from: first, through: last)
    guard !spans.isEmpty else {
      let extent =
        self.log.entries.map { "the log holds entries \($0.lowerBound) to \($0.upperBound)" }
        ?? "the log holds no entry"
      let corruption = self.log.damage.isEmpty ? "" : ", and some of its files are corrupt"
      throw StorageError(.missing, "entry \(first) cannot be found: \(extent)\(corruption)")
    }
    return try LogRead(first: first, last: last, byteLimit: byteLimit).readBack(spans)
  }

  /// Inspects all snapshots, also unfinished ones, in the order they were made.
  public func snapshots(
    _ depth: InspectionDepth = .summary
  ) throws(StorageError) -> [SnapshotInspection] {
    try SnapshotInspection.all(in: self.layout, self.fileSystem, depth)
  }

  /// Releases the directory, so that a node can use it; a second call does nothing.
  ///
  /// The same happens when the last reference to the view is released.
  public func close() {
    self.lock?.release()
  }

  /// Locks the directory against nodes; a copy of a directory may have no lock file.
  static func claim(
    _ layout: DirectoryLayout, _ fileSystem: any FileSystem
  ) throws(StorageError) -> (any FileLock)? {
    do throws(FileError) {
      return try fileSystem.lockShared(layout.lock)
    } catch {
      switch error.code {
      case .notFound: return nil
      case .locked(let holder):
        let process = holder.map { "process \($0)" } ?? "another process"
        throw StorageError(
          .locked,
          "\(process) uses the store in \(layout.root), and what it writes meanwhile would look "
            + "like corruption: stop it first, or inspect a copy made while it was stopped")
      default: throw StorageError(error)
      }
    }
  }

  /// The store's identity; `nil` if its file is missing.
  private static func identity(
    in layout: DirectoryLayout, _ fileSystem: any FileSystem
  ) throws(StorageError) -> Result<DirectoryIdentity?, StorageError> {
    let identity: Result<DirectoryIdentity?, StorageError>
    do throws(StorageError) {
      identity = .success(try DirectoryIdentity.read(in: layout, fileSystem))
    } catch {
      guard error.kind == .corrupted else { throw error }
      identity = .failure(error)
    }
    let hasLog = try onDisk { () throws(FileError) in
      try fileSystem.status(of: layout.log)?.kind == .directory
    }
    switch identity {
    case .success(nil) where !hasLog:
      throw StorageError(
        .missing, "there is no file store in \(layout.root): correct the directory")
    case .failure
    where !hasLog && (try? fileSystem.status(of: FilePath.joining(layout.root, "CURRENT"))) != nil:
      throw StorageError(.foreign, "\(layout.root) holds a database of RocksDB, not a file store")
    case .success(let found?) where found.stage == .making:
      throw StorageError(
        .missing,
        "the store in \(layout.root) was never completed and is empty: the next start of its node "
          + "creates it again")
    default: return identity
    }
  }
}
