import RaftCollections
import RaftEngine

/// A whole cluster in virtual time: engines, clocks, disks, machines, a network, clients and
/// faults, all of it from one seed.
///
/// A step is one input that is given to one engine. After each step every checker looks at what
/// the step changed.
final class World {
  enum Event {
    case timer(NodeID, run: Int, due: Instant)
    case delivered(Packet)
    case failed(NodeID, run: Int, PeerFailure, SentRequest)
    case sized(NodeID, run: Int, through: LogIndex, byteCount: Int, SentRequest)
    case rejected(NodeID, run: Int, by: NodeID, Incarnation)
    case transferFailed(NodeID, run: Int, by: NodeID, under: Vote)
    case connectionEnded(NodeID, run: Int, with: NodeID)
    case flush(NodeID, run: Int)
    case flushed(NodeID, run: Int, IOID)
    case machine(NodeID, run: Int)
    case snapshotReceived(NodeID, run: Int, SimulatedSnapshot, RequestID)
    case started(NodeID)
    case client
    case fault
    case ambush(NodeID, run: Int)
    case faultSequence(FaultSequence)
    case readAsked(NodeID, run: Int, call: Int, floor: LogIndex?)
  }

  /// The phase of a run: faults, recovery, or convergence without clients.
  enum Phase {
    case chaos
    case healing
    case quiet
  }

  let scenario: Scenario
  let plan: Plan
  var random: Random
  var now: Int64 = 0
  var steps = 0
  var phase = Phase.chaos
  /// Until when no fault is injected, because a fault sequence runs alone.
  var undisturbedUntil: Int64 = 0
  var eventQueue = TimerQueue<Event>()
  var nodes: [SimulatedNode] = []
  var network: SimulatedNetwork
  /// Every membership that was ever proposed.
  var memberships: [Membership] = []
  /// Every call that a client ever made; the first one stands for none.
  var calls: [ClientCall] = [.none]
  /// Calls that clients may still wait for, the oldest first.
  var openCalls: [Int] = []
  /// How many clients wait.
  var waitingCount = 0
  /// How many things clients have seen: calls and responses.
  var clientEvents = 0
  /// How many faults, ambushes and requests have come before the faults end.
  var pieces = PieceCounts()
  /// The fault, ambush or request that is being run.
  var piece: (kind: Scenario.Piece, number: Int)?
  /// Is shown every fault that comes; a test plants its bug here.
  var onFault: ((Fault, Int) throws(Finding) -> Void)?
  var requestIDs: UInt64 = 0
  /// Payloads of entries that no client gave begin here.
  var ownPayloads: UInt64 = 1 << 48
  /// Who sent the message that is being handled, and its number.
  var arriving: (from: NodeID, number: Int)?
  var history = CommittedHistory()
  /// The highest index of a write whose client got a response.
  var acknowledged: LogIndex?
  /// The checkers; `nil` if the specification alone judges the run.
  var checkers: Checkers?
  var recorder: ActionRecorder?
  var coverage = Coverage()
  /// The fingerprint of everything that happened.
  var fingerprint = Fingerprint()
  let tracer: Tracer
  let isTraced: Bool
  /// What a transcript does to messages.
  var rules = MessageRules<Packet>()
  /// Called with every response, when a transcript runs.
  var onResponse: ((RequestID, Response) -> Void)?
  /// Called for every node that stops by itself, where a transcript is run.
  var onStop: ((NodeID, StopReason?) -> Void)?

