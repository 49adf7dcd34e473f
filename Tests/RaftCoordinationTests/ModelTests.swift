import Raft
import RaftStoreTesting
import TestPace
import Testing

@testable import RaftCoordination

/// A reference model of the same rules, which scans its whole state for each command.
private struct Model {
  struct Claim {
    let name: String
    let number: UInt64
    let lease: UInt64
    var end: UInt64
    var holds = false
  }

  var claims: [Claim] = []
  var keys: [String: Coordination.Entry] = [:]
  var commits: [Coordination.Commit] = []

  static func permits(of name: String) -> Int { name == "s" ? 2 : 1 }

  mutating func settle(at now: UInt64) {
    self.claims.removeAll { $0.end <= now }
    for index in self.claims.indices where !self.claims[index].holds {
      let name = self.claims[index].name
      guard self.holders(of: name).count < Self.permits(of: name) else { continue }
      self.claims[index].holds = true
      self.claims[index].end = now + self.claims[index].lease
    }
  }

  func holders(of name: String) -> [UInt64] {
    self.claims.filter { $0.name == name && $0.holds }.map(\.number)
  }

  mutating func commit(
    _ transaction: Coordination.Transaction, at index: UInt64
  ) -> Coordination.Response {
    for condition in transaction.conditions
    where self.keys[condition.key]?.version != condition.version {
      return .conflict(key: condition.key, version: self.keys[condition.key]?.version)
    }
    var changes: [Coordination.Change] = []
    for change in transaction.changes {
      if change.value != nil || self.keys[change.key] != nil { changes.append(change) }
      self.keys[change.key] = change.value.map {
        .init(key: change.key, value: $0, version: index)
      }
    }
    if !changes.isEmpty { self.commits.append(.init(revision: index, changes: changes)) }
    return .committed(revision: self.commits.last?.revision ?? 0)
  }
}

@Suite("Coordination against a plain model", .longRun)
struct ModelTests {
  private static let names = ["a", "b", "s"]

  @Test(
    "Random commands, jumps of time and restarts: the same holders and keys",
    arguments: 1...TestDepth.count(20, sample: 2))
  func random(seed: Int) throws {
    var generator = SeededGenerator(seed: UInt64(seed))
    var trial = CoordinationFixture()
    var model = Model()
    var tokens: [UInt64: UInt64] = [:]
    for _ in 0..<500 {
      let pause = [0, 0, 1, 3, 20].randomElement(using: &generator) ?? 0
      trial.now += UInt64(pause) * 1_000_000_000
      model.settle(at: trial.now)
      if Int.random(in: 0..<3, using: &generator) == 0 {
        let transaction = Self.transaction(model, using: &generator)
        let response = try trial.apply(.commit(transaction))
        #expect(response == model.commit(transaction, at: trial.index))
      } else {
        try Self.useLock(&trial, &model, using: &generator)
      }
      model.settle(at: trial.now)

      let greatest = tokens.values.max() ?? 0
      for name in Self.names {
        let holders = trial.coordination.holders(of: name)
        #expect(holders.map(\.claim) == model.holders(of: name))
        for holder in holders {
          // A token stays as it is, and a new one is greater than all of the commands before.
          #expect(tokens[holder.claim].map { $0 == holder.token } ?? (holder.token > greatest))
          tokens[holder.claim] = holder.token
        }
      }
      #expect(Set(tokens.values).count == tokens.count)
      if Int.random(in: 0..<50, using: &generator) == 0 { try trial.restart() }
    }

    let keys = trial.coordination.entries(under: "k").entries
    #expect(keys == model.keys.values.sorted { $0.key < $1.key })
    for revision in stride(from: 0, through: trial.index, by: 37) {
      let commits = model.commits.filter { $0.revision > revision }
      #expect(
        trial.coordination.changes(under: "k", since: revision)
          == .commits(commits, through: max(revision, trial.coordination.revision)))
    }
  }

  private static func transaction(
    _ model: Model, using generator: inout SeededGenerator
  ) -> Coordination.Transaction {
    var transaction = Coordination.Transaction([])
    for _ in 0..<Int.random(in: 0..<4, using: &generator) {
      let key = "k\(Int.random(in: 0..<6, using: &generator))"
      let isStale = Int.random(in: 0..<5, using: &generator) == 0
      transaction.conditions.append(.init(key, version: isStale ? 1 : model.keys[key]?.version))
      let value: [UInt8]? =
        Bool.random(using: &generator) ? [UInt8(transaction.changes.count)] : nil
      transaction.changes.append(.init(key: key, value: value))
    }
    return transaction
  }

  private static func useLock(
    _ trial: inout CoordinationFixture, _ model: inout Model, using generator: inout SeededGenerator
  ) throws {
    let name = Self.names.randomElement(using: &generator) ?? "a"
    let lease = UInt64.random(in: 1...8, using: &generator) * 1_000_000_000
    // Also claims that have ended.
    let claim = UInt64.random(in: max(trial.index, 12) - 12...trial.index, using: &generator)
    let index = model.claims.firstIndex { $0.number == claim && $0.name == name }
    switch Int.random(in: 0..<4, using: &generator) {
    case 0:
      let response = try trial.apply(.release(name: name, claim: claim))
      #expect(response == (index == nil ? .lost : .released))
      if let index { model.claims.remove(at: index) }
    case 1:
      let response = try trial.apply(
        .renew(name: name, claim: claim, lease: .nanoseconds(Int64(lease))))
      #expect((response == .lost) == (index == nil))
      guard let index else { return }
      let former = model.claims[index]
      model.claims[index] = .init(
        name: name, number: claim, lease: lease, end: max(former.end, trial.now + lease),
        holds: former.holds)
    default:
      let (claim, token) = try trial.acquire(
        name, permits: Model.permits(of: name), lease: .nanoseconds(Int64(lease)))
      model.claims.append(.init(name: name, number: claim, lease: lease, end: trial.now + lease))
      model.settle(at: trial.now)
      #expect((token != nil) == model.holders(of: name).contains(claim))
    }
  }

  private static let suite = StateMachineSuite(
    makingMachine: { Coordination() },
    makingCommand: { number in
      let name = "\(number % 5)"
      return switch number % 4 {
      case 0: .commit(.init([.put(name, [UInt8(number)]), .delete("\(number % 3)")]))
      case 1: .release(name: name, claim: UInt64(max(0, number - 10)))
      default: .acquire(.init(name, lease: .seconds(number)))
      }
    },
    observing: { machine in
      var writer = PayloadWriter()
      writer.encode(machine)
      return writer.bytes
    })

  @Test("It keeps the contract of state machines", arguments: Self.suite.cases)
  func contract(_ rule: StateMachineCase) async throws {
    try await rule.run()
  }
}
