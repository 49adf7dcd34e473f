public import Raft

/// The rules for state machines, as cases for machines of one type.
///
/// ```swift
/// let suite = StateMachineSuite(
///   makingMachine: { KeyValues() },
///   makingCommand: { number in .set(key: "k\(number % 7)", value: "\(number)") },
///   observing: { machine in machine.values })
///
/// @Test(arguments: suite.cases)
/// func conforms(_ rule: StateMachineCase) async throws { try await rule.run() }
/// ```
public struct StateMachineSuite<Machine: StateMachine, State: Equatable & Sendable>: Sendable {
  private(set) var fixture: MachineFixture<Machine, State>

  /// Creates a suite.
  ///
  /// - Parameters:
  ///   - makingMachine: Creates a machine in its initial state, which is always the same.
  ///   - makingCommand: Creates the command with this number, from 0 on. The first fifty should
  ///     change every part of the state.
  ///   - observing: Returns the complete state of a machine in a comparable form.
  public init(
    makingMachine: @escaping @Sendable () async throws -> Machine,
    makingCommand: @escaping @Sendable (Int) -> Machine.Command,
    observing: @escaping @Sendable (Machine) async throws -> State
  ) {
    self.fixture = MachineFixture(
      makingMachine: makingMachine, makingCommand: makingCommand, observing: observing)
  }

  /// Creates a suite for a machine that keeps its state on disk, with further cases for that.
  ///
  /// - Parameters:
  ///   - makingMachine: Creates a machine in its initial state, with a database of its own.
  ///   - makingCommand: Creates the command with this number, from 0 on. The first fifty should
  ///     change every part of the state.
  ///   - observing: Returns the complete state of a machine in a comparable form.
  ///   - reopening: Creates a machine on the database of one that is no longer used. The store of a
  ///     `DurableStateMachine` is closed by then.
  public init(
    makingMachine: @escaping @Sendable () async throws -> Machine,
    makingCommand: @escaping @Sendable (Int) -> Machine.Command,
    observing: @escaping @Sendable (Machine) async throws -> State,
    reopening: @escaping @Sendable (Machine) async throws -> Machine
  ) {
    self.init(makingMachine: makingMachine, makingCommand: makingCommand, observing: observing)
    self.fixture.reopening = reopening
  }

  /// The cases; the last one runs real nodes with the machine.
  ///
  /// They begin under version 1, which commands raise as in a cluster; commands that a leader would
  /// reject are left out. For a machine of a higher version they are repeated from that version and
  /// from the one before it.
  public var cases: [StateMachineCase] {
    self.fixtures.flatMap { fixture in
      var suite = self
      suite.fixture = fixture
      let cases = suite.applying + suite.freezing + suite.restoring + suite.failing
      return fixture.firstVersion == 1
        ? cases : cases.map { $0.from(version: fixture.firstVersion) }
    } + self.durability + [self.cluster]
  }

  /// A fixture for each version that histories begin under.
  var fixtures: [MachineFixture<Machine, State>] {
    Set([1, Machine.version - 1, Machine.version]).filter { $0 >= 1 }.sorted().map { version in
      var fixture = self.fixture
      fixture.firstVersion = version
      return fixture
    }
  }

  private var applying: [StateMachineCase] {
    let fixture = self.fixture
    return [
      StateMachineCase(
        "Commands change the state, so that the suite sees something",
        contract: "apply changes the state; the suite's closures show it"
      ) {
        let fresh = try await fixture.observe(fixture.machine(after: 0))
        let changed = try await fixture.observe(fixture.machine(after: 50))
        guard changed == fresh else { return }
        throw ExpectationFailure(
          expected: "another state after fifty commands than before", found: "the same")
      },
      StateMachineCase(
        "A single command has the same effect on every machine", contract: Self.determined
      ) {
        let one = try await fixture.observe(fixture.machine(after: 1))
        let other = try await fixture.observe(fixture.machine(after: 1))
        try expect(other, is: one, "state after one command")
      },
      StateMachineCase(
        "Many commands have the same effect on every machine", contract: Self.determined
      ) {
        let one = try await fixture.observe(fixture.machine(after: 50))
        let other = try await fixture.observe(fixture.machine(after: 50))
        try expect(other, is: one, "state after fifty commands")
      },
      StateMachineCase(
        "Commands have the same effect after they were encoded and decoded",
        contract: "decode returns what encode wrote; nodes apply only decoded commands"
      ) {
        var decoded = try await fixture.makingMachine()
        try await fixture.apply(0..<50, to: &decoded, throughEncoding: true)
        try expect(
          try await fixture.observe(decoded),
          is: try await fixture.observe(fixture.machine(after: 50)), "state after fifty commands")
      },
    ]
  }

