import Raft
import RaftMemoryStore
import RaftTCPTransport
import RaftTransportTesting
import TestPace
import Testing

@Suite("Transports for servers", .realTime, .timeLimit(.minutes(10)))
struct ServerTransportTests {
  private static let limit = Duration.generous

  @Test(
    "The transport within a process keeps the rule",
    arguments: TransportSuite.cases + TransportSuite.serverCases)
  func inProcess(_ rule: TransportCase) async throws {
    try await rule.run(against: InProcessServers(), waitingAtMost: Self.limit)
  }

  @Test("The transport over TCP keeps the rule", arguments: TransportSuite.serverCases)
  func tcp(_ rule: TransportCase) async throws {
    try await rule.run(against: TCPServers(), waitingAtMost: Self.limit)
  }

  @Test("The fault is found", arguments: ServerFault.allCases)
  func finds(_ fault: ServerFault) async throws {
    let rules = TransportSuite.serverCases.filter { $0.name.contains(fault.finding.rule) }
    try #require(rules.count == 1)
    let finding = await #expect(throws: TransportFinding.self) {
      try await rules[0].run(
        against: InProcessServers(fault: fault),
        waitingAtMost: fault.hangs ? .milliseconds(500) : Self.limit)
    }
    // With a short limit, a busy machine can fail the case before the fault does.
    if !fault.hangs { #expect(finding?.expected.contains(fault.finding.expected) == true) }
  }

  @Test("Every case finds a fault")
  func casesAreNeeded() {
    for rule in TransportSuite.serverCases {
      #expect(ServerFault.allCases.contains { rule.name.contains($0.finding.rule) }, "\(rule)")
    }
  }

  @Test("A case for servers does not pass for transports of bare nodes")
  func needsItsFactory() async {
    let finding = await #expect(throws: TransportFinding.self) {
      try await TransportSuite.serverCases[0].run(against: InProcessTransports())
    }
    #expect(finding?.expected == "a ServerTransportFactory")
  }
}

private struct TCPServers: ServerTransportFactory {
  func makeTransport(in network: Void) throws -> any ServerTransport {
    try TCPTransport(for: Nothing.self)
  }

  private struct Nothing: SynchronousStateMachine, Codable {
    func apply(_ command: [UInt8], in context: ApplyContext) {}
  }
}

private struct InProcessServers: ServerTransportFactory, CuttingTransportFactory {
  var fault: ServerFault?

  func makeNetwork() -> InProcessNetwork { InProcessNetwork() }

  func makeTransport(in network: InProcessNetwork) -> any ServerTransport {
    let base = network.makeTransport()
    return self.fault.map { FaultyServerTransport(base: base, fault: $0) } ?? base
  }

  func address(for node: NodeID) -> String { "server\(node):1" }

  func removeNetwork(_ network: InProcessNetwork) {}

  func cut(_ network: InProcessNetwork) { network.isolate(address: "server1:1") }

  func mend(_ network: InProcessNetwork) { network.heal(address: "server1:1") }
}
