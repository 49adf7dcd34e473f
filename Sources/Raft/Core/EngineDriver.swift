import RaftConcurrency
import Synchronization

/// Connects a node's engine, which does no I/O, to its stores, its peers and its state machine.
///
/// The driver works in *turns*, which ``TurnRunner`` runs one at a time. Each turn takes everything
/// that waits in the mailbox, gives it to the engine, and carries out the engine's instructions in
/// order. It ends by publishing the metrics and setting the next deadline.
///
/// The driver never waits, so a slow disk, peer or machine cannot block a turn. Work that takes
/// time runs elsewhere, and reports back through the mailbox. Only the current turn has access to
/// the driver, so its state needs no lock.
struct EngineDriver {
  let core: RaftCore
  let incarnation: Incarnation
  var engine: Engine
  var tail: LogTail
  var links: [PeerLink] = []
  /// The position of the membership whose addresses the links were last compared with.
  var linksChecked: LogID?
  /// The number of members, this node included, in the membership `membersCounted`.
  var memberCount = Int.max
  /// The position of the membership for which `memberCount` was computed.
  var membersCounted: LogID?
  /// The requests that wait for the engine's response, by request ID.
  var pendingRequests: [UInt64: PendingRequest] = [:]
  /// The request being handled; it moves to `pendingRequests` only if its response has to wait.
  var currentRequest: PendingRequest?
  /// The ID of `currentRequest`, or 0 if there is none.
  ///
  /// Code tests this instead, since comparing `currentRequest` with `nil` would copy the request.
  var currentRequestID: UInt64 = 0
  /// The engine's state as last reported to watchers of events.
  var eventBaseline = EventBaseline()
  /// The reads that wait for the leader, or for the machine.
  var reads = WaitingReads()
  /// The received snapshot that the engine is deciding on.
  var received: (any StoredSnapshot)?
  /// The writes that the log store has accepted, but not yet reported as durable.
  var unflushed = UnflushedWrites()
  var space: SpaceState
  /// The state digests of this node and, on a leader, of its peers.
  var states: DigestTracker
  /// The vote of the newest write that is known to be durable.
  var durableVote: Vote
  /// The sequence number of the newest write that is known to be durable.
  private var durableWrite: UInt64 = 0
  /// Whether something is measured in this turn; `plan` says what.
  var isMeasuring = false
  var plan = Instruments.Plan()
  var planVersion: UInt64 = 0
  /// The server's record of write latencies; `nil` on a bare node.
  var monitor: WriteMonitor?
  /// The batches whose commit and apply times are being measured for `monitor`.
  var openBatches = OpenBatches()
  /// Whether a new recorder needs the values of all gauges.
  var areGaugesDue = false
  /// The entries of the message that is being handled.
  var incoming: [EntrySlice] = []
  /// The entries of `incoming` without their payloads, as the engine gets them.
  var incomingRuns: [EntryRun] = []
  /// The commit notices of submitted commands whose batch is only partly committed.
  var commitNotices: [CommitNotice] = []
  /// The writer that waits for the blank entry that is being proposed.
  var barrier: [Writer] = []
  /// Why each peer rejected this node's last message to it.
  var rejections: [NodeID: PeerRejection] = [:]
  /// The reasons for which this node has lately rejected messages, and when each was reported.
  var reportedRejections: [NodeID: (reason: String, at: Instant)] = [:]
  /// Responses that are deferred to the end of the turn, so that the metrics agree with them.
  var deferredResponses: [@Sendable () -> Void] = []
  /// Whether the node stops as soon as its leadership is transferred.
  var isTransferringBeforeShutdown = false
  /// How many of the worker's reports of installed snapshots the core has handled.
  var installsHandled: UInt64 = 0
  /// How many bytes of entries the worker has applied, as far as the engine knows.
  var workerBytesHandled: UInt64 = 0
  /// After a slow apply, the worker applies all entries until this time.
  var inlineApplyFrom: Instant
  /// Whether the core's last apply took longer than its limit.
  var wasApplyLate = false
  /// Why the node stops; `nil` while it runs.
  var failure: NodeFailure?
  /// Why the machine applies no more entries.
  var pause: ApplyPause?
  /// The versions of peers that announce none, as far as the application knows them.
  var assumedVersions: [NodeID: UInt16] = [:]
  /// The wall clocks of the members.
  var clocks: ClusterClock
  var catchUp = CatchUp()
  var problems = ProblemList()
  /// The events and writes that were taken from the mailbox for this turn.
  var batch = Mailbox.Batch()
  /// An empty array whose memory the writers of the next batch use.
  var spareWriters: [Writer] = []
  /// A buffer that `execute()` reuses for the engine's instructions.
  var instructions: [Instruction] = []
  private var lastRequestID: UInt64 = 0
  /// Tasks that the core's task starts after the turn.
  private var tasks: [@Sendable () async -> Void] = []
  /// How many writers got a response from the machine in this turn, or will soon.
  var responseCount = 0
  /// The deadline of the last timer that was started.
  var alarm: Instant
  let isHosted: Bool
  /// The version of the host's list of present servers that the engine was last given.
  var presenceVersion: UInt64 = 0
  /// The time at the start of the current turn.
  var now: Instant
  /// When the clock was last read: at the start of the turn, or after the core applied entries.
  var clockRead: Instant
  private var recorder: FlightRecorder?
  /// Receives each input before the engine does.
  private let observer: (@Sendable (Input) -> Void)?

