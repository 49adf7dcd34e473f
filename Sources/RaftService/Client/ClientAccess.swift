/// What a ``RaftClient`` asks for, as ``ServerOptions/clientAccessFilter`` sees it.
public struct ClientAccess: Sendable {
  /// What the client wants to do.
  @nonexhaustive
  public enum Action: Sendable {
    /// To reach the server or group at all.
    ///
    /// Every request needs this first, before its group is looked up and its content is decoded.
    case connect
    /// To write this operation or command.
    case write(any Sendable)
    /// To run this query.
    case query(any Sendable)
    /// To get events, or their position.
    case subscribe
  }

  /// The name of the application; `nil` without the certificate of one.
  ///
  /// It is the certificate's common name, without the word `application` that `raftctl` puts before it.
  public var application: String?
  /// The group that the client addresses; `nil` for a server without groups.
  public var group: String?
  /// What the client wants to do.
  public var action: Action

  /// Creates a value, for tests of a filter.
  public init(application: String?, group: String?, action: Action) {
    (self.application, self.group, self.action) = (application, group, action)
  }
}
