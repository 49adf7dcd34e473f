public import Raft
public import RaftJSON

/// The response to a write or a membership change: `{"log_id":…,"data":…,"membership":…}`.
public struct ClientWriteResponse<Data: JSONShape>: JSONShape {
  /// The position of the entry.
  public let logID: LogID
  /// The state machine's response.
  public let data: Data
  /// The membership in the entry; `nil` for an ordinary write.
  public let membership: Membership?

  /// Creates a response.
  public init(logID: LogID, data: Data, membership: Membership?) {
    self.logID = logID
    self.data = data
    self.membership = membership
  }

  /// Writes the response.
  public func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("log_id", self.logID)
      writer.member("data", self.data)
      writer.member("membership", self.membership)
    }
  }

  /// Reads the response.
  public init(json: JSONNode) throws(JSONError) {
    self.init(
      logID: try json.member("log_id", as: LogID.self),
      data: try json.member("data", as: Data.self),
      membership: try json.optional("membership", as: Membership.self))
  }
}

extension ClientWriteResponse: Equatable where Data: Equatable {}
extension ClientWriteResponse: Sendable where Data: Sendable {}
