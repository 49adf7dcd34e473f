import Raft
import RaftConcurrency
import RaftFileStore
import RaftFiles

/// The file `BACKUPS` in a server's data directory, which carries its ``BackupListing`` over a restart.
///
/// A volume that is not mounted looks like one that was never used, and neither a single server nor one with a
/// directory of its own has a peer that knows better. So the evidence is kept on the disk of the data.
///
/// Nothing depends on the file. It is written on a thread for which nobody waits, and one that is missing,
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

  /// Reads the file in the directory of a store; `nil` for other stores than those of `RaftFileStore`.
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

  /// Begins to store a listing that has changed; if that fails or the disk is busy, the next call tries again.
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

  /// Replaces the file without a sync of the directory, whose failure would also affect the store's own files.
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
