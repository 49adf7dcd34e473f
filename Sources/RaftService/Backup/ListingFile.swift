import Raft
import RaftConcurrency
import RaftFileStore
import RaftFiles

/// The file `BACKUPS` in a server's data directory, which preserves its ``BackupListing`` across
/// restarts.
///
/// A backup volume that is not mounted looks like one that was never used. A server without peers,
/// or with a directory of its own, cannot ask anybody which is the case. The evidence is therefore
/// kept on the data disk.
///
/// The file only serves to report a loss. It is written in the background, and one that is missing,
/// corrupt or about another directory counts as an empty listing.
final class ListingFile: Sendable {
  private struct State {
    var stored: BackupListing?
    var isWriting: Bool = false
  }

  private static let byteCountMax: Int = 64 << 10

  private let path: String
  private let files: any FileSystem
  private let state: Guarded<State>

  /// Reads the file in the directory of a store; `nil` for other stores than those of
  /// `RaftFileStore`.
  init?(beside store: any LogStore) {
    guard let root = (store as? FileLogStore)?.root else { return nil }
    self.path = FilePath.joining(root.path, "BACKUPS")
    self.files = root.files
    let file: (any File)? = try? root.files.open(self.path, .readOnly)
    defer { file?.close() }
    let bytes: [UInt8]? = try? file?.read(upTo: Self.byteCountMax, at: 0)
    self.state = Guarded(State(stored: bytes.flatMap(BackupListing.init)))
  }

  /// The stored listing, if it is about this directory.
  func listing(of directory: String) -> BackupListing? {
    self.state.withLock { $0.stored?.directory == directory ? $0.stored : nil }
  }

  /// Starts to write the listing in the background, if it has changed.
  ///
  /// If the write fails or an earlier one is still running, the next call tries again.
  func store(_ listing: BackupListing) {
    let isDue: Bool = self.state.withLock { state in
      guard state.stored != listing, !state.isWriting else { return false }
      state.isWriting = true
      return true
    }
    guard isDue else { return }
    let isBegun: Bool? = try? WorkerThread(name: "raft-backup").submit {
      let isWritten: Bool = (try? self.write(listing.bytes)) != nil
      self.state.withLock { state in
        if isWritten { state.stored = listing }
        state.isWriting = false
      }
    }
    if isBegun != true { self.state.withLock { $0.isWriting = false } }
  }

  /// Replaces the file by a rename.
  ///
  /// The directory is not synced, because a failure of that sync would also affect the store's own
  /// files.
  private func write(_ bytes: [UInt8]) throws(FileError) {
    let draft: String = self.path + ".new"
    let file: any File = try self.files.open(draft, .createIfMissing)
    defer { file.close() }
    try file.truncate(to: 0)
    try file.write(bytes, at: 0)
    try file.sync()
    try self.files.rename(draft, to: self.path)
  }
}
