public import RaftFiles

/// An event on a simulated disk, or a note of a test.
public struct FileEvent: Hashable, Sendable {
  /// The number of the event, counted from 1.
  public let sequence: Int
  /// The number of the file, which renames do not change; `nil` if the event concerns no file.
  public let file: Int?
  /// What happened.
  public let action: Action

  /// The kinds of events.
  ///
  /// Paths begin with a slash; an open file has the path with which it was opened.
  public enum Action: Hashable, Sendable {
    /// An existing file was opened.
    case opened(String)
    /// A file was created.
    case created(String)
    /// Bytes were written, not yet durably.
    case wrote(String, Range<Int>)
    /// The size was changed, not yet durably.
    case resized(String, from: Int, to: Int)
    /// All writes to the file before this became durable.
    case synced(String)
    /// A file got another name, not yet durably.
    case renamed(String, to: String)
    /// A name was removed, not yet durably.
    case removed(String)
    /// A directory was created, not yet durably.
    case directoryCreated(String)
    /// A directory was removed, not yet durably.
    case directoryRemoved(String)
    /// All changes of names in the directory before this became durable.
    case directorySynced(String)
    /// A lock file was locked.
    case locked(String)
    /// A lock file was released.
    case unlocked(String)
    /// An operation failed because of a planned fault or a lack of space.
    case failed(FileOperation, String, FileError.Code)
    /// The planned crash came: from here on every call fails.
    case halted
    /// The disk was reset to what a crash leaves.
    case crashed(CrashMode)
    /// A note of the test.
    case noted(String)
  }
}

extension FileEvent: CustomStringConvertible {
  /// The number and the event, on one line.
  public var description: String { "\(self.sequence) \(self.action)" }
}

extension FileEvent.Action: CustomStringConvertible {
  /// The event in a few words.
  public var description: String {
    switch self {
    case .opened(let path): "opened \(path)"
    case .created(let path): "created \(path)"
    case .wrote(let path, let range): "wrote \(path) \(range)"
    case .resized(let path, let old, let new): "resized \(path) from \(old) to \(new)"
    case .synced(let path): "synced \(path)"
    case .renamed(let path, let newPath): "renamed \(path) to \(newPath)"
    case .removed(let path): "removed \(path)"
    case .directoryCreated(let path): "created directory \(path)"
    case .directoryRemoved(let path): "removed directory \(path)"
    case .directorySynced(let path): "synced directory \(path)"
    case .locked(let path): "locked \(path)"
    case .unlocked(let path): "unlocked \(path)"
    case .failed(let operation, let path, let code): "could not \(operation) \(path): \(code)"
    case .halted: "halted"
    case .crashed(let mode): "crashed: \(mode)"
    case .noted(let mark): "noted \(mark)"
    }
  }
}
