import Raft

/// What all parts of a simulated run share: the executor, the seed's choices, the trace, and what
/// went wrong first.
///
/// Used on the simulating thread only, as everything in this directory is; that is what makes the
/// classes here safe to hand from task to task.
final class NodeWorld: @unchecked Sendable {
  let executor: SimulatedExecutor
  let trace: NodeTrace
  let scenario: Scenario
  let profile: NodeProfile
  /// The user's own machines, if the run is one of those.
  let guests: (any UserWorkload)?
  /// Where choices come from that belong to no piece of the run.
  private var random: Random
  var coverage = Coverage()
  /// How many faults and requests have come before the faults end.
  var pieces = PieceCounts()
  /// The fault that is being caused.
  private var fault: Int?
  /// Whether faults come.
  var isChaotic = true
  var deployments = MachineVersionTracker()
  /// Whether the profile's wrong clock was a minority of every configuration so far.
  private var isWrongClockOutvoted = true
  /// The fencing token of each command that has one, by its value.
  var fencingTokens: [UInt64: UInt64] = [:]
  /// For each server, the requests to remove it that did not fail with "no effect".
  var removals: [NodeID: Int] = [:]
  /// `nil` unless commands set timers, publish events and ask for side effects.
  private(set) var application: ApplicationModel?
  /// The first rule that was broken, and when.
  private(set) var violation: Violation?
  /// Every command that was applied anywhere, by index.
  private var agreed: [AppliedCommand?] = []
  /// The state of the user's machines after each command, and which node was there first.
  private var states: [LogIndex: (state: String, node: NodeID)] = [:]

  init(
    executor: SimulatedExecutor, trace: NodeTrace, scenario: Scenario, profile: NodeProfile,
    guests: (any UserWorkload)?
  ) {
    self.executor = executor
    self.trace = trace
    self.scenario = scenario
    var profile = profile
    // Machines of users run in one version, and get the clocks that their profile asks for.
    if guests != nil { profile.mixesVersions = false }
    if guests != nil || profile.wallClockError == 0 { profile.wrongClock = nil }
    self.profile = profile
    self.guests = guests
    self.random = Random(seed: scenario.seed ^ 0x5EED_0F_7E57)
    if scenario.hasApplication { self.application = ApplicationModel(self) }
  }

  var now: Int64 { self.executor.now }

  /// Something happened to all nodes.
  func note(
    _ kind: TraceRecord.Kind, _ text: @autoclosure () -> String,
    mark: @autoclosure () -> TraceMark? = nil
  ) {
    self.note(kind, nil, text(), mark: mark())
  }

  /// Something happened to a node.
  func note(
    _ kind: TraceRecord.Kind, _ node: NodeID?, peer: NodeID? = nil,
    _ text: @autoclosure () -> String, state: TraceRecord.NodeState? = nil,
    mark: @autoclosure () -> TraceMark? = nil
  ) {
    self.trace.note(
      kind, node, peer, { self.label(kind) + text() }, state: state, mark: mark,
      step: self.executor.steps, at: self.now)
  }

  /// The number by which a fault can be left out.
  private func label(_ kind: TraceRecord.Kind) -> String {
    kind == .fault ? self.fault.map { "fault \($0): " } ?? "" : ""
  }

  /// A rule is broken: the run ends.
  func fail(_ property: Property, _ evidence: String) {
    self.note(.fault, "\(property.rawValue) is broken: \(evidence)")
    guard self.violation == nil else { return }
    self.violation = Violation(
      property: property, evidence: evidence, scenario: self.scenario, step: self.executor.steps,
      time: self.now)
  }

  /// Ends the run if a checker found something.
  func fail(_ finding: Finding?) {
    if let finding { self.fail(finding.property, finding.evidence) }
  }

  /// Waits for so many virtual nanoseconds.
  func sleep(for nanoseconds: Int64) async {
    await self.executor.wait(until: self.now + nanoseconds)
  }

