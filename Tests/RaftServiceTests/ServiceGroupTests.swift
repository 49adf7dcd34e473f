#if ServiceLifecycle && SwiftLog && SwiftMetrics
import RaftPlatform
import InMemoryLogging
import Logging
import MetricsTestKit
import RaftMemoryStore
import RaftService
import ServiceLifecycle
import TestPace
import Testing
import UnixSignals

@Suite("A server in a service group, with log and metrics", .realTime, .timeLimit(.minutes(5)))
struct ServiceGroupTests {
  @Test("On SIGTERM a leader ends its work, hands over, and stops within a second", .exitsProcess)
  func terminated() async {
    await #expect(processExitsWith: .exitCode(7)) {
      try await Trio.with { trio in
        let leader = trio.servers[0]
        let metrics = TestMetrics()
        leader.node.reportMetrics(to: metrics)
        let (begun, begin) = AsyncStream.makeStream(of: Never.self)
        let work = LeaderService(on: leader.node) { leadership in
          begin.finish()
          await untilCancelled()
          trio.loggers[0].notice("the work ends")
        }
        let group = ServiceGroup(
          services: [leader, work], gracefulShutdownSignals: [.sigterm], logger: trio.loggers[0])
        let end = Task { try await group.run() }
        try await trio.run(trio.servers[1...]) {
          try await trio.found()
          for await _ in begun {}
          let start = ContinuousClock.now
          kill(getpid(), SIGTERM)
          try await end.value
          #expect(start.duration(to: .now) < .seconds(1).scaled)
          try await trio.servers[1].node.wait(for: .anyLeader, within: Trio.limit)
        }
        let steps = [
          "became leader", "the work ends", "leadership transfer started", "stepped down",
          "node stopped",
        ]
        let log = trio.logs[0].entries
        #expect(log.map { "\($0.message)" }.filter(steps.contains) == steps)
        #expect(log.allSatisfy { $0.level < .warning })
        let node = [("node", "1")]
        #expect(try metrics.expectCounter("raft.elections.total", node).totalValue >= 1)
        #expect(try metrics.expectGauge("raft.server.state", node).lastValue == 4)
        #expect(try !metrics.expectRecorder("raft.log.apply.batch_size", node).values.isEmpty)
      }
      exit(7)
    }
  }

  @Test("The application's group drains while its server is not ready, and still writes")
  func drained() async throws {
    struct Draining: Service {
      let server: RaftServer<Entries>
      let begun: AsyncStream<Never>.Continuation

      func run() async throws {
        self.begun.finish()
        try await gracefulShutdown()
        #expect(await !self.server.readiness.passes)
        try await self.server.write(1)
      }
    }
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Entries(), in: "data")
      try await site.stop(0)
      let server = try await RaftServer(
        Entries(), at: site.addresses[0], in: site.directory("data"), peers: site.addresses)
      let (begun, begin) = AsyncStream.makeStream(of: Never.self)
      let services = ServiceGroup(
        services: [Draining(server: server, begun: begin)], logger: Logger(label: "services"))
      let end = Task { try await server.run(alongside: services) }
      for await _ in begun {}
      try await server.waitUntilReady()
      end.cancel()
      try await end.value
      #expect(try await servers[1].read { $0.numbers } == [1])
    }
  }

  @Test("A node that fails ends the group with its error, which is the last line of its log")
  func failed() async throws {
    let log = InMemoryLogHandler()
    let logger = Logger(label: "node-1") { _ in log }
    let node = try RaftNode(
      id: 1, machine: FailingMachine(), logStore: MemoryLogStore(),
      snapshotStore: MemorySnapshotStore(),
      transport: InProcessNetwork().transport(for: 1))
    node.logEvents(to: logger)
    let group = ServiceGroup(services: [node], logger: logger)
    let end = Task { try await group.run() }
    try await node.bootstrap(with: [Member(id: 1, address: "server-1")])
    _ = try? await node.write([1])
    await #expect(throws: NodeFailure.self) { try await end.value }
    let last = try #require(log.entries.last { $0.metadata["raft.node"] == "1" })
    #expect(last.level == .error)
    #expect(last.metadata["raft.reason"]?.description.contains("rejects everything") == true)
  }

  @Test("A node can still be run without a group")
  func alone() async throws {
    let node = try RaftNode(
      id: 1, machine: RecordingMachine(), logStore: MemoryLogStore(),
      snapshotStore: MemorySnapshotStore(),
      transport: InProcessNetwork().transport(for: 1))
    async let end: Void = node.run()
    try await node.bootstrap(with: [Member(id: 1, address: "server-1")])
    await node.shutdown()
    try await end
  }

  @Test("A graceful shutdown ends a node that runs without a server")
  func node() async throws {
    let node = try RaftNode(
      id: 1, machine: RecordingMachine(), logStore: MemoryLogStore(),
      snapshotStore: MemorySnapshotStore(),
      transport: InProcessNetwork().transport(for: 1))
    let group = ServiceGroup(
      services: [node], logger: Logger(label: "node") { _ in InMemoryLogHandler() })
    let end = Task { try await group.run() }
    try await node.bootstrap(with: [Member(id: 1, address: "server-1")])
    await group.triggerGracefulShutdown()
    try await end.value
    #expect(node.metrics.failure == .shutdown)
  }
}

/// A machine that fails with the first command.
private struct FailingMachine: SynchronousStateMachine, FrozenState {
  struct Rejection: Error, CustomStringConvertible {
    let description = "rejects everything"
  }

  mutating func apply(_ command: [UInt8], in context: ApplyContext) throws -> Int {
    throw Rejection()
  }

  func freeze() -> any FrozenState { self }
  func write(to sink: SnapshotSink) {}
  mutating func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) {}
}
#endif
