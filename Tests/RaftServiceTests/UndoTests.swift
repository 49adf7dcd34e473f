import RaftTesting
import Synchronization
import TestServers
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

private enum Rejection: Error, Codable { case unknownAccount }

private struct Bank: ReplicatedState {
  typealias Event = Int
  typealias Effect = String

  static let operations: Operations<Bank> = [
    "open": Open.self, "transfer": Transfer.self, "later": Later.self, "ship": Ship.self,
    "batch": Batch.self,
  ]

  var balances: [Int: Int] = [:]
  var transferCount: Int = 0

  var total: Int { self.balances.values.reduce(0, +) }
}

private struct Open: ReplicatedOperation {
  var count: Int

  func apply(to bank: inout Bank, in step: Step<Bank>) {
    for account in 0..<self.count { bank.balances[account, default: 0] += 100 }
  }
}

private struct Transfer: ReplicatedOperation {
  var from: Int = 0
  var to: Int
  var checksFirst: Bool = false

  func apply(to bank: inout Bank, in step: Step<Bank>) throws(Rejection) -> Int {
    if self.checksFirst, bank.balances[self.to] == nil { throw .unknownAccount }
    bank.balances[self.from, default: 0] -= 70
    step.publish(self.to)
    guard let balance = bank.balances[self.to] else { throw .unknownAccount }
    bank.balances[self.to] = balance + 70
    bank.transferCount += 1
    return bank.transferCount
  }
}

/// Applies other operations, of which some may throw.
private struct Batch: ReplicatedOperation {
  var transfers: [Transfer]

  func apply(to bank: inout Bank, in step: Step<Bank>) {
    for transfer in self.transfers { _ = bank.apply(AnyOperation(transfer), in: step.context) }
  }
}

private struct Later: ReplicatedOperation {
  func apply(to bank: inout Bank, in step: Step<Bank>) {
    step.schedule(Transfer(to: -1), after: .seconds(1))
  }
}

/// Asks for an effect and a timer with arguments that are out of range.
private struct Ship: ReplicatedOperation {
  func apply(to bank: inout Bank, in step: Step<Bank>) {
    step.perform(
      "ship", queue: EffectQueue("q", concurrency: 0),
      retries: EffectRetries(attempts: 0, pause: .zero))
    step.schedule(Later(), every: .seconds(200 * 366 * 86400), id: "rare")
  }
}

/// A structure whose copies share an object, which is not `Codable` itself.
private struct Account: Codable {
  final class Balance: Sendable {
    let amount = Mutex(0)
  }

  let balance = Balance()

  init(_ amount: Int) { self.balance.amount.withLock { $0 = amount } }
  init(from decoder: any Decoder) throws { self.init(try Int(from: decoder)) }
  func encode(to encoder: any Encoder) throws {
    try self.balance.amount.withLock { $0 }.encode(to: encoder)
  }
}

/// Has objects only inside an enumeration inside a collection that is empty at first.
private struct Vault: ReplicatedState {
  enum Slot: Codable {
    case free
    case taken(label: String, Account)
  }

  struct Store: ReplicatedOperation {
    var account: Account

    func apply(to vault: inout Vault, in step: Step<Vault>) {
      vault.slots.append(.taken(label: "a", self.account))
    }
  }

  struct Deposit: ReplicatedOperation {
    var fails: Bool

    func apply(to vault: inout Vault, in step: Step<Vault>) throws(Rejection) {
      for case .taken(_, let account) in vault.slots { account.balance.amount.withLock { $0 += 1 } }
      if self.fails { throw .unknownAccount }
    }
  }

  static let operations: Operations<Vault> = ["store": Store.self, "deposit": Deposit.self]

  var slots: [Slot] = []

  var balances: [Int] {
    self.slots.compactMap {
      if case .taken(_, let account) = $0 { account.balance.amount.withLock { $0 } } else { nil }
    }
  }
}