  // MARK: Choices

  /// Numbers a fault, and causes it with a generator of its own unless the scenario leaves it out.
  func run(_ number: Int, with random: Random, _ body: () -> Void) {
    guard self.scenario.faults.admits(number) else { return }
    let shared = self.random
    self.random = random
    self.fault = number
    body()
    self.fault = nil
    self.random = shared
  }

  func next() -> UInt64 { self.random.next() }

  func draw(_ range: ClosedRange<Int64>) -> Int64 { self.random.draw(range) }

  func draw(_ range: ClosedRange<Int>) -> Int { self.random.number(in: range) }

  /// True in so many of a thousand cases.
  func happens(_ permille: Int) -> Bool { self.random.happens(perMille: permille) }

  func pick<Element>(_ elements: [Element]) -> Element? {
    elements.isEmpty ? nil : self.random.pick(elements)
  }

  /// A node stores entries: a witness positions alone, a replica everything.
  func noteStored(_ run: EntryRun, on id: NodeID) {
    self.checkTime(of: run)
    if self.profile.mixesVersions, let membership = run.membership {
      self.fail(self.deployments.check(membership))
    }
    let role = self.profile.role(of: id)
    if run.kind == .withheld { self.coverage.positionsWithheld += run.count }
    guard run.kind == (role == .witness ? .command : .withheld) else { return }
    self.fail(.wholeCopies, "node \(id), a \(role), stores \(run)")
  }

  /// A minority's clock does not move the log's time ahead by more than correct clocks can drift.
  private func checkTime(of run: EntryRun) {
    guard let wrong = self.profile.wrongClock else { return }
    for voters in run.membership?.configurations ?? []
    where voters.count < 3 && voters.contains(wrong) {
      self.isWrongClockOutvoted = false
    }
    let lead = Int64(run.timestamp.nanoseconds) - ServerClock.start - self.now
    guard self.isWrongClockOutvoted,
      lead > 1_000_000_000 + self.now / 1_000_000 * self.profile.driftPerMillion
    else { return }
    self.fail(
      .soundCommands, "\(run) is \(lead / 1_000_000) ms ahead of all clocks but node \(wrong)'s")
  }

  // MARK: State-machine safety

  /// Every command that was applied anywhere, in the order of the log.
  var appliedCommands: [AppliedCommand] { self.agreed.compactMap { $0 } }

  /// A machine applied a command: every machine must apply this one at this index.
  func noteApplied(_ command: AppliedCommand, at time: Timestamp, on id: NodeID) {
    let index = Int(command.logID.index.rawValue)
    while self.agreed.count <= index { self.agreed.append(nil) }
    guard let known = self.agreed[index] else {
      self.agreed[index] = command
      self.coverage.commits += 1
      self.application?.noteCommitted(command.command, at: time)
      return
    }
    if known != command {
      self.fail(.stateMachineSafety, "node \(id) applied \(command), another one \(known)")
    }
  }

  /// The user's machine of a node is in this state after this entry: so must all others be.
  func noteState(_ state: String, after index: LogIndex, on id: NodeID) {
    guard let known = self.states[index] else {
      self.states[index] = (state, id)
      return
    }
    guard known.state != state else { return }
    self.fail(
      .stateMachineSafety,
      "after entry \(index) the machine of node \(id) is \(state), that of node \(known.node) "
        + "was \(known.state)")
  }
}

extension Random {
  /// A number of this range.
  mutating func draw(_ range: ClosedRange<Int64>) -> Int64 {
    range.lowerBound + Int64(self.below(Int(range.upperBound - range.lowerBound) + 1))
  }
}

/// A command at its index in the log.
struct AppliedCommand: Hashable {
  let logID: LogID
  let command: SimulatedCommand
  let version: Int
}

extension AppliedCommand: CustomStringConvertible {
  var description: String { "\(self.command) as \(self.logID) under version \(self.version)" }
}