  /// Creates the engine from the recovered state.
  ///
  /// - Throws: ``StorageError`` if the file of the flight recording cannot be used.
  init(_ core: RaftCore, _ recovery: Recovery) throws(StorageError) {
    self.core = core
    self.incarnation = recovery.incarnation
    self.space = SpaceState(of: core)
    self.states = DigestTracker(
      of: core.id, aligningTo: UInt64(core.configuration.digestInterval))
    self.now = core.clock.now()
    self.clockRead = self.now
    self.alarm = self.now
    self.inlineApplyFrom = self.now
    self.observer = core.setup.withLock { $0.observer }
    let time = core.clock.timestamp()
    self.pause = core.worker.workerState.pause
    self.clocks = ClusterClock(of: core.id, heartbeatInterval: core.configuration.heartbeatInterval)
    var configuration = core.configuration.engine
    configuration.machineVersion = core.machineVersion
    self.isHosted = core.hosting != nil
    configuration.allowsQuiescence = self.isHosted
    let supervision = core.setup.withLock { $0.supervision }
    configuration.refillsRolledBackPeers = supervision?.refillsRolledBackPeers ?? self.isHosted
    self.engine = Engine(
      id: core.id, configuration: configuration, recovered: recovery.engine,
      seed: core.seed, at: self.now)
    self.durableVote = self.engine.vote
    self.tail = LogTail(
      end: recovery.engine.log.last.nextIndex, unapplied: recovery.engine.applied.nextIndex,
      bytesMax: core.configuration.tailBytesMax)
    self.recorder = try FlightRecorder.start(
      for: core, self.engine, recovery.incarnation, at: self.now, time)
    let mapping = self.recorder?.mapping ?? core.hosting?.host.flight
    core.flight.withLock { $0 = mapping }
  }

  /// Runs the first turn, which has no events but lets the engine act on the time that has passed.
  mutating func begin() {
    if let pause = self.pause { self.note(pause) }
    if self.isHosted {
      self.notePresence()
      self.noteMembership()
    }
    self.step(.elapsed)
    self.execute()
    self.finishTurn()
  }

  /// Takes all that waits in the mailbox for the next turn; `false` if it is empty.
  ///
  /// The core is an argument because reading `self.core` would cost a retain and a release.
  mutating func take(by runner: TurnRunner, of core: RaftCore) -> Bool {
    let isHolding = self.engine.isEveryWindowFull()
    if core.source != nil { self.takeOfferedWrites(of: core, holding: isHolding) }
    let load = self.load(of: core, holding: isHolding)
    guard core.mailbox.take(into: &self.batch, under: load, by: runner) else { return false }
    self.now = core.clock.now()
    self.clockRead = self.now
    self.responseCount = 0
    return true
  }

  /// Handles the batch that was taken, then publishes the results.
  mutating func turn(of core: RaftCore) {
    self.work(of: core)
    self.finishTurn()
  }

