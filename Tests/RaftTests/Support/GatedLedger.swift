import Raft

/// A ledger that applies nothing while its gate is closed, and that can hold up or put off snapshots.
struct GatedLedger: StateMachine {
  private struct Busy: Error {}

  private struct Frozen: FrozenState {
    let gate: Gate
    let state: any FrozenState

    func write(to sink: SnapshotSink) async throws {
      await self.gate.pass()
      try await self.state.write(to: sink)
    }
  }

  let gate: Gate
  private let snapshotGate: Gate?
  private var deferrals: Int
  private(set) var ledger = Ledger()

  init(
    _ gate: Gate = Gate(isOpen: true), poison: [UInt8]? = nil, snapshotGate: Gate? = nil,
    deferrals: Int = 0
  ) {
    (self.gate, self.snapshotGate, self.deferrals) = (gate, snapshotGate, deferrals)
    self.ledger.poison = poison
  }

  mutating func apply(_ command: [UInt8], in context: ApplyContext) async throws -> LogIndex {
    await self.gate.pass()
    return try await self.ledger.apply(command, in: context)
  }

  mutating func freeze() async throws -> any FrozenState {
    guard self.deferrals == 0 else {
      self.deferrals -= 1
      throw Busy()
    }
    let state = try await self.ledger.freeze()
    return self.snapshotGate.map { Frozen(gate: $0, state: state) } ?? state
  }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    try await self.ledger.restore(from: snapshot, reading: content)
  }
}
