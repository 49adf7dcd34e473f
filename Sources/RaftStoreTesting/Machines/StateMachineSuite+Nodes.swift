internal import Raft

// What nodes ask of a machine beyond applying, freezing and restoring.
extension StateMachineSuite {
  /// The case with real nodes.
  var cluster: StateMachineCase {
    let fixture = self.fixture
    return StateMachineCase(
      "Real nodes agree on the state, through snapshots, a failover and restarts",
      contract: ClusterTrial<Machine, State>.contract
    ) {
      var machines: [NodeID: Machine] = [:]
      let nodes = TrialNodes<Machine>(waitingAtMost: .seconds(120)) { id in
        let machine: Machine
        if let former = machines[id], let reopening = fixture.reopening {
          machine = try await reopening(former)
        } else {
          machine = try await fixture.makingMachine()
        }
        machines[id] = machine
        return machine
      }
      var version: Int = 1
      try await ClusterTrial(
        on: nodes,
        // A durable machine is restarted only if it can be reopened. A new database would lack the
        // state that the marks in the node's snapshot store refer to.
        restarts: fixture.reopening != nil || !(Machine.self is any DurableStateMachine.Type),
        command: { fixture.command($0, raising: &version) },
        observe: fixture.observing
      ).run()
    }
  }

  /// The cases for a `DurableStateMachine`.
  var durability: [StateMachineCase] {
    guard Machine.self is any DurableStateMachine.Type else { return [] }
    return [self.rewriting] + (self.fixture.reopening.map { [self.reopened(by: $0)] } ?? [])
  }

  /// The case that writes one frozen state several times, while the machine goes on.
  private var rewriting: StateMachineCase {
    let fixture = self.fixture
    return StateMachineCase(
      "The frozen state of a database gives the same bytes each time it is written",
      contract: "the node writes it once for its hash, and again for each peer and backup"
    ) {
      var machine = try await fixture.machine(after: 25)
      guard (machine as? any DurableStateMachine)?.durableStore != nil else { return }
      try Self.commit(&machine, after: 25, notes: [])
      let frozen: any FrozenState = try await machine.freeze()
      try expect(frozen.form, is: .data, "form of the frozen state")
      let first: [UInt8] = try await fixture.content(of: frozen, after: 25).bytes
      try await fixture.apply(25..<50, to: &machine)
      try Self.commit(&machine, after: 50, notes: [])
      async let second: [UInt8] = fixture.content(of: frozen, after: 25).bytes
      async let third: [UInt8] = fixture.content(of: frozen, after: 25).bytes
      for content in try await [second, third] {
        try StoreFixture.expectContent(content, is: first)
      }
    }
  }

  /// The case that closes a database and opens it again.
  private func reopened(by reopening: @escaping @Sendable (Machine) async throws -> Machine)
    -> StateMachineCase
  {
    let fixture = self.fixture
    return StateMachineCase(
      "A reopened database has the state, the position and the notes of its last batch",
      contract: "commit stores them atomically, and sync makes them durable"
    ) {
      var machine = try await fixture.makingMachine()
      guard let store = (machine as? any DurableStateMachine)?.durableStore else { return }
      try expect(try await machine.recover(), is: nil, "position of a new database")
      try await fixture.apply(0..<25, to: &machine)
      try Self.commit(&machine, after: 25, notes: [1])
      try await fixture.apply(25..<50, to: &machine)
      try Self.commit(&machine, after: 50, notes: [2, 3])
      try store.sync(discardingNotesThrough: 24)
      let state: State = try await fixture.observe(machine)
      store.close()
      var reopened: Machine = try await reopening(machine)
      let next: (any DurableStore)? = (reopened as? any DurableStateMachine)?.durableStore
      defer { next?.close() }
      try expect(
        try await reopened.recover(), is: MachineFixture<Machine, State>.logID(49), "position")
      try expect(try await fixture.observe(reopened), is: state, "state after reopening")
      try expect(try next?.notes().last, is: [2, 3], "notes of the last batch")
    }
  }

  /// Ends the batch of a durable machine, as a node does.
  private static func commit(_ machine: inout Machine, after count: Int, notes: [UInt8]) throws {
    guard var durable = machine as? any DurableStateMachine else { return }
    try durable.finishBatch()
    try durable.durableStore?.commit(
      through: MachineFixture<Machine, State>.logID(count - 1), notes: notes)
    machine = durable as? Machine ?? machine
  }
}