  private var freezing: [StateMachineCase] {
    let fixture = self.fixture
    return [
      StateMachineCase(
        "Freezing leaves the state as it is", contract: "freeze takes the state as it is now"
      ) {
        var machine = try await fixture.machine(after: 25)
        let before = try await fixture.observe(machine)
        _ = try await fixture.snapshot(of: machine.freeze(), after: 25)
        try expect(try await fixture.observe(machine), is: before, "state after freezing")
      },
      StateMachineCase(
        "A frozen state does not see later commands",
        contract: "the frozen state is written out while apply goes on"
      ) {
        var machine = try await fixture.machine(after: 25)
        let before = try await fixture.observe(machine)
        let frozen = try await machine.freeze()
        try await fixture.apply(25..<50, to: &machine)
        let snapshot = try await fixture.snapshot(of: frozen, after: 25)
        let restored = try await fixture.machine(restoredFrom: snapshot)
        try expect(
          try await fixture.observe(restored), is: before, "state restored from what was frozen")
      },
    ]
  }

  private var restoring: [StateMachineCase] {
    let fixture = self.fixture
    return [
      StateMachineCase(
        "A snapshot restores the state on another machine", contract: Self.replaced
      ) { try await fixture.expectRestored(after: 50) },
      StateMachineCase(
        "A snapshot of the first state restores that state", contract: Self.replaced
      ) { try await fixture.expectRestored(after: 0) },
      StateMachineCase(
        "Restoring leaves nothing of the state before", contract: Self.replaced
      ) {
        var source = try await fixture.machine(after: 1)
        let snapshot = try await fixture.snapshot(of: source.freeze(), after: 1)
        var machine = try await fixture.machine(after: 50)
        try await machine.restore(from: snapshot.meta, reading: snapshot.read())
        try expect(
          try await fixture.observe(machine), is: try await fixture.observe(source),
          "state of a machine that had another one")
      },
      StateMachineCase(
        "A restored machine goes on like the one that was frozen", contract: Self.determined
      ) {
        var source = try await fixture.machine(after: 25)
        let snapshot = try await fixture.snapshot(of: source.freeze(), after: 25)
        var restored = try await fixture.machine(restoredFrom: snapshot)
        try await fixture.apply(25..<50, to: &source)
        try await fixture.apply(25..<50, to: &restored)
        try expect(
          try await fixture.observe(restored), is: try await fixture.observe(source),
          "state after 25 more commands")
      },
      StateMachineCase(
        "Content is understood in pieces of any size",
        contract: "a reader gives the content piece by piece, cut anywhere"
      ) {
        for size in [1, 7, 1 << 30] { try await fixture.expectRestored(after: 50, by: size) }
      },
      StateMachineCase(
        "Content is understood if it is only a part of its snapshot",
        contract: "a server stores its locks and idempotency keys in the same snapshot"
      ) { try await fixture.expectRestored(after: 50, besideByteCount: 1000) },
    ]
  }

  private var failing: [StateMachineCase] {
    let fixture = self.fixture
    return [
      StateMachineCase(
        "Restoring from content that breaks off fails",
        contract: "an error of the reader is an error of restore"
      ) {
        var source = try await fixture.machine(after: 50)
        let content = try await fixture.content(of: source.freeze(), after: 50)
        let reader = BreakingReader(content.bytes)
        var machine = try await fixture.machine(after: 0)
        do {
          try await machine.restore(from: content.meta, reading: reader)
        } catch {
          return
        }
        guard reader.hasThrown else { return }
        throw ExpectationFailure(
          expected: "an error, since the reader threw one", found: "a successful return")
      },
      StateMachineCase(
        "Writing to a sink that refuses fails",
        contract: "an error of the sink is an error of write; the snapshot is abandoned"
      ) {
        var machine = try await fixture.machine(after: 50)
        let frozen = try await machine.freeze()
        let writer = RejectingWriter()
        do {
          try await frozen.write(to: SnapshotSink(writer))
        } catch {
          return
        }
        guard writer.hasThrown else { return }
        throw ExpectationFailure(
          expected: "an error, since the sink threw one", found: "a successful return")
      },
    ]
  }

  private static var determined: String {
    "the effect of a command depends on nothing but the state, the command and its context"
  }

  private static var replaced: String { "restore replaces the state by that of the snapshot" }
}
