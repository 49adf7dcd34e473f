import Raft
import RaftFiles

/// An error after which the store must stop, since its data could be wrong.
enum StoreError: Error, CustomStringConvertible {
  case file(FileError)
  case log(StorageError)
  /// The content of a file differs from what was written.
  case corrupt(String)
  /// Bytes are as they were written, and cannot be read: a mistake of this program, as on all replicas.
  ///
  /// So it ends no server, or one after the other would.
  case unreadable(String)

  /// Whether other replicas would have the same error.
  var isOwnMistake: Bool {
    if case .unreadable = self { true } else { false }
  }

  var description: String {
    switch self {
    case .file(let error): "\(error)"
    case .log(let error): error.message
    case .corrupt(let index):
      "corrupt data, the disk cannot be trusted: \(index); use a new directory and node ID"
    case .unreadable(let index): "a mistake of sensor-fleet: it cannot read \(index)"
    }
  }
}
