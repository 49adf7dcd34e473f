/// A failure of a store.
public struct StorageError: Error, Hashable, Sendable, Codable {
  /// The kind of a failure, for code that handles it.
  @nonexhaustive
  public enum Kind: Hashable, Sendable, Codable {
    /// The device or the system reported an error, or a sender sent nothing for too long.
    case io
    /// No space is left.
    case full
    /// The data contradicts its checksum or itself.
    case corrupted
    /// The requested entries or snapshot do not exist, or not any more; for a write, the store's file.
    case missing
    /// Another process uses the store.
    case locked
    /// The store belongs to another node, another cluster or a newer version of the format.
    case foreign
    /// The store was closed, or failed before.
    case closed
    /// Code of the application failed; its readers and writers can throw this kind.
    case application
  }

  /// The kind of failure.
  public let kind: Kind
  /// What the store was doing, with which data, what happened, and what to do.
  public let message: String

  /// Makes an error.
  public init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  /// The error of a disk store for calls after it was closed.
  package static let storeClosed = StorageError(
    .closed, "the store is closed: open its directory again to continue")

  private static let stateAdvice =
    "; a server that repairs itself repairs or replaces it after its next start, from its log or from a peer"

  /// The error for a corrupt file of a machine's database; the node's vote and log are not affected.
  package static func corruption(_ path: String, _ what: String) -> StorageError {
    StorageError(.corrupted, "\(path) is corrupt: \(what)\(Self.stateAdvice)")
  }

  /// Whether it was made by ``corruption(_:_:)``, so that a restart is the remedy.
  package var isOfDatabase: Bool {
    self.kind == .corrupted && self.message.hasSuffix(Self.stateAdvice)
  }

  /// The error of a disk store for calls after this failure; a lost file stays recognizable.
  package var latched: StorageError {
    if self.kind == .missing { return self }
    return StorageError(.closed, "the store rejects all calls after a failure: \(self.message)")
  }
}

extension StorageError: CustomStringConvertible {
  /// The message.
  public var description: String { self.message }
}