  init(
    _ scenario: Scenario, plan: Plan? = nil, trace sink: ((TraceRecord) -> Void)? = nil
  ) {
    self.scenario = scenario
    self.random = Random(seed: scenario.seed)
    self.plan = plan ?? Plan(scenario, random: &self.random)
    self.network = SimulatedNetwork(nodeCount: self.plan.nodeCount)
    self.checkers = Checkers(self.plan)
    self.tracer = Tracer(sink: sink ?? { _ in })
    self.isTraced = sink != nil
    for number in 1...self.plan.nodeCount {
      let id = NodeID(UInt64(number))
      let clock = self.drawClock()
      var recovered = Engine.Recovered()
      recovered.incarnation = Incarnation(UInt64(number))
      let engine = Engine(
        id: id, configuration: self.plan.configuration(of: id), recovered: recovered,
        seed: self.random.next(), at: clock.instant(at: 0))
      self.nodes.append(
        SimulatedNode(
          id: id, incarnation: Incarnation(UInt64(number)), engine: engine, clock: clock,
          machine: RegisterMachine(registerCount: self.plan.registerCount)))
    }
  }

  func node(_ id: NodeID) -> SimulatedNode { self.nodes[Int(id.rawValue) - 1] }

  /// A clock that begins anywhere and drifts as far as the plan allows.
  func drawClock() -> SimulatedClock {
    SimulatedClock(
      startingAt: self.random.duration(upTo: 1_000_000 * milliseconds), worldTime: self.now,
      drift: self.drawDrift())
  }

  func drawDrift() -> Int64 {
    Int64(self.random.number(in: -self.plan.drift...self.plan.drift))
  }

  func trace(
    _ kind: TraceRecord.Kind, _ node: SimulatedNode, peer: NodeID? = nil,
    _ text: @autoclosure () -> String, mark: @autoclosure () -> TraceMark? = nil
  ) {
    guard self.isTraced else { return }
    self.tracer.note(
      kind, self.label(kind) + text(), node: node.id, peer: peer, mark: mark(), in: self)
  }

  func trace(
    _ kind: TraceRecord.Kind, _ text: @autoclosure () -> String,
    mark: @autoclosure () -> TraceMark? = nil
  ) {
    guard self.isTraced else { return }
    self.tracer.note(kind, self.label(kind) + text(), mark: mark(), in: self)
  }

  /// The number by which a fault, an ambush or a request can be left out.
  private func label(_ kind: TraceRecord.Kind) -> String {
    switch (kind, self.piece?.kind, self.piece?.number) {
    case (.fault, .fault, let number?): "fault \(number): "
    case (.fault, .ambush, let number?): "ambush \(number): "
    default: ""
    }
  }

  // MARK: Events

  /// Lets things happen until the condition holds, or nothing more can happen.
  func run(while condition: () -> Bool) throws(Finding) {
    while condition(), let (time, event) = self.eventQueue.next() {
      self.now = max(self.now, time)
      try self.handle(event)
    }
  }

  /// Lets everything happen that happens through this time.
  func run(through time: Int64) throws(Finding) {
    while let (time, event) = self.eventQueue.next(through: time) {
      self.now = max(self.now, time)
      try self.handle(event)
    }
    self.now = max(self.now, time)
  }

  func handle(_ event: Event) throws(Finding) {
    switch event {
    case .timer(let id, let run, let due):
      // Another timer may have been set since.
      guard self.node(id).timer == due, let node = self.runnableNode(id, run, event) else { return }
      try self.timerIsDue(node)
    case .delivered(let packet):
      guard self.node(packet.to).isUp else { return self.lost(packet) }
      guard let node = self.runnableNode(packet.to, packet.run, event) else { return }
      try self.deliver(packet, to: node)
    case .failed(let id, let run, let failure, let sent):
      guard let node = self.runnableNode(id, run, event) else { return }
      try self.step(node, .peerFailed(failure, sent))
    case .sized(let id, let run, let last, let byteCount, let sent):
      guard let node = self.runnableNode(id, run, event) else { return }
      try self.step(node, .appendSent(through: last, byteCount: byteCount, sent))
    case .rejected(let id, let run, let peer, let reached):
      guard let node = self.runnableNode(id, run, event) else { return }
      try self.step(node, .contactRejected(by: peer, reached: reached))
    case .transferFailed(let id, let run, let peer, let vote):
      guard let node = self.runnableNode(id, run, event) else { return }
      try self.step(node, .transferResponded(nil, from: peer, under: vote))
    case .connectionEnded(let id, let run, let peer):
      guard let node = self.runnableNode(id, run, event) else { return }
      self.coverage.connectionsEnded += 1
      try self.step(node, .connectionEnded(with: peer))
    case .flush(let id, let run):
      guard let node = self.runnableNode(id, run, event) else { return }
      self.flush(node)
    case .flushed(let id, let run, let io):
      guard let node = self.runnableNode(id, run, event) else { return }
      try self.step(node, .flushed(io))
    case .machine(let id, let run):
      guard let node = self.runnableNode(id, run, event) else { return }
      try self.work(node)
    case .snapshotReceived(let id, let run, let snapshot, let requestID):
      guard let node = self.runnableNode(id, run, event) else { return }
      try self.received(snapshot, requestID, on: node)
    case .started(let id):
      try self.start(self.node(id))
    case .client:
      try self.stepClients()
    case .fault:
      try self.injectNextFault()
    case .ambush(let id, let run):
      try self.ambush(id, run: run)
    case .faultSequence(let sequence):
      try self.advance(with: sequence)
    case .readAsked(let id, let run, let call, let floor):
      guard let node = self.runnableNode(id, run, event) else { return }
      try self.read(call, floor: floor, on: node)
    }
  }

