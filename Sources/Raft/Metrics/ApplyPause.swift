/// Why a node applies no more entries: its build does not understand the log or a snapshot.
///
/// The node still stores entries and votes, so the cluster keeps its quorum. It rejects reads and
/// writes, and hands leadership over. A restart with a suitable build continues where it paused.
public struct ApplyPause: Error, Hashable, Sendable {
  /// The entry that the node does not understand, or the last one of such a snapshot.
  public let index: LogIndex
  /// What the node does not understand.
  public let reason: String

  /// Creates the error by which `apply` or `restore` pauses the node.
  package init(at index: LogIndex, reason: String) {
    self.index = index
    self.reason = reason
  }

  /// The cluster has a version in force that this build does not support.
  init(at index: LogIndex, version: Int, supported: Int) {
    self.index = index
    self.reason =
      "the cluster uses version \(version) of the state machine, and this server supports only "
      + "version \(supported)"
  }

  /// A command or snapshot cannot be decoded.
  @usableFromInline
  init(at index: LogIndex, decoding subject: String, _ error: any Error) {
    self.index = index
    self.reason = "this build cannot decode the \(subject) (\("\(error)".prefix(1000)))"
  }

  /// The error for callers that need the state machine.
  var failure: NodeFailure { .stateMachine(self.description) }
}

extension ApplyPause: CustomStringConvertible {
  /// What happened, and what to do.
  public var description: String {
    """
    applying is paused at entry \(self.index): \(self.reason); the server still stores the log and \
    votes: upgrade it to a build that understands the entry
    """
  }
}
