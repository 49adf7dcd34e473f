public import Raft
public import RaftJSON

extension ReadBarrierRequest: JSONShape {
  /// Writes `{"accepts_lease":false}`.
  public func write(to writer: inout JSONWriter) {
    writer.object { $0.member("accepts_lease", self.acceptsLease) }
  }

  /// Reads a request; without `accepts_lease`, a quorum must confirm the leader.
  public init(json: JSONNode) throws(JSONError) {
    self.init(acceptsLease: try json.optional("accepts_lease")?.bool() ?? false)
  }
}

extension ReadBarrierResponse: JSONShape {
  /// Writes `{"Granted":LogId}`, `{"NotLeader":Vote}` or `"Unconfirmed"`.
  public func write(to writer: inout JSONWriter) {
    switch self {
    case .granted(let barrier): writer.variant("Granted", barrier)
    case .notLeader(let vote): writer.variant("NotLeader", vote)
    case .unconfirmed: writer.string("Unconfirmed")
    }
  }

  /// Reads the response to a read barrier request.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    switch variant.name {
    case "Granted": self = .granted(try LogID(json: variant.required()))
    case "NotLeader": self = .notLeader(try Vote(json: variant.required()))
    case "Unconfirmed": self = .unconfirmed
    default: throw variant.unknown("the response to a read")
    }
  }
}