  /// Publishes the metrics, sends the responses, and sets the next deadline.
  mutating func finishTurn() {
    self.followClocks()
    self.publish()
    self.sendResponses()
    if !self.reads.isEmpty { self.serveReads() }
    if self.failure == nil { self.setDeadline() }
  }

  /// Queues a task that starts after this turn, and ends at the latest with the core's task.
  mutating func spawn(_ task: @escaping @Sendable () async -> Void) {
    self.tasks.append(task)
  }

  /// Removes and returns the queued tasks; only the core's own task can start them.
  mutating func takeTasks() -> [@Sendable () async -> Void] {
    guard !self.tasks.isEmpty else { return [] }
    defer { self.tasks = [] }
    return self.tasks
  }

  /// Whether this turn took too long for a calling thread.
  mutating func isSlow() -> Bool {
    self.clockRead > self.now.advanced(byNanoseconds: Self.guestTimeMax)
  }

  /// The longest turn on a calling thread, in nanoseconds; after a longer one, the core's task runs
  /// the turns for a while.
  private static let guestTimeMax: Int64 = 1_000_000

  /// Whether the core's own task is needed, to start tasks or to stop the node.
  mutating func needsTask() -> Bool { !self.tasks.isEmpty || self.failure != nil }

  /// How many writers the next turn's batch has.
  mutating func takenWriterCount() -> Int { self.batch.writes.writers.count }

  mutating func closeLinks() {
    for link in self.links { link.close() }
  }

  /// The bytes of writes that are not yet both applied and durable, plus those of queued notices.
  mutating func pendingBytes(of core: RaftCore) -> Int {
    max(self.tail.unappliedBytes + core.worker.backlogBytes, self.unflushed.byteCount)
      + core.notices.byteCount
  }

  /// The current load, from which the mailbox decides whether to admit further writes.
  mutating func load(of core: RaftCore, holding isHolding: Bool) -> Mailbox.Load {
    Mailbox.Load(
      pendingBytes: self.pendingBytes(of: core) + self.batch.writes.memoryByteCount,
      holdsWrites: isHolding, isBlocked: !self.batch.writes.ends.isEmpty)
  }

  /// Handles the events of the batch, and then its writes.
  ///
  /// In that order, votes and heartbeats never wait for a long batch of writes.
  mutating func work(of core: RaftCore) {
    if core.instruments.hasChanged(since: self.planVersion) { self.planMeasuring() }
    if self.isMeasuring { self.noteTurn(events: self.batch.events.count) }
    if self.notesShortage(of: core) { self.execute() }
    if self.isHosted { self.notePresence() }
    // Reversed, so that each event is moved out from the end and not copied.
    self.batch.events.reverseByMoving()
    while let event = self.batch.events.popLast() {
      if let failure = self.failure {
        event.stop(failure)
        continue
      }
      self.handle(consume event)
      self.execute()
      self.storeCurrentRequest()
    }
    if !self.batch.writes.ends.isEmpty, self.failure == nil { self.proposeWrites(of: core) }
    self.settleSpace(of: core)
  }

  private mutating func sendResponses() {
    guard !self.deferredResponses.isEmpty else { return }
    for response in self.deferredResponses { response() }
    self.deferredResponses.removeAll()
  }

  /// Gives one input to the engine; `execute()` then carries out the resulting instructions.
  mutating func step(_ input: consuming Input) {
    guard !self.isObserved else {
      self.stepObserved(input)
      return
    }
    self.recorder?.begin(input, at: self.now)
    self.engine.stepUnchecked(input, at: self.now)
    self.recorder?.end(&self.engine)
  }

  /// Whether each step must also be measured, checked, or reported to an observer or host.
  private var isObserved: Bool {
    self.isMeasuring || self.observer != nil || self.core.configuration.invariantChecks.areOn
      || self.core.events.isWatched || self.isHosted
  }

