/// A fault of a node's storage that makes it avoid leading, although the node keeps running.
///
/// A leader then hands over to another node; see ``Configuration/diskStallLimit`` and
/// ``LogStore/shortage``.
@nonexhaustive
public enum StorageTrouble: Hashable, Sendable {
  /// The disk is stalled: writes are pending and none has completed since this time, for longer
  /// than ``Configuration/diskStallLimit``.
  case stalled(since: Timestamp)
  /// The disk is nearly full, and the log store takes no more data; the error is the store's.
  case short(StorageError)
}

extension StorageTrouble: CustomStringConvertible {
  /// What is wrong, and what to do.
  public var description: String {
    switch self {
    case .stalled(let since):
      "the log store reports no write since \(since): look at the disk, or replace the server"
    case .short(let error): error.message
    }
  }
}
