import Raft
import RaftMemoryStore
import Testing

@testable import RaftSessions

@Suite("What a session machine takes from the wrapped machine")
struct WrappingTests {
  private struct Wrapped: SynchronousStateMachine, Codable {
    struct Negative: Error {}

    static let version = 5
    static let retiredFields: Set = ["old"]
    static func version(of command: Int) -> Int { command }
    static func validate(_ command: Int) throws { if command < 0 { throw Negative() } }

    var hasData = false

    func recover() -> LogID? { self.hasData ? LogID(term: 1, node: 1, index: 1) : nil }
    func apply(_ command: Int, in context: ApplyContext) -> Int { command }
  }

  @Test("A durable machine is rejected while it is still empty")
  func durable() async throws {
    for var machine in [SessionMachine(Wrapped()), .init(inMemory: Wrapped(hasData: true))] {
      await #expect(throws: PersistentMachineError.self) { try await machine.recover() }
    }
    var declared = SessionMachine(inMemory: Wrapped())
    #expect(try await declared.recover() == nil)
    var plain = SessionMachine(Sum())
    #expect(try await plain.recover() == nil)
  }

  @Test("A node rejects it at its first start, but keeps running over an existing log")
  func firstStart() async throws {
    let log = MemoryLogStore()
    func node(_ machine: SessionMachine<Wrapped>) throws -> RaftNode<SessionMachine<Wrapped>> {
      try RaftNode(
        id: 1, machine: machine, logStore: log, snapshotStore: MemorySnapshotStore(),
        transport: InProcessNetwork().transport(for: 1))
    }
    await #expect(throws: NodeFailure.stateMachine("recover threw: \(PersistentMachineError())")) {
      try await node(SessionMachine(Wrapped())).run()
    }
    for machine in [SessionMachine(inMemory: Wrapped()), SessionMachine(Wrapped())] {
      let node = try node(machine)
      async let end: Void = node.run()
      try await node.bootstrapOnce(with: [Member(id: 1, address: "1")])
      try await node.wait(for: .servingLeader, within: .seconds(300))
      await node.shutdown()
      try await end
    }
  }

  @Test("Versions and validation are those of the wrapped machine")
  func versions() throws {
    typealias Machine = SessionMachine<Wrapped>
    let location = SessionCommand<Int>.Place(SessionID(1), serial: 0, settled: 0)
    #expect(Machine.version == 5 && Machine.retiredFields == ["old"])
    let commands: [SessionCommand<Int>] = [.plain(2), .once(3, location), .close(SessionID(1))]
    #expect(commands.map(Machine.version(of:)) == [2, 3, 1])
    for command in commands { try Machine.validate(command) }
    for command in [SessionCommand.plain(-1), .once(-1, location)] {
      #expect(throws: Wrapped.Negative.self) { try Machine.validate(command) }
    }
  }
}
