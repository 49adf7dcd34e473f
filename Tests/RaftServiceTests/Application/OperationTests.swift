import RaftConcurrency
import RaftTesting
import Testing

@Suite("Typed operations")
struct OperationTests {
  @Test("An error reaches the caller with its type, also in a retry, and drops the step's timer")
  func errors() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      for id in cluster.ids {
        await #expect(throws: Alarms.Arm.Failure.negative(-1)) {
          try await cluster[id].write(Alarms.Arm(name: "a", seconds: -1), key: "k")
        }
      }
      let due = try await cluster[1].write(Alarms.Arm(name: "b", seconds: 5), key: "l")
      #expect(try await cluster[2].write(Alarms.Arm(name: "b", seconds: 5), key: "l") == due)
      try await cluster.advance(by: .seconds(10))
      #expect(try await cluster[3].read { $0.names } == ["b"])
    }
  }

  @Test("A write under one leadership throws the error of its operation")
  func underLeadership() async throws {
    try await TestCluster.run(Alarms(), servers: 1) { cluster in
      try await cluster[1].write(Alarms.Arm(name: "a", seconds: 5))
      await #expect(throws: Alarms.Arm.Failure.negative(-1)) {
        try await cluster[1].node.whileLeading {
          try await $0.write(Alarms.Arm(name: "b", seconds: -1))
        }
      }
    }
  }

  @Test("An operation that is not listed is rejected; its timer waits for a build that lists it")
  func unlisted() async throws {
    struct Listed: ReplicatedState {
      struct Forget: ReplicatedOperation {
        func apply(to state: inout Listed, in step: Step<Listed>) {
          step.schedule(Unlisted(), at: step.now)
        }
      }
      struct Unlisted: ReplicatedOperation {
        func apply(to state: inout Listed, in step: Step<Listed>) { state.rung.append("fired") }
      }
      static let operations: Operations<Self> = ["forget": Forget.self, "late": Unlisted.self]
      var rung: [String] = []
    }
    try await TestCluster.run(Alarms(), servers: 1) { cluster in
      let written = await #expect(throws: ClusterError.self) {
        try await cluster[1].write(Alarms.Unlisted())
      }
      #expect(written == ClusterError(.invalid, "Unlisted is not listed in Alarms.operations"))
      try await cluster[1].write(Alarms.Forget())
      #expect(try await cluster[1].status.warnings.contains { $0.contains("Unlisted is listed") })
      cluster.allowMistakes()
      let upgraded = try await cluster.upgrade(1, to: Listed())
      try await upgraded.wait { try await upgraded[1].read { $0.rung } == ["fired"] }
    }
  }

  /// Has events from its second version on.
  private struct Visits: SynchronousStateMachine, Codable, RaftApplication {
    typealias Event = Int
    static var version: Int { 2 }
    var count = 0

    mutating func apply(_ visitors: Int, in context: ApplyContext) {
      self.count += visitors
      if context.version >= 2 { Step<Self>(context).publish(self.count) }
    }
  }

  private struct FormerVisits: SynchronousStateMachine, Codable {
    var count = 0

    mutating func apply(_ visitors: Int, in context: ApplyContext) { self.count += visitors }
  }

  @Test("An existing machine adopts events in a rolling upgrade")
  func adoption() async throws {
    try await TestCluster.run(FormerVisits()) { cluster in
      try await cluster.leader.write(1)
      var upgraded = try await cluster.upgrade(1, to: Visits())
      for id: NodeID in [2, 3] {
        try await upgraded[1].write(1)
        upgraded = try await cluster.upgrade(id, to: Visits())
      }
      try await upgraded[3].write(1)
      try await upgraded.leader.node.raiseMachineVersion()
      try await upgraded.follower.write(10)
      #expect(try await upgraded[2].events(after: .start).take(1).map(\.event) == [14])
    }
  }

  /// Makes server 3 look like release 0.3.0 to the others.
  private struct OlderPeer: ServerTransport {
    let base: any ServerTransport
    let isOlder: @Sendable () -> Bool

    var executor: any TaskExecutor { self.base.executor }

    func connection(to member: Member) -> any PeerConnection { self.base.connection(to: member) }

    func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String {
      try await self.base.serve(endpoint, at: address)
    }

    func close() async { await self.base.close() }

    func call(
      _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
    ) async throws(TransportError) -> [UInt8] {
      if name == "keys", member == 3, self.isOlder() { throw .unsupported(name) }
      return try await self.base.call(name, body, at: address, member: member, within: limit)
    }
  }

  @Test("Beside an older release, writes fail with its name until it is upgraded")
  func olderRelease() async throws {
    let isOlder = Guarded(true)
    let configure: @Sendable (NodeID, inout ServerOptions) -> Void = { _, options in
      guard let make = options.makeTransport else { return }
      options.makeTransport = { OlderPeer(base: try make()) { isOlder.withLock { $0 } } }
    }
    try await TestCluster.run(Alarms(), configure: configure) { cluster in
      for (leader, id): (NodeID, NodeID) in [(3, 2), (1, 1), (1, 2)] {
        try await cluster[1].transferLeadership(to: leader)
        let error = await #expect(throws: ClusterError.self) {
          try await cluster[id].write(Alarms.Ring("a"))
        }
        #expect(error?.kind == .unsupported)
        #expect(error?.message.contains("upgrade or remove node 3") == true)
      }
      isOlder.withLock { $0 = false }
      try await cluster.advance(by: .seconds(3))
      try await cluster[2].write(Alarms.Ring("b"))
      #expect(try await cluster[3].read { $0.names } == ["b"])
    }
  }
}
