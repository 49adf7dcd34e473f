public import Raft

/// A changed or missing part of a file store's data.
public struct StoreDamage: Hashable, Sendable {
  /// What to do about corruption of the log, or of all snapshots.
  public static let advice =
    "Do not cut anything off: other nodes may rely on what is lost. Start the server, so that it "
    + "repairs itself. If it cannot, keep the directory as evidence, and rebuild the node in an empty "
    + "one while the others are a working majority"

  /// The path of the corrupt file, or of the directory in which a file is missing.
  public let path: String
  /// The offset of the corruption in the file, in bytes; `nil` if it has no single offset.
  public let offset: Int?
  /// The last entry of the log before the corruption; `nil` if there is none, or for a snapshot.
  public internal(set) var lastReadable: LogID?
  /// The entries of the log that cannot be read any more, if known.
  public internal(set) var lost: ClosedRange<LogIndex>?
  /// A description of the corruption.
  public let reason: String

  init(
    _ path: String, at offset: Int? = nil, after last: LogID? = nil,
    losing lost: ClosedRange<LogIndex>? = nil, _ reason: String
  ) {
    self.path = path
    self.offset = offset
    self.lastReadable = last
    self.lost = lost
    self.reason = reason
  }

  /// Takes the reason from an error.
  init(
    _ error: StorageError, _ path: String, at offset: Int? = nil, after last: LogID? = nil,
    losing lost: ClosedRange<LogIndex>? = nil
  ) {
    self.init(path, at: offset, after: last, losing: lost, error.reason(of: path))
  }
}

/// The usual name for ``StoreDamage``.
public typealias StoreCorruption = StoreDamage

extension StoreDamage: CustomStringConvertible {
  /// The location, the reason, and the affected entries.
  public var description: String {
    let location = self.offset.map { ", byte \($0)" } ?? ""
    let last = self.lastReadable.map { "; the last entry before it is \($0)" } ?? ""
    let lost = self.lost.map { "; entries \($0.lowerBound) to \($0.upperBound) are lost" } ?? ""
    return "\(self.path)\(location): \(self.reason)\(last)\(lost)"
  }
}

extension StorageError {
  /// The error of a store that meets this corruption.
  init(_ corruption: StoreDamage) {
    self = .corrupt(corruption.path, corruption.reason)
  }
}