/// A large state that draws a number, which is not deterministic.
private struct Raffle: ReplicatedState {
  struct Draw: ReplicatedOperation {
    var fails: Bool

    func apply(to raffle: inout Raffle, in step: Step<Raffle>) throws(Rejection) -> Int {
      raffle.numbers[0] = .random(in: 1 ... .max)
      if self.fails { throw .unknownAccount }
      return raffle.numbers[0]
    }
  }

  struct Claim: ReplicatedOperation {
    var number: Int

    func apply(to raffle: inout Raffle, in step: Step<Raffle>) throws(Rejection) {
      guard raffle.numbers[0] == self.number else { throw .unknownAccount }
      raffle.numbers[1] = self.number
    }
  }

  static let operations: Operations<Raffle> = ["draw": Draw.self, "claim": Claim.self]

  var numbers: [Int] = Array(repeating: 0, count: 2_000_000)
}

@Suite("An operation in memory takes effect wholly or not at all", .timeLimit(.minutes(30)))
struct UndoTests {
  private typealias Cluster = TestCluster<RaftServer<Bank>>

  private static func context(_ actions: ActionBuffer?) -> ApplyContext {
    ApplyContext(
      logID: LogID(term: 1, node: 1, index: 1), timestamp: .epoch, version: 1, featureLevel: 3,
      actions: actions)
  }

  private static func buffer() -> ActionBuffer {
    let buffer = ActionBuffer(for: Bank.self)
    buffer.undoesFailures = true
    return buffer
  }

  private static func noticeCount(at server: RaftServer<Bank>) async throws -> Int {
    let last: LogIndex = try #require(server.node.metrics.lastLogID).index
    let slices = try await server.node.core.logStore.entries(
      from: 0, through: last, byteLimit: .max)
    return slices.filter { $0.run.kind == .command }.reduce(0) { count, slice in
      count
        + slice.offsets.count {
          WriteEnvelope.Form.undoNotice.isNext(
            in: PayloadReader(slice.chunk.bytes, slice.chunk.payloadRange(at: $0)))
        }
    }
  }

  @Test("A throw undoes the changes of a write and of a timer, also in a replay")
  func cluster() async throws {
    try await Cluster.run(Bank()) { cluster in
      try await cluster.follower.write(Open(count: 2))
      await #expect(throws: Rejection.self) { try await cluster.follower.write(Transfer(to: -1)) }
      try await cluster.leader.write(Later())
      try await cluster.advance(by: .seconds(3))
      #expect(try await cluster.leader.write(Transfer(to: 1)) == 1)
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids { try await cluster.restart(id) }
      for id in cluster.ids {
        #expect(try await cluster[id].read { $0.balances } == [0: 30, 1: 170])
      }
    }
  }

