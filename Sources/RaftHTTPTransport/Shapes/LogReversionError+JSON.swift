public import Raft
public import RaftJSON

extension LogReversionError: JSONShape, LeaderRequestError {
  /// Writes ``ForwardToLeader``, `{"NothingLost":{"node_id":2}}` or `{"Fatal":…}`.
  public func write(to writer: inout JSONWriter) {
    switch self {
    case .notLeader(let hint): writer.write(ForwardToLeader(hint))
    case .nothingLost(let id): writer.variant("NothingLost", node: id)
    case .stopped(let failure): writer.variant(NodeFailure.name, failure)
    }
  }

  /// Reads the error.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    switch variant.name {
    case "NothingLost": self = .nothingLost(try variant.nodeID())
    default:
      self = try variant.requestError(expected: "the reason why a peer was not let start over")
    }
  }
}
