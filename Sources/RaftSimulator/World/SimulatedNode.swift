import RaftEngine

/// One simulated server: the engine, what it runs on, and what the run knows of it.
final class SimulatedNode {
  /// Who sent a request, and what its response means.
  enum PendingRequest: Hashable {
    case append(from: NodeID, run: Int, SentRequest)
    case vote(from: NodeID, run: Int, VoteRequest)
    case preVote(from: NodeID, run: Int, VoteRequest)
    case snapshot(from: NodeID, run: Int, asked: Vote, SimulatedSnapshot, SentRequest)
    case transfer(from: NodeID, run: Int, TransferRequest)
    case handover
    case bootstrap
    /// An operator wants another membership, perhaps only instead of the one of this entry.
    case membership(expected: LogID?)
    case read(call: Int, floor: LogIndex?)
    /// A transcript said it; nobody else waits.
    case byHand
  }

  fileprivate struct OpenRequest: Hashable {
    let requestID: RequestID
    let request: PendingRequest
  }

  /// A write that a client waits for.
  struct WaitingWrite: Hashable {
    let index: LogIndex
    let call: Int
  }

  /// An admitted read that waits until enough is applied.
  struct WaitingRead: Hashable {
    let from: LogID
    /// When the lease ends by which it was admitted.
    let end: Instant?
    let call: Int
  }

  /// What is asked of the engine so often that it is taken note of once a step.
  struct CachedStatus {
    let isLeader: Bool
    let deadline: Instant
    let load: EngineLoad

    /// What an engine is after a step; passed by reference, since an engine is large.
    init(_ engine: inout Engine) {
      self.isLeader = engine.isLeader
      self.deadline = engine.deadline
      self.load = engine.load
    }
  }

  let id: NodeID
  private(set) var engine: Engine
  private(set) var cachedStatus: CachedStatus
  var clock: SimulatedClock
  var disk = SimulatedDisk()
  /// The incarnation of the data on the disk.
  private(set) var incarnation: Incarnation
  /// What the disks held that were lost, by the incarnation of their data.
  private var lostDisks: [Incarnation: SimulatedDisk] = [:]
  var machine: RegisterMachine
  /// How often the server was started.
  var run = 1
  var isUp = true
  /// The server stands still until then, as after SIGSTOP.
  var pausedUntil: Int64 = 0
  /// No write becomes durable before.
  var stalledUntil: Int64 = 0
  /// Whether the next flush ends the server's process.
  var failsNextFlush = false
  /// The earliest time, by the server's own clock, for which a timer is set.
  var timer: Instant?
  var isFlushing = false
  var isMachineBusy = false
  /// Pending requests, in the order of their request IDs.
  private var pendingRequests: [OpenRequest] = []
  /// Snapshots that came from peers.
  var received: [SimulatedSnapshot] = []
  /// The entries of the message that is being handled.
  var incoming: ArraySlice<SimulatedEntry> = []
  /// Calls that clients just made.
  var openBatch: [Int] = []
  var waitingWrites: [WaitingWrite] = []
  var waitingReads: [WaitingRead] = []
  /// Until when those reads may wait, by the server's clock, that had time left when the last one
  /// came.
  private(set) var readDeadlines: [Instant] = []
  /// How far the run has looked at what this server takes for committed.
  var observed: LogIndex?
  var led: LeaderID?
  var batch: [Instruction] = []

  init(
    id: NodeID, incarnation: Incarnation, engine: Engine, clock: SimulatedClock,
    machine: RegisterMachine
  ) {
    self.id = id
    self.incarnation = incarnation
    self.engine = engine
    self.cachedStatus = CachedStatus(&self.engine)
    self.clock = clock
    self.machine = machine
  }

  var leads: Bool { self.isUp && self.cachedStatus.isLeader }

  /// One line for people, however long the log.
  var summary: String {
    let engine = self.engine
    let last = engine.log.last.brief
    let committed = engine.committed.brief
    let applied = self.machine.state.applied.brief
    return """
      node \(self.id) \(engine.serverState) \(engine.vote) log to \(last) committed \(committed) \
      applied \(applied) members \(engine.membership.effective)
      """
  }

  // MARK: Engine

  func step(_ input: Input, at instant: Instant) {
    Self.step(&self.engine, input, instant, &self.cachedStatus)
  }

  private static func step(
    _ engine: inout Engine, _ input: Input, _ instant: Instant, _ standing: inout CachedStatus
  ) {
    engine.step(input, at: instant)
    standing = CachedStatus(&engine)
  }

  /// A new run begins with this engine.
  func start(_ engine: Engine) {
    self.engine = engine
    self.cachedStatus = CachedStatus(&self.engine)
  }

  /// Takes over what the engine wants done.
  func drainCommands() { self.engine.instructions.drain(into: &self.batch) }

  // MARK: Requests