  @Test("The first write of a group is undone")
  func group() async throws {
    try await TestCluster.runHosts { _ in
      Bank()
    } body: { hosts in
      try await hosts[1].createGroup("a")
      await #expect(throws: Rejection.self) {
        try await hosts[2].group("a").write(Transfer(to: -1))
      }
      #expect(try await hosts[3].group("a").read { $0.balances } == [:])
    }
  }

  @Test("Seeded operations give the state of a model, whatever the size", arguments: [3, 20_000])
  func model(accountCount: Int) throws {
    let buffer: ActionBuffer = Self.buffer()
    var random = SeededGenerator(seed: UInt64(accountCount))
    var (bank, model) = (Bank(), Bank())
    for number in 0..<3000 {
      if number % 1000 == 0 {
        _ = bank.apply(AnyOperation(Open(count: accountCount)), in: Self.context(buffer))
        for account in 0..<accountCount { model.balances[account, default: 0] += 100 }
      }
      let isValid: Bool = .random(using: &random)
      let transfer = Transfer(
        from: .random(in: 0..<accountCount, using: &random),
        to: isValid ? .random(in: 0..<accountCount, using: &random) : -1,
        checksFirst: Int.random(in: 0..<20, using: &random) > 0)
      let result: OperationResult = bank.apply(AnyOperation(transfer), in: Self.context(buffer))
      let content: ActionBuffer.Content = buffer.take()
      if isValid {
        model.balances[transfer.from, default: 0] -= 70
        model.balances[transfer.to, default: 0] += 70
        model.transferCount += 1
      }
      try #require((try? result.get(as: Transfer.self)) == (isValid ? model.transferCount : nil))
      // A second run asks for nothing.
      try #require(content.actions.count == (isValid ? 1 : 0))
      try #require(content.isUndone == (!isValid && !transfer.checksFirst))
    }
    #expect(bank.balances == model.balances && bank.transferCount == model.transferCount)
  }

  @Test("Operations inside an operation take effect once, also after a later throw")
  func nested() {
    let buffer: ActionBuffer = Self.buffer()
    var bank = Bank(balances: Dictionary(uniqueKeysWithValues: (0..<100_000).map { ($0, 100) }))
    let operations: [AnyOperation<Bank>] =
      Array(repeating: AnyOperation(Transfer(to: 1)), count: 100)
      + [
        AnyOperation(Batch(transfers: [Transfer(to: 2), Transfer(to: -1)])),
        AnyOperation(Transfer(to: -1)),
      ]
    for operation in operations {
      _ = bank.apply(operation, in: Self.context(buffer))
      _ = buffer.take()
    }
    #expect(bank.transferCount == 101 && bank.balances[2] == 170 && bank.total == 10_000_000)
  }

  @Test("A throw of an operation inside another one drops only its own actions")
  func nestedActions() {
    let buffer: ActionBuffer = Self.buffer()
    var bank = Bank(balances: [0: 100, 1: 100])
    let batch = Batch(transfers: [Transfer(to: 1), Transfer(to: -1), Transfer(to: 1)])
    _ = bank.apply(AnyOperation(batch), in: Self.context(buffer))
    #expect(buffer.take().actions.count == 2)
  }

  @Test("A throw leaves the result of an earlier operation that was not deterministic")
  func earlierRandomResult() throws {
    let buffer = ActionBuffer(for: Raffle.self)
    buffer.undoesFailures = true
    var raffle = Raffle()
    func apply<Call: ReplicatedOperation<Raffle>>(_ call: Call) throws -> Call.Response {
      defer { _ = buffer.take() }
      return try raffle.apply(AnyOperation(call), in: Self.context(buffer)).get(as: Call.self)
    }
    for _ in 0..<10 {
      let drawn: Int = try apply(Raffle.Draw(fails: false))
      #expect(throws: Rejection.self) { try apply(Raffle.Draw(fails: true)) }
      #expect(raffle.numbers[0] == drawn)
      try apply(Raffle.Claim(number: apply(Raffle.Draw(fails: false))))
    }
  }

  @Test("Operations that check first do not copy a large state")
  func noCopy() {
    let buffer: ActionBuffer = Self.buffer()
    var bank = Bank(balances: Dictionary(uniqueKeysWithValues: (0..<100_000).map { ($0, 100) }))
    func storage(after count: Int) -> UInt {
      for number in 0..<count {
        let transfer = Transfer(to: number.isMultiple(of: 2) ? 1 : -1, checksFirst: true)
        _ = bank.apply(AnyOperation(transfer), in: Self.context(buffer))
        _ = buffer.take()
      }
      return unsafeBitCast(bank.balances, to: UInt.self)
    }
    let first: UInt = storage(after: 400)
    #expect((0..<10).allSatisfy { _ in storage(after: 2) == first })
  }

  @Test("A state that a snapshot or the application has replaced does not return with a throw")
  func replacedState() async throws {
    try await Cluster.run(Bank()) {
      $1.configuration.entriesKept = 0
      $1.configuration.entriesKeptForPeers = 0
    } body: { cluster in
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[1].write(Open(count: 20_000))
      _ = try await cluster[1].write(
        contentsOf: (0..<300).map { _ in AnyOperation(Transfer(to: 1)) })
      try await cluster.advance(by: .seconds(1))
      try await cluster.isolate(3)
      try await cluster[1].write(Open(count: 1))
      let leader: RaftNode<Bank> = try cluster[1].node
      leader.triggers.buildSnapshot()
      try await cluster.wait { leader.metrics.purged != nil }
      try await cluster.heal()
      await #expect(throws: Rejection.self) { try await cluster[3].write(Transfer(to: -1)) }
      #expect(try await cluster[3].read { $0.total } == 2_000_100)
    }
  }

  @Test("Objects in the state are undone, and never changed twice")
  func objects() async throws {
    try await TestCluster.run { _ in
      Vault()
    } body: { cluster in
      for _ in 0..<2 {
        try await cluster.leader.write(Vault.Deposit(fails: false))
        try await cluster.leader.write(Vault.Store(account: Account(10)))
        try await cluster.leader.write(Vault.Deposit(fails: false))
        await #expect(throws: Rejection.self) {
          try await cluster.leader.write(Vault.Deposit(fails: true))
        }
      }
      for id in cluster.ids { #expect(try await cluster[id].read { $0.balances } == [13, 11]) }
    }
  }

  @Test("A declaration shows objects wherever they can be")
  func outlines() {
    struct Plain: Codable {
      indirect enum Tree: Codable {
        case leaf(String)
        case node([Tree])
      }
      var trees: [String: Tree?]
      var map: SortedMap<Int, Set<Int>>
    }
    struct Box<Value> { var pair: (Int, Value?) }
    #expect(!TypeLayout(Plain.self).mayHoldObjects && !TypeLayout(Box<Plain>.self).mayHoldObjects)
    let types: [Any.Type] = [
      Vault.self, Account.self, Box<[Account]>.self, [Int: Box<Account>].self,
      SortedMap<Int, Vault.Slot>.self,
    ]
    for type in types { #expect(TypeLayout(type).mayHoldObjects, "\(type)") }
  }

  @Test("Outside a server, a throw is undone too")
  func withoutServer() {
    var bank = Bank(balances: [0: 100])
    _ = bank.apply(AnyOperation(Transfer(to: -1)), in: Self.context(nil))
    #expect(bank.balances == [0: 100])
  }

  @Test("Beside a member of 0.7.0 changes stay, and those entries keep their meaning afterwards")
  func olderMember() async throws {
    try await Cluster.stage(Bank()) { cluster in
      for number in 1...3 { try await cluster.start(number).forwarding.versions[3] = 8 }
      try await cluster.waitUntilReady()
      try await cluster[1].write(Open(count: 1))
      await #expect(throws: Rejection.self) { try await cluster[1].write(Transfer(to: -1)) }
      #expect(try await cluster[2].read { $0.total } == 30)
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids { try await cluster.restart(id) }
      await #expect(throws: Rejection.self) { try await cluster[1].write(Transfer(to: -1)) }
      for id in cluster.ids { #expect(try await cluster[id].read { $0.total } == 30) }
    }
  }

  @Test("Only an undo is followed by the entry at which 0.7.0 pauses", arguments: [true, false])
  func notice(checksFirst: Bool) async throws {
    try await Cluster.run(Bank()) { cluster in
      for _ in 0..<2 {
        _ = try? await cluster.follower.write(Transfer(to: -1, checksFirst: checksFirst))
        try await cluster.advance(by: .seconds(1))
      }
      #expect(try await Self.noticeCount(at: cluster.leader) == (checksFirst ? 0 : 2))
    }
  }

  @Test("Arguments out of range get the nearest valid value")
  func arguments() async throws {
    try await Cluster.run(Bank()) { cluster in
      try await cluster.leader.write(Ship())
      #expect(try await cluster.leader.pendingEffects().map(\.effect) == ["ship"])
      #expect(try await cluster.leader.pendingTimers().count == 1)
    }
  }
}
