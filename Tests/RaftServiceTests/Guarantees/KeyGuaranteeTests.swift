import RaftMemoryStore
import TestServers
import Testing

@testable import RaftTesting

@Suite("The guarantees of errors and idempotency keys")
struct KeyGuaranteeTests {
  private struct Account: ReplicatedState {
    typealias Event = String
    typealias Effect = String

    struct Deposit: ReplicatedOperation {
      func apply(to account: inout Account, in step: Step<Account>) {
        account.balance += 1
        step.publish("deposit")
      }
    }

    struct Withdraw: ReplicatedOperation {
      enum Failure: Error, Codable, Equatable { case empty }

      func apply(to account: inout Account, in step: Step<Account>) throws(Failure) {
        step.publish("withdrawal")
        step.perform("payment")
        guard account.balance > 0 else { throw .empty }
        account.balance -= 1
      }
    }

    static var operations: Operations<Self> {
      ["deposit": Deposit.self, "withdraw": Withdraw.self]
    }

    var balance = 0
  }

  @Test("An operation that throws has no events or effects, and its retry keeps the error")
  func firstError() async throws {
    try await TestCluster.run(Account()) { cluster in
      // Only the first attempt finds the account empty.
      for id in cluster.ids {
        await #expect(throws: Account.Withdraw.Failure.empty) {
          try await cluster[id].write(Account.Withdraw(), key: "k")
        }
        try await cluster[id].write(Account.Deposit())
      }
      let server = try await cluster.follower
      #expect(try await server.read { $0.balance } == 3)
      #expect(try await server.pendingEffects().isEmpty)
      let events = try await server.events(after: .start).take(3)
      #expect(events.allSatisfy { $0.event == "deposit" })
    }
  }

  private struct Payments: SynchronousStateMachine, Codable {
    struct Payment: Codable, Sendable {
      var payer: String
      var amount: Int
    }

    var count = 0

    mutating func apply(_ payment: Payment, in context: ApplyContext) { self.count += 1 }
  }

  /// Has the fields in another order, and a new rule.
  private struct LaterPayments: SynchronousStateMachine, Codable {
    struct Payment: Codable, Sendable {
      var amount: Int
      var payer: String
    }

    var count = 0

    static func validate(_ payment: Payment) throws {
      if payment.amount > 100 { throw ClusterError(.invalid, "too much") }
    }

    mutating func apply(_ payment: Payment, in context: ApplyContext) { self.count += 1 }
  }

  @Test("A build that encodes or validates a retry otherwise rejects it, and does not apply it")
  func otherBuild() async throws {
    try await TestCluster.run(Payments(), servers: 1) { cluster in
      for amount in [1, 500] {
        try await cluster[1].write(Payments.Payment(payer: "Ann", amount: amount), key: "\(amount)")
      }
      let upgraded = try await cluster.upgrade(1, to: LaterPayments())
      for (amount, kind): (Int, ClusterError.Kind) in [(1, .keyReused), (500, .invalid)] {
        let payment = LaterPayments.Payment(amount: amount, payer: "Ann")
        await expectError(kind) { try await upgraded[1].write(payment, key: "\(amount)") }
      }
      #expect(try await upgraded[1].read { $0.count } == 2)
    }
  }

  /// The clock of a test, with another time of day.
  private struct ShiftedClock: ExecutingClock {
    let base: any ExecutingClock
    let shift: Duration

    var executor: any TaskExecutor { self.base.executor }

    func now() -> Instant { self.base.now() }
    func timestamp() -> Timestamp { self.base.timestamp() + self.shift }
    func sleep(until deadline: Instant) async { await self.base.sleep(until: deadline) }

    func attend<Value: Sendable>(_ call: @Sendable () async -> Value) async -> Value {
      await self.base.attend(call)
    }
  }

  @Test("A retry passes a full backlog, whatever its server's clock shows", arguments: [0, 86_400])
  func wrongClock(seconds: Int) async throws {
    let program: Site.Program = { start in
      var options = ServerOptions(address: start.address)
      start.prepare(&options)
      start.complete(&options)
      options.effectCountMax = 1
      if start.id == 2 {
        options.clock = ShiftedClock(base: start.site.clock, shift: .seconds(seconds))
      }
      let server = try await RaftServer(
        id: start.id, machine: Alarms(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), options: options)
      return (server, { try await server.performEffects { _, _ in throw CancellationError() } })
    }
    try await TestCluster<RaftServer<Alarms>>.run(3, program) { cluster in
      cluster.isCheckedAtEnd = false
      try await cluster[2].write(Alarms.Ring("a"), key: "k")
      await expectError(.overloaded) { try await cluster[2].write(Alarms.Ring("b")) }
      try await cluster[2].write(Alarms.Ring("a"), key: "k")
      #expect(try await cluster[2].read { $0.names } == ["a"])
    }
  }
}