  /// The node, unless it has restarted since; a paused node gets the event later.
  private func runnableNode(_ id: NodeID, _ run: Int, _ event: Event) -> SimulatedNode? {
    let node = self.node(id)
    guard node.isUp, node.run == run || run == 0 else { return nil }
    guard node.pausedUntil <= self.now else {
      self.eventQueue.add(event, at: node.pausedUntil)
      return nil
    }
    return node
  }

  // MARK: Steps

  /// One step of one engine, and everything that it wants done.
  func step(_ node: SimulatedNode, _ input: Input) throws(Finding) {
    self.steps += 1
    self.trace(
      .input, node, peer: self.arriving?.from, ValueFormatter.of(input),
      mark: self.arriving.map { .arrived(message: $0.number) })
    let before = node.engine.vote
    let wasLeader = node.cachedStatus.isLeader
    let transfer = NoAppendsDuringTransfer.Observation(node.engine)
    let instant = node.clock.instant(at: self.now)
    let conduct = self.observeLeader(of: node, given: input, at: instant)
    let due = node.cachedStatus.deadline
    let late = wasLeader ? ProgressSafety.LateResponse(input, to: node.engine) : nil
    node.step(input, at: instant)
    self.recorder?.stepped(node, input)
    try self.checkers?.stepped(node, input, voteBefore: before, at: instant)
    if wasLeader, !node.cachedStatus.isLeader, node.engine.stalledSince != nil {
      self.coverage.leadersStalled += 1
    }
    if let late {
      try self.checkers?.progressSafety.respondedLate(
        late, to: node.id, after: .init(of: late.peer, in: node.engine))
    }
    if let conduct {
      try self.checkers?.quorumContact.stepped(
        node.id, input, from: conduct, to: .init(node.engine, at: instant))
    }
    if case .appendReceived(let header, _, _, _) = input, header.promise == 0,
      header.vote == before
    {
      try self.checkers?.quorumContact.probed(
        node.id, from: due, to: node.cachedStatus.deadline, at: instant)
    }
    try self.checkers?.noAppendsDuringTransfer.stepped(
      node.id, from: transfer, to: .init(node.engine))
    if let target = node.engine.transferTarget {
      try self.checkers?.witnessSafety.handsOver(to: target)
    }
    if node.cachedStatus.isLeader {
      switch input {
      case .appendResponded(_, let sent, _), .snapshotResponded(_, _, let sent, _):
        try self.checkers?.responded(
          node, by: self.node(sent.peer), among: self.nodes, at: self.now)
      default: break
      }
    }
    try self.execute(node, leadBefore: wasLeader ? before : nil)
    try self.observe(node)
    self.setTimer(node)
    self.fingerprint.add(UInt64(bitPattern: self.now))
    self.fingerprint.add(node.engine.vote)
    self.fingerprint.add(node.engine.log.last)
    self.fingerprint.add(node.engine.committed?.index.next.rawValue ?? 0)
    if self.isTraced { self.tracer.state(of: node, in: self) }
  }