  private mutating func stepObserved(_ input: Input) {
    if self.isMeasuring { self.measure(before: input) }
    self.observer?(input)
    self.recorder?.begin(input, at: self.now)
    let evidence =
      self.core.configuration.invariantChecks.areOn ? InvariantBaseline(self.engine) : nil
    if self.core.events.isWatched {
      self.takeWatched(input)
    } else {
      self.engine.stepUnchecked(input, at: self.now)
    }
    if self.isHosted { self.core.hosting?.record(input, &self.engine, at: self.now) }
    if self.isMeasuring { self.measure(after: input) }
    self.recorder?.end(&self.engine)
    guard let evidence else { return }
    do throws(InvariantViolation) {
      try self.engine.check(since: evidence)
    } catch {
      self.core.halt(error)
    }
  }

  /// Handles the store's report that a write is durable.
  mutating func flushed(_ io: IOID) {
    self.unflushed.flushed(through: io.sequence, at: self.now, self.monitor)
    if io.sequence > self.durableWrite {
      self.durableWrite = io.sequence
      self.durableVote = io.vote
    }
    self.step(.flushed(io))
  }

  /// Registers a request, and returns the ID under which the engine will respond to it.
  mutating func register(for request: consuming PendingRequest) -> RequestID {
    self.storeCurrentRequest()
    self.lastRequestID += 1
    self.currentRequest = consume request
    self.currentRequestID = self.lastRequestID
    return RequestID(self.lastRequestID)
  }

  /// Moves a request that has not yet had its response into `pendingRequests`.
  @inline(__always)
  private mutating func storeCurrentRequest() {
    guard self.currentRequestID != 0 else { return }
    self.moveCurrentRequest()
  }

  private mutating func moveCurrentRequest() {
    self.pendingRequests[self.currentRequestID] = self.currentRequest.take()
    self.currentRequestID = 0
  }

  /// Removes and returns the request with this request ID.
  mutating func takePendingRequest(_ requestID: RequestID) -> PendingRequest? {
    guard self.currentRequestID == requestID.number else {
      return self.pendingRequests.removeValue(forKey: requestID.number)
    }
    self.currentRequestID = 0
    return self.currentRequest.take()
  }

  /// Carries out the engine's instructions in order, until none is left or the node has failed.
  mutating func execute() {
    while !self.engine.instructions.isEmpty, self.failure == nil {
      var instructions: [Instruction] = []
      swap(&instructions, &self.instructions)
      self.engine.instructions.drain(into: &instructions)
      // Reversed, so that each instruction is moved out from the end and not copied.
      instructions.reverseByMoving()
      while self.failure == nil, !instructions.isEmpty {
        if self.isWatched { self.observe(instructions[instructions.count - 1]) }
        self.execute(instructions.removeLast())
      }
      if !instructions.isEmpty { instructions.removeAll(keepingCapacity: true) }
      swap(&instructions, &self.instructions)
    }
  }

  /// Removes the open batch, for the instruction that stores or rejects it.
  mutating func takeBatch() -> Mailbox.WriteBatch {
    var writes = Mailbox.WriteBatch()
    swap(&writes.writers, &self.spareWriters)
    swap(&writes, &self.batch.writes)
    return writes
  }

  /// Removes the writers whose entries are in the log but not yet with the machine.
  mutating func takeWriters() -> [Writer] {
    self.takeBarrier() + self.tail.takeWriters(from: 0)
  }

  /// Removes the writer of the proposed blank entry, for the instruction that stores or rejects it.
  mutating func takeBarrier() -> [Writer] {
    defer { self.barrier = [] }
    return self.barrier
  }

  /// The snapshot that this request offered.
  mutating func offer(_ requestID: RequestID) -> SnapshotRequest? {
    self.storeCurrentRequest()
    guard case .request(let offer as SnapshotOffer)? = self.pendingRequests[requestID.number] else {
      return nil
    }
    return offer.request
  }

  /// Removes all requests that wait for a response, oldest first.
  mutating func takePendingRequests() -> [PendingRequest] {
    self.storeCurrentRequest()
    defer { self.pendingRequests = [:] }
    return self.pendingRequests.sorted { $0.key < $1.key }.map(\.value)
      + self.reads.takeAll().map { .request($0) }
  }
}

/// Notifies the sender of a submitted command that it is committed.
struct CommitNotice: Sendable {
  let logID: LogID
  let notify: @Sendable (LogID) -> Void
}
