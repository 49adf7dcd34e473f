import Raft
import RaftConcurrency
import RaftStoreTesting
import Testing

@Suite("The suite for state machines finds what is wrong with a durable one")
struct DurableMachineTests {
  enum Fault: CaseIterable, Sendable {
    case writesItsFrozenStateOnce
    case forgetsItsPosition
  }

  /// The machine of the trials, with a fault or without.
  private struct Machine: DurableStateMachine {
    let fault: Fault?
    let database: TrialDatabase
    var base: TrialMachine

    init(_ fault: Fault?, in database: TrialDatabase) {
      self.fault = fault
      self.database = database
      self.base = TrialMachine(in: database)
    }

    var durableStore: (any DurableStore)? { self.database }

    mutating func recover() -> LogID? {
      let position: LogID? = self.base.recover()
      return self.fault == .forgetsItsPosition ? nil : position
    }

    mutating func apply(_ command: [UInt8], in context: ApplyContext) {
      self.base.apply(command, in: context)
    }

    func finishBatch() { self.base.finishBatch() }

    func freeze() -> any FrozenState {
      let state: any FrozenState = self.base.freeze()
      return self.fault == .writesItsFrozenStateOnce ? Cursor(rest: Guarded(state)) : state
    }

    mutating func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader)
      async throws
    {
      try await self.base.restore(from: snapshot, reading: content)
    }
  }

  /// A frozen state that is used up by writing it.
  private struct Cursor: FrozenState {
    let rest: Guarded<(any FrozenState)?>

    func write(to sink: SnapshotSink) async throws {
      try await self.rest.withLock { $0.take() }?.write(to: sink)
    }
  }

  private static func cases(_ fault: Fault?) -> [StateMachineCase] {
    StateMachineSuite(
      makingMachine: { Machine(fault, in: TrialDatabase()) },
      makingCommand: { TrialMachine.command($0) },
      observing: \.base.numbers,
      reopening: { Machine(fault, in: $0.database) }
    ).cases
  }

  @Test("A machine without a fault keeps the rule", arguments: Self.cases(nil).suffix(3))
  func conforms(_ rule: StateMachineCase) async throws { try await rule.run() }

  @Test(
    "The fault is found by its case alone",
    arguments: [
      (
        Fault.writesItsFrozenStateOnce,
        "The frozen state of a database gives the same bytes each time it is written"
      ),
      (
        .forgetsItsPosition,
        "A reopened database has the state, the position and the notes of its last batch"
      ),
    ])
  func finds(_ fault: Fault, by name: String) async {
    #expect(
      await StateMachineTests.findings(among: Self.cases(fault).suffix(3).dropLast()) == [name])
  }
}
