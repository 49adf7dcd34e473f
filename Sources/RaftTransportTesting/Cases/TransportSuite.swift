/// All rules for a transport.
///
/// The cases send every kind of message, from one server to another, and respond in the place of
/// the node that gets it. So they see all that arrives, and decide when a response leaves.
public enum TransportSuite {
  /// The cases for every transport; the last one runs real nodes over it.
  public static let cases: [TransportCase] = [
    MessageRules.cases, AppendRules.cases, SnapshotRules.cases, StreamRules.cases,
    IndependenceRules.cases, ErrorRules.cases, TimeRules.cases, ConnectionRules.cases,
    ClusterRules.cases,
  ].flatMap(\.self)

  /// The further cases for a `ServerTransport`; they need a ``ServerTransportFactory``.
  public static let serverCases: [TransportCase] = ServiceRules.cases
}