  /// How a leader stands before an input that its contact decides about.
  private func observeLeader(
    of node: SimulatedNode, given input: Input, at instant: Instant
  ) -> QuorumContact.Observation? {
    guard node.cachedStatus.isLeader else { return nil }
    return switch input {
    case .voteRequested, .proposed: .init(node.engine, at: instant)
    default: nil
    }
  }

  /// What a step has changed for the whole cluster.
  func observe(_ node: SimulatedNode) throws(Finding) {
    if node.cachedStatus.isLeader, node.led != node.engine.vote.leader {
      node.led = node.engine.vote.leader
      self.coverage.leaderChanges += 1
      try self.checkers?.elected(node, among: self.nodes, self.history, at: self.now)
    }
    if let end = node.engine.committed?.index { try self.committed(through: end, on: node) }
  }

  /// The node takes more for committed than before.
  func committed(through end: LogIndex, on node: SimulatedNode) throws(Finding) {
    guard end >= node.observed.nextIndex else { return }
    let before = self.history.next
    var index = node.observed.nextIndex
    while index <= end {
      defer { index = index.next }
      // What a snapshot replaced is checked when the machine takes the snapshot over.
      guard let entry = node.disk.readable.log.entry(at: index) else { continue }
      guard index >= self.history.next else {
        try self.checkers?.stateMachineSafety.committed(entry, node: node.id, self.history)
        continue
      }
      // A leader that this very commit removes has stepped down already.
      guard index == self.history.next, node.engine.vote.isCommitted,
        node.engine.vote.leader == node.led
      else {
        throw StateMachineSafety().committedAlone(entry.logID, node: node.id)
      }
      try self.committed(entry, by: node)
    }
    node.observed = end
    guard self.history.next > before, let last = self.history.last?.logID else { return }
    try self.checkers?.committed(last, by: node, among: self.nodes)
  }

  /// An entry is committed for the first time.
  private func committed(_ entry: SimulatedEntry, by node: SimulatedNode) throws(Finding) {
    self.coverage.commits += 1
    switch entry.kind {
    case .command:
      let number = Int(entry.payload)
      let isKnown = self.calls.indices.contains(number) && number > 0
      try self.checkers?.clientOracle.committed(
        isKnown ? self.calls[number] : nil, at: entry.logID)
      self.calls[number].commitCount += 1
    case .membership:
      self.coverage.membershipChanges += 1
      self.noteFinished(entry)
    case .blank, .session, .recovery, .withheld:
      break
    }
    self.history.append(entry, committedBy: node.engine.vote.leader)
  }

  /// Counts joint memberships that were left under another leader than the one that wrote them.
  private func noteFinished(_ entry: SimulatedEntry) {
    for member in self.memberships[Int(entry.membership)].members {
      guard let run = member.incarnation, run.rawValue > UInt64(self.plan.nodeCount),
        self.memberships[Int(entry.membership)].isVoter(member.id),
        self.rebuilt.insert(run).inserted
      else { continue }
      self.coverage.rebuilds += 1
    }
    guard !self.memberships[Int(entry.membership)].isJoint else {
      self.jointCommitted = entry.logID.leader
      return
    }
    if let joint = self.jointCommitted, joint != entry.logID.leader {
      self.coverage.changesFinishedByAnother += 1
    }
    self.jointCommitted = nil
  }

  /// How many disks took the place of others.
  private var disksReplaced: UInt64 = 0

  /// A new incarnation for an empty disk.
  func nextIncarnation() -> Incarnation {
    self.disksReplaced += 1
    return Incarnation(UInt64(self.plan.nodeCount) + self.disksReplaced)
  }

  /// The incarnations of replaced disks that have become voters.
  private var rebuilt: Set<Incarnation> = []

  /// Who wrote the joint membership that was committed last and not left yet.
  private var jointCommitted: LeaderID?
}
