import Raft
import RaftFileStore
import RaftMemoryStore
import RaftStoreTesting
import Testing

@Suite("The suite for state machines replays what an earlier build did", .timeLimit(.minutes(30)))
struct MachineRecordingTests {
  private enum Command: Codable {
    case sell(seats: Int, note: String?)
    case close
  }

  /// Not `Encodable`, and with an order that differs in each process.
  private enum Response {
    struct Seat: Hashable { let number: Int }
    case sold(Set<Seat>)
    case rejected
  }

  /// Its builds differ in the properties that are not encoded.
  private struct Office: StateMachine, Codable, PartlyEncoded {
    enum CodingKeys: CodingKey { case revenue }
    static let transientFields: Set<String> = ["limit", "price"]
    var revenue = 0
    var limit = 8
    var price = 1

    mutating func apply(_ command: Command, in context: ApplyContext) -> Response {
      guard case .sell(let seats, _) = command, seats <= self.limit else { return .rejected }
      self.revenue += seats * self.price
      return .sold(Set((0..<seats).map(Response.Seat.init)))
    }
  }

  /// Lowers the limit and adds a property, under version 2.
  private struct LaterOffice: StateMachine, Codable {
    static var version: Int { 2 }
    static func version(of command: Command) -> Int { if case .close = command { 2 } else { 1 } }
    var revenue = 0
    var recent = 0

    mutating func apply(_ command: Command, in context: ApplyContext) -> Response {
      var office = Office(revenue: self.revenue, limit: context.version < 2 ? 8 : 4)
      defer { self.revenue = office.revenue }
      if context.version >= 2 { self.recent += 1 }
      return office.apply(command, in: context)
    }
  }

  /// Rejects all commands.
  private struct Closed<Command: Codable & Sendable>: StateMachine, Codable {
    var revenue = 0
    func apply(_ command: Command, in context: ApplyContext) -> Response { .rejected }
  }

  private static func command(_ number: Int) -> Command {
    number == 30 ? .close : .sell(seats: number % 10, note: "n")
  }

  private func suite(_ office: Office = Office()) -> StateMachineSuite<Office, Int> {
    StateMachineSuite(makingMachine: { office }, makingCommand: Self.command, observing: \.revenue)
  }

  private let later = StateMachineSuite(
    makingMachine: { LaterOffice() }, makingCommand: Self.command,
    observing: { [$0.revenue, $0.recent] })

  private func findings(_ cases: [StateMachineCase]) async -> String {
    var text = ""
    for rule in cases {
      do { try await rule.run() } catch { text += error.description }
    }
    return text
  }

  @Test("Other responses and states are found, unless they need a higher version")
  func effects() async throws {
    let recording = try await self.suite().record()
    #expect(await self.findings(self.suite().cases(replaying: recording)) == "")
    #expect(await self.findings(self.later.cases(replaying: recording)) == "")
    let limit = await self.findings(self.suite(Office(limit: 4)).cases(replaying: recording))
    #expect(limit.contains(#""seats": 5"#) && limit.contains("rejected"))
    let price = await self.findings(self.suite(Office(price: 2)).cases(replaying: recording))
    #expect(price.contains("state after entry"))
    #expect(await self.findings(self.suite().cases(replaying: recording.dropLast())) != "")
  }

  @Test("Removed and added fields and removed cases are found")
  func forms() async throws {
    enum Fewer: Codable { case sell(seats: Int) }
    enum More: Codable { case sell(seats: Int, note: String?, buyer: Int) }
    enum Other: Codable { case close }
    let recording = try await self.suite().record()
    func findings<Changed: Codable & Sendable>(_ command: Changed) async -> String {
      let suite = StateMachineSuite(
        makingMachine: { Closed<Changed>() }, makingCommand: { _ in command },
        observing: { $0.revenue })
      return await self.findings(suite.cases(replaying: recording))
    }
    #expect(await findings(Fewer.sell(seats: 1)).contains("sell.note"))
    #expect(await findings(More.sell(seats: 1, note: nil, buyer: 1)).contains("buyer"))
    #expect(await findings(Other.close).contains("is decoded"))
  }

