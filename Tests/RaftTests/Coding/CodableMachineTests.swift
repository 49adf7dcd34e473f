import Raft
import RaftMemoryStore
import RaftStoreTesting
import Testing

/// Owners of shards, without any encoding by hand.
private struct Owners: StateMachine, Codable {
  struct Assign: Codable {
    var shard: Int
    var server: String
  }

  private(set) var servers: [Int: String] = [:]

  mutating func apply(_ command: Assign, in context: ApplyContext) -> String? {
    self.servers.updateValue(command.server, forKey: command.shard)
  }
}

/// The same in a class, whose copies share their state.
private final class SharedOwners: StateMachine, Codable, @unchecked Sendable {
  private(set) var servers: [Int: String] = [:]

  func apply(_ command: Owners.Assign, in context: ApplyContext) -> String? {
    self.servers.updateValue(command.server, forKey: command.shard)
  }
}

@Suite("Machines and commands that are Codable", .timeLimit(.minutes(30)))
struct CodableMachineTests {
  private func context(_ index: UInt64) -> ApplyContext {
    ApplyContext(
      logID: LogID(term: 1, node: 1, index: LogIndex(index)), timestamp: .epoch)
  }

  @Test("A snapshot shows the state at its index, of a struct and of a class")
  func snapshots() async throws {
    func check<Machine: StateMachine>(
      _ machine: Machine, _ servers: (Machine) -> [Int: String]
    ) async throws where Machine.Command == Owners.Assign {
      var machine = machine
      _ = try await machine.apply(.init(shard: 17, server: "a"), in: self.context(1))
      let frozen = try await machine.freeze()
      _ = try await machine.apply(.init(shard: 17, server: "b"), in: self.context(2))
      let store = MemorySnapshotStore()
      let writer = try await store.begin(
        SnapshotMeta(lastLogID: self.context(1).logID, membership: .none))
      try await frozen.write(to: SnapshotSink(writer))
      let stored = try await writer.commit()
      try await machine.restore(from: stored.meta, reading: try await stored.read())
      #expect(servers(machine) == [17: "a"])
    }
    try await check(Owners()) { $0.servers }
    try await check(SharedOwners()) { $0.servers }
  }

  @Test("A node stores and restores a long state that can only be coded as a whole")
  func unstreamedState() async throws {
    struct Lenient: StateMachine, Codable {
      var texts: [String] = []

      mutating func apply(_ count: Int, in context: ApplyContext) {
        self.texts = (0..<count).map { String(repeating: "\($0 % 10)", count: 4000) }
      }

      func encode(to encoder: any Encoder) throws {
        struct Part: Codable {
          let text: String?
          func encode(to encoder: any Encoder) throws {
            guard let text = self.text else { throw CancellationError() }
            try ["text": text].encode(to: encoder)
          }
        }
        var map = encoder.container(keyedBy: CodingFixture.Key.self)
        // The error comes after pieces were written, and the constant is never read.
        try? map.encode(self.texts.map(Part.init) + [Part(text: nil)], forKey: "dropped")
        try map.encode(self.texts, forKey: "texts")
        try map.encode(1, forKey: "constant")
      }
    }
    let (log, snapshots) = (MemoryLogStore(), MemorySnapshotStore())
    var texts: [String] = []
    try await withLoneLeader(Lenient(), log: log, snapshots: snapshots) { node in
      try await node.write(300)
      texts = try await node.read(.local) { $0.texts }
      let index = try await node.writeBarrier().index
      repeat {
        try Task.checkCancellation()
        node.triggers.buildSnapshot()
      } while (try? await node.wait(for: .snapshot(atLeast: index), within: .milliseconds(50)))
        == nil
    }
    try await withLoneLeader(Lenient(), log: log, snapshots: snapshots) { node in
      let restored = try await node.read(.local) { $0.texts }
      let isEqual = restored == texts
      #expect(isEqual && texts.count == 300)
    }
  }

  @Test("A command that cannot be encoded is rejected, alone and among others")
  func rejections() async throws {
    struct Picky: StateMachine, Codable {
      struct Odd: Codable {
        struct Even: Error {}
        var number: Int
        func encode(to encoder: any Encoder) throws {
          guard self.number % 2 == 1 else { throw Even() }
          var container = encoder.singleValueContainer()
          try container.encode(["number": self.number])
        }
      }
      private(set) var sum = 0
      mutating func apply(_ command: Odd, in context: ApplyContext) -> Int {
        self.sum += command.number
        return self.sum
      }
    }
    try await withLoneLeader(Picky(), log: MemoryLogStore(), snapshots: MemorySnapshotStore()) {
      node in
      let first = try await node.write(Picky.Odd(number: 1))
      let alone = await outcome { () async throws(WriteError) in
        try await node.write(Picky.Odd(number: 2))
      }.value.failure
      let among = await outcome { () async throws(WriteError) in
        try await node.write(contentsOf: [Picky.Odd(number: 5), Picky.Odd(number: 2)])
      }.value.failure
      let last = try await node.write(Picky.Odd(number: 3))
      #expect([first, last] == [1, 4])
      #expect(alone == among)
      guard case .notEncodable(let reason)? = alone else {
        Issue.record("another error: \(String(describing: alone))")
        return
      }
      #expect(reason.contains("Odd") && reason.contains("Even"))
    }
  }
}
