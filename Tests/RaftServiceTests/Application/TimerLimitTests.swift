import RaftTesting
import Testing

@Suite("Pending timers have a limit")
struct TimerLimitTests {
  private enum Reminders {
    struct State: ReplicatedState {
      static let operations: Operations<State> = [
        "set": Add.self, "move": Move.self, "cancel": Cancel.self, "remind": Remind.self,
      ]

      var count: Int = 0
    }

    struct Add: ReplicatedOperation {
      var id: String
      var repeats: Bool = false

      func apply(to state: inout State, in step: Step<State>) {
        step.schedule(Remind(repeats: self.repeats), at: step.now + .seconds(60), id: self.id)
      }
    }

    /// Replaces a timer by one with another ID, which may be the same.
    struct Move: ReplicatedOperation {
      var from: String
      var to: String

      func apply(to state: inout State, in step: Step<State>) {
        if self.from != self.to { step.cancelTimer(self.from) }
        step.schedule(Remind(repeats: false), at: step.now + .seconds(60), id: self.to)
      }
    }

    struct Cancel: ReplicatedOperation {
      var id: String

      func apply(to state: inout State, in step: Step<State>) { step.cancelTimer(self.id) }
    }

    struct Remind: ReplicatedOperation {
      var repeats: Bool

      func apply(to state: inout State, in step: Step<State>) {
        state.count += 1
        if self.repeats { step.schedule(self, at: step.now + .seconds(60)) }
      }
    }
  }

  private typealias Cluster = TestCluster<RaftServer<Reminders.State>>

  private static func run(_ body: @escaping @Sendable (Cluster) async throws -> Void) async throws {
    try await TestCluster.run(
      Reminders.State(),
      configure: { _, options in
        options.timerCountMax = 4
        options.allowsClients = true
      }, body: body)
  }

  /// Lets all servers apply and confirm what was written.
  private static func settle(_ cluster: Cluster) async throws {
    try await cluster.advance(by: .seconds(2))
  }

  @Test("Each server and client is told of the limit, until a timer is cancelled or fires")
  func limit() async throws {
    try await Self.run { cluster in
      for id in ["a", "b", "c"] { try await cluster.leader.write(Reminders.Add(id: id)) }
      try await cluster.leader.write(Reminders.Add(id: "d"), key: "known")
      try await Self.settle(cluster)
      for id in cluster.ids {
        let error: ClusterError? = await #expect(throws: ClusterError.self) {
          try await cluster[id].write(Reminders.Add(id: "e"))
        }
        #expect(error?.kind == .overloaded)
        #expect(error?.message.contains("timerCountMax") == true)
      }
      await expectError(.overloaded) { try await cluster.client().write(Reminders.Add(id: "e")) }
      try await cluster.leader.write(Reminders.Add(id: "d"), key: "known")

      try await cluster.leader.write(Reminders.Cancel(id: "a"))
      try await Self.settle(cluster)
      try await cluster.leader.write(Reminders.Add(id: "e"))
      await expectError(.overloaded) { try await cluster.leader.write(Reminders.Add(id: "f")) }

      try await cluster.advance(by: .seconds(70))
      #expect(try await cluster.leader.read(\.count) == 4)
      try await cluster.leader.write(Reminders.Add(id: "f"))
    }
  }

  @Test("Operations that only replace timers go on at the limit, and so do timers that set others")
  func replacements() async throws {
    try await Self.run { cluster in
      let server: RaftServer<Reminders.State> = try await cluster.leader
      try await server.write(Reminders.Add(id: "repeating", repeats: true))
      for id in ["a", "b", "c"] { try await server.write(Reminders.Add(id: id)) }
      for number in 0..<3 {
        try await server.write(Reminders.Move(from: "a", to: "a"))
        try await server.write(
          Reminders.Move(from: number == 0 ? "b" : "b\(number)", to: "b\(number + 1)"))
      }
      await expectError(.overloaded) { try await server.write(Reminders.Add(id: "d")) }

      try await cluster.advance(by: .seconds(150))
      #expect(try await server.read(\.count) == 5)
    }
  }

  @Test("A long timer counts again for each KiB")
  func longTimer() async throws {
    try await Self.run { cluster in
      try await cluster.leader.write(Reminders.Add(id: String(repeating: "a", count: 3 << 10)))
      await expectError(.overloaded) { try await cluster.leader.write(Reminders.Add(id: "b")) }
    }
  }

  @Test("The timers of a snapshot count, and a restart lets one operation pass")
  func restart() async throws {
    try await Self.run { cluster in
      for id in ["a", "b", "c", "d"] { try await cluster.leader.write(Reminders.Add(id: id)) }
      try await Self.settle(cluster)
      try await cluster.takeSnapshots()
      let restarted: NodeID = try await cluster.crash(.follower)
      try await cluster.restart(restarted)
      try await cluster[restarted].waitUntilReady()

      try await cluster[restarted].write(Reminders.Add(id: "e"))
      await expectError(.overloaded) { try await cluster[restarted].write(Reminders.Add(id: "f")) }
    }
  }

  @Test("Each group of a host has the limit")
  func groups() async throws {
    try await TestCluster.runHosts(
      machine: { _ in Reminders.State() }, servers: 1,
      configure: { $1.server.timerCountMax = 1 },
      body: { hosts in
        for name in ["a", "b"] {
          try await hosts[1].createGroup(name)
          let group: RaftServer<Reminders.State> = try await hosts[1].group(name)
          try await group.write(Reminders.Add(id: "first"))
          await expectError(.overloaded) { try await group.write(Reminders.Add(id: "second")) }
        }
      })
  }
}