  @Test("Commands raise the version, and the cases also run from the highest one")
  func versions() async throws {
    // The case with real nodes runs only once.
    #expect(Set(self.later.cases.map(\.id)).count == 2 * self.suite().cases.count - 1)
    #expect(await self.findings(self.later.cases) == "")
    let recording = try await self.later.record()
    #expect(await self.findings(self.later.cases(replaying: recording)) == "")
    let older = await self.findings(self.suite().cases(replaying: recording))
    #expect(older.contains("version 2 or higher, for \(LogID(term: 1, node: 1, index: 30))"))
  }

  @Test("A recording of format 1 is replayed")
  func fixture() async throws {
    let digits = Array(
      """
      01bf66666f726d61740169686973746f726965739f9fbf656170706c79bf68706f736974696f6ebf656c6f6749\
      446754312d4e312e306474696d651b17979cfe3d85cd156776657273696f6e016c636865636b734669656c6473\
      f5ff67636f6d6d616e64581801bf6473656c6cbf65736561747300646e6f7465616effff68726573706f6e7365\
      6a28736f6c643a20282929ffffbf656170706c79bf68706f736974696f6ebf656c6f6749446754312d4e312e31\
      6474696d651b17979cfe3d950f586776657273696f6e016c636865636b734669656c6473f5ff67636f6d6d616e\
      64581801bf6473656c6cbf65736561747301646e6f7465616effff68726573706f6e73657528736f6c643a2028\
      286e756d6265723a2030292929ffffbf67636f6d70617265bf68736e617073686f74bf68706f736974696f6ebf\
      656c6f6749446754312d4e312e316474696d651b17979cfe3d950f586776657273696f6e016c636865636b7346\
      69656c6473f5ff64666f726d0067636f6e74656e744c01bf67726576656e756501ffffffffffffff
      """)
    let recording = stride(from: 0, to: digits.count - 1, by: 2).compactMap {
      UInt8(String(digits[$0...($0 + 1)]), radix: 16)
    }
    #expect(await self.findings(self.suite().cases(replaying: recording)) == "")
    #expect(await self.findings(self.suite(Office(limit: 0)).cases(replaying: recording)) != "")
  }

  /// Leaves ten commands, a snapshot and ten more commands in the stores.
  private func fill(_ store: FileStore) async throws -> LogID {
    var leader: RaftNode<Office>?
    try await withLoneLeader(Office(), log: store.log, snapshots: store.snapshots) { node in
      leader = node
      _ = try await node.write(contentsOf: (0..<10).map(Self.command))
      node.triggers.buildSnapshot()
      try await node.until(.init("a snapshot") { $0.snapshot != nil })
      _ = try await node.write(contentsOf: (10..<20).map(Self.command))
    }
    return try #require(leader?.metrics.snapshot)
  }

  @Test("A server's directory is recorded, whole or from its snapshot", arguments: [false, true])
  func directory(isPurged: Bool) async throws {
    let disk = SimulatedFileSystem()
    func open() async throws -> FileStore {
      try await FileStore.open(directory: "/raft", node: 1, fileSystem: disk)
    }
    func record(_ office: Office) async throws -> [UInt8] {
      let store = try await open()
      let recording = try await self.suite(office).record(
        log: store.log, snapshots: store.snapshots)
      await store.log.close()
      return recording
    }
    let snapshot = try await self.fill(open())
    if isPurged {
      let log = try await open().log
      _ = try await log.load()
      log.purge(through: snapshot)
      await log.close()
    }
    let recording = try await record(Office())
    #expect(await self.findings(self.later.cases(replaying: recording)) == "")
    let closed = StateMachineSuite(
      makingMachine: { Closed<Command>() }, makingCommand: Self.command, observing: \.revenue)
    let text = await self.findings(closed.cases(replaying: recording))
    #expect(text.contains("response to entry"))
    let next = LogID(leader: snapshot.leader, index: snapshot.index.next)
    #expect(text.contains("entry \(next) ") == isPurged)
    guard !isPurged else { return }
    // The server's snapshot shows the change even if the new build records.
    let changed = Office(limit: 4)
    let own = try await record(changed)
    #expect(await self.findings(self.suite(changed).cases(replaying: own)).contains("state after"))
  }
}
