import RaftTransportTesting
import TestPace
import Testing

@Suite("The transports keep every rule", .realTime, .serialized, .timeLimit(.minutes(10)))
struct ConformanceTests {
  /// Only a fault takes so long, or a machine that is busy with other tests.
  static let limit = Duration.generous

  @Test("The transport within a process keeps the rule", arguments: TransportSuite.cases)
  func inProcess(_ rule: TransportCase) async throws {
    try await rule.run(against: InProcessTransports(), waitingAtMost: Self.limit)
  }

  @Test("The transport over HTTP keeps the rule", arguments: TransportSuite.cases)
  func http(_ rule: TransportCase) async throws {
    try await rule.run(against: HTTPTransports(), waitingAtMost: Self.limit)
  }

  @Test("The transport over TCP keeps the rule", arguments: TransportSuite.cases, [true, false])
  func tcp(_ rule: TransportCase, usesFrames: Bool) async throws {
    try await rule.run(against: TCPTransports(usesFrames: usesFrames), waitingAtMost: Self.limit)
  }

  /// The cases that need no server to start again: a relay has one server behind it.
  private static let relayed = TransportSuite.cases.filter { !$0.name.contains("started again") }
    .sampled(oneIn: 4)

  @Test("The transport over HTTP keeps the rule behind a relay", arguments: Self.relayed)
  func relayedHTTP(_ rule: TransportCase) async throws {
    try await rule.run(
      against: RelayedTransports(base: HTTPTransports()), waitingAtMost: Self.limit)
  }

  @Test("The transport over TCP keeps the rule behind a relay", arguments: Self.relayed)
  func relayedTCP(_ rule: TransportCase) async throws {
    try await rule.run(
      against: RelayedTransports(base: TCPTransports(usesFrames: true)),
      waitingAtMost: Self.limit)
  }
}