  func ask(_ request: PendingRequest, _ requestID: RequestID) {
    self.pendingRequests.append(OpenRequest(requestID: requestID, request: request))
  }

  /// Takes the request out; `nil` if it has a response already.
  func responded(_ requestID: RequestID) -> PendingRequest? {
    guard let index = self.pendingRequests.firstIndex(where: { $0.requestID == requestID }) else {
      return nil
    }
    return self.pendingRequests.remove(at: index).request
  }

  func pendingRequest(_ requestID: RequestID) -> PendingRequest? {
    self.pendingRequests.first { $0.requestID == requestID }?.request
  }

  var requestCount: Int { self.pendingRequests.count }

  var openRequests: [PendingRequest] { self.pendingRequests.map(\.request) }

  // MARK: Power

  /// Everything in memory is gone.
  func losePower(keeping count: Int, andEntries torn: Int) -> SimulatedDisk.Loss {
    let loss = self.disk.losePower(keeping: count, andEntries: torn)
    self.machine = RegisterMachine(registerCount: self.machine.state.registers.count)
    if let snapshot = self.disk.snapshot { self.machine.state = snapshot.state }
    self.machine.handedOver = self.machine.state.applied
    self.pendingRequests = []
    self.received = []
    self.openBatch = []
    self.waitingWrites = []
    self.waitingReads = []
    self.timer = nil
    self.isFlushing = false
    self.isMachineBusy = false
    self.isUp = false
    self.led = nil
    self.run += 1
    return loss
  }

  /// The disk is gone, and an empty one in its place; the server is down.
  func loseDisk(for incarnation: Incarnation) {
    precondition(!self.isUp, "loses its disk while it runs")
    self.lostDisks[self.incarnation] = self.disk
    self.disk = SimulatedDisk()
    self.incarnation = incarnation
    self.led = nil
    self.machine = RegisterMachine(registerCount: self.machine.state.registers.count)
  }

  /// Whether the server ever got an empty disk.
  var hasBeenEmptied: Bool { !self.lostDisks.isEmpty }

  func noteRead(_ options: ReadOptions, at now: Instant) {
    self.readDeadlines.removeAll { $0 <= now }
    if options.timeout > 0 {
      self.readDeadlines.append(now.advanced(byNanoseconds: options.timeout))
    }
  }

  /// The disk with the data of this incarnation, which may be lost since; what a later incarnation
  /// has does not count for an earlier one.
  func disk(of run: Incarnation?) -> SimulatedDisk? {
    guard let run, run != self.incarnation else { return self.disk }
    return self.lostDisks[run]
  }

  /// The response as it leaves this server.
  func stating(_ response: VoteResponse) -> VoteResponse {
    var response = response
    response.incarnation = self.incarnation
    return response
  }
}

extension SimulatedNode {
  /// A running node between two steps, without the events that are scheduled for it.
  struct State: Hashable {
    fileprivate let engine: Engine, clock: SimulatedClock, machine: RegisterMachine
    fileprivate let disk: SimulatedDisk, lostDisks: [Incarnation: SimulatedDisk]
    fileprivate let incarnation: Incarnation, run: Int, observed: LogIndex?, led: LeaderID?
    fileprivate let requests: [OpenRequest], received: [SimulatedSnapshot]
    fileprivate let writes: [WaitingWrite], reads: [WaitingRead], readDeadlines: [Instant]
  }

  /// What the checkers read of a node during the step of another one, if there are no promises.
  struct View: Hashable {
    fileprivate let disk: SimulatedDisk, lostDisks: [Incarnation: SimulatedDisk]
    fileprivate let vote: Vote, leads: Bool, holdsLease: Bool
  }

  var state: State {
    State(
      engine: self.engine, clock: self.clock, machine: self.machine, disk: self.disk,
      lostDisks: self.lostDisks, incarnation: self.incarnation, run: self.run,
      observed: self.observed, led: self.led, requests: self.pendingRequests,
      received: self.received, writes: self.waitingWrites, reads: self.waitingReads,
      readDeadlines: self.readDeadlines)
  }

  var view: View {
    View(
      disk: self.disk, lostDisks: self.lostDisks, vote: self.engine.vote, leads: self.leads,
      holdsLease: self.engine.holdsLease(at: self.clock.instant(at: 0)))
  }

  convenience init(_ state: State) {
    self.init(
      id: state.engine.id, incarnation: state.incarnation, engine: state.engine, clock: state.clock,
      machine: state.machine)
    (self.disk, self.lostDisks, self.run) = (state.disk, state.lostDisks, state.run)
    (self.observed, self.led, self.readDeadlines) = (state.observed, state.led, state.readDeadlines)
    (self.pendingRequests, self.received) = (state.requests, state.received)
    (self.waitingWrites, self.waitingReads) = (state.writes, state.reads)
  }
}
