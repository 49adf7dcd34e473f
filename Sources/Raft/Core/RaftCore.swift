import RaftConcurrency
import RaftPlatform
import Synchronization

/// The part of a node that does not depend on the types of commands and responses.
///
/// One task owns the protocol's state, ``EngineDriver``; everything here is shared and safe to use
/// from any thread.
@usableFromInline
final class RaftCore: Sendable {
  let id: NodeID
  let configuration: Configuration
  let logStore: any LogStore
  let snapshotStore: any SnapshotStore
  /// The log store, if it measures its disk.
  let reserve: (any ReservingStore)?
  let disk: DiskLedger
  /// This node's part of the ledger.
  let diskClaim: DiskClaim
  let isMeasuringMachine = Atomic(false)
  /// The frozen state that is being sent to peers.
  let shared = Guarded(FrozenSnapshot.Shared())
  let storeHashes = StoreHashes()
  let transport: any Transport
  let clock: any NodeClock
  let seed: UInt64
  let wallClock: WallClock
  /// The newest version of the state machine that this node supports.
  let machineVersion: UInt16
  /// Whether writers encode their commands before they take the mailbox's lock.
  private let encodesAhead: Bool
  /// On a leader: the clock for new entries.
  let logClock = Guarded<LogClock?>(nil)
  /// The raw value of the duties that reported problems withhold.
  let withheld = Atomic<UInt8>(0)
  /// Whether this follower has no room for the leader's next entries.
  let isStuckForSpace = Atomic(false)
  /// When the node's contact with a leader ends or has ended, in nanoseconds of its clock.
  let leaderContactEnd = Atomic<Int64>(.max)
  /// Counts the application's reads, so that some of them yield.
  let readCount = Atomic<UInt>(0)
  /// While the newest snapshot is missing: how many builds had failed before.
  let failuresBeforeLostSnapshot = Guarded<Int?>(nil)
  /// How many snapshots could not be built, how many of them for lack of space, and the last error
  /// with the snapshot that was the newest then; a successful build forgets that one.
  let snapshotFailures = Guarded((count: 0, fullCount: 0, reason: "", snapshot: LogID??.none))
  let machine: any UntypedMachine
  let worker: MachineWorker
  let notices: CallbackQueue
  let extensions = Extensions()
  /// The group that the node's messages name.
  let group = Atomic<UInt64>(0)
  /// The node's part in a host; `nil` for a node on its own.
  var hosting: HostedNode? { self.worker.hosting }
  /// The description of each server in the newest call of `addVoter`.
  let joining = Guarded<[NodeID: Member]>([:])
  /// `nil` before the stores are read.
  let identity = Guarded<NodeIdentity?>(nil)
  let switches: Guarded<EngineSwitches>
  let mailbox: Mailbox
  /// Set before the node runs.
  @exclusivity(unchecked) nonisolated(unsafe) var source: (any WriteSource)?
  let board: MetricsBoard
  let events = EventHub()
  let instruments = Instruments()
  /// The flight recording; `nil` before the stores are read, or if nothing is recorded.
  let flight = Guarded<FlightMapping?>(nil)
  /// The snapshot that is arriving, if any.
  let reception: Guarded<SnapshotReception?> = Guarded(nil)
  let setup = Guarded(Setup())
  /// The next time at which an input `.elapsed` is due, in nanoseconds of the node's clock.
  let deadline = Atomic<Int64>(0)
  /// How often the ticker checks whether the deadline has moved, in nanoseconds.
  let tickInterval: Int64
  private let phase = Guarded(Phase.made)
  /// Fulfilled with the reason when the node stops accepting requests.
  private let ended = Promise<NodeFailure>()

  /// What the node is given after its creation.
  struct Setup {
    var problemObserver: (@Sendable ([ReplicaProblem]) -> Void)?
    /// The logger for messages to the operator; `nil` for standard error.
    var warnings: NodeLogger?
    /// `nil` for a node without a server; read once, when the core begins to run.
    var supervision: Supervision?
    /// Called with every input of the engine; read once, when the core begins to run.
    var observer: (@Sendable (Input) -> Void)?
    /// Timers of the executor on which the core runs; `nil` if it offers none.
    var timer: (any TimingExecutor)?
    /// `nil` unless the log is archived.
    var archive: ArchiveHold?
  }

  private enum Phase {
    case made
    case run
    /// The node was stopped before it ran.
    case stopped
  }

  @usableFromInline
  init(
    id: NodeID, configuration: Configuration, logStore: any LogStore,
    snapshotStore: any SnapshotStore, transport: any Transport, clock: any NodeClock,
    seed: UInt64, machine: any UntypedMachine, applying: EntryApplying, notices: CallbackQueue
  ) {
    self.id = id
    self.configuration = configuration
    self.logStore = logStore
    self.snapshotStore = snapshotStore
    self.reserve = logStore as? any ReservingStore
    self.disk = self.reserve?.disk ?? DiskLedger(reserveSize: 0)
    self.diskClaim = DiskClaim(on: self.disk)
    self.transport = transport
    self.clock = clock
    self.seed = seed
    self.tickInterval = max(configuration.heartbeatInterval.nanoseconds / 2, 1)
    self.wallClock = WallClock(of: clock)
    let isWitness = configuration.role == .witness
    self.machine = isWitness ? WitnessMachine(machine) : machine
    self.notices = notices
    notices.executor.withLock { $0 = clock.workExecutor }
    let version = min(machine.version, configuration.machineVersionMax ?? .max)
    self.machineVersion = UInt16(version)
    self.encodesAhead = machine.hasCostlyCoding
    self.switches = Guarded(configuration.engine.switches)
    self.worker = MachineWorker(
      machine: self.machine, applying: isWitness ? WitnessMachine.applying : applying,
      durability: self.machine.makeDurablePart(), logStore: logStore, snapshotStore: snapshotStore,
      clock: clock,
      instruments: self.instruments, digestInterval: configuration.digestInterval,
      versionMax: isWitness ? .max : version)
    self.mailbox = Mailbox(
      pendingBytesMax: configuration.pendingBytesMax,
      writeBytesMax: min(configuration.writeBytesMax, transport.commandBytesMax ?? .max))
    self.board = MetricsBoard(Metrics(unstarted: id, role: configuration.role))
  }

  /// The wall-clock time that the node's metrics show for this instant.
  func timestamp(of instant: Instant) -> Timestamp { self.wallClock.timestamp(of: instant) }

  /// Adds writes to the open batch, or returns why they are rejected.
  ///
  /// Unless they are rejected, the result is delivered to the token later.
  @usableFromInline
  func propose(
    count: Int, form: Writer.Form, token: ReplyToken, boundTo leadership: LeaderID? = nil,
    version: Int = 1, encode: (inout PayloadWriter, Int) -> Void
  ) -> WriteError? {
    guard self.encodesAhead else {
      return self.mailbox.propose(
        count: count, form: form, token: token, boundTo: leadership, version: version,
        opened: self.instruments.isTiming ? self.clock.now() : nil, encode: encode)
    }
    let encoded: Mailbox.WriteBatch
    do { encoded = try self.mailbox.encodeAhead(count, encode) } catch { return error }
    return self.mailbox.propose(
      count: count, form: form, token: token, boundTo: leadership, version: version,
      opened: self.instruments.isTiming ? self.clock.now() : nil
    ) { writer, number in
      let start = number == 0 ? 0 : Int(encoded.ends[number - 1])
      writer.write(encoded.payloads.buffer[start..<Int(encoded.ends[number])])
    }
  }

  /// Logs synchronously, since the process may exit before an event would be delivered.
  func log(_ level: NodeLogger.Level, _ message: String, _ fields: [String: Any]) {
    // Simulated nodes have no operator.
    let logger =
      self.setup.withLock { $0.warnings } ?? (self.clock is SystemClock ? .standardError() : nil)
    logger?.of(self.id).log(level, message, fields)
  }

  /// Counts and logs a failed snapshot; without a logger only encoding errors are printed, since a
  /// machine may throw to postpone a snapshot.
  func logSnapshotFailure(_ error: any Error, after snapshot: LogID?) {
    let reason = "\(error)"
    let isFull = (error as? StorageError)?.kind == .full
    self.snapshotFailures.withLock {
      $0 = ($0.count + 1, $0.fullCount + (isFull ? 1 : 0), reason, .some(snapshot))
    }
    if case EncodingError.invalidValue(_, let context) = error {
      let remedy: String =
        "correct the coding, and raise the version if that changes a class or an encode(to:)"
      self.log(.error, "snapshot failed", ["reason": context.debugDescription, "remedy": remedy])
    } else if self.setup.withLock({ $0.warnings != nil }) {
      self.log(.warning, "snapshot failed", ["reason": error])
    }
  }

  /// Sends the core an event; it is dropped if the node has stopped.
  func post(_ event: consuming Event) {
    _ = self.mailbox.post(event)
  }

  /// Sends the core a peer's response to an append, or the error.
  func receive(_ result: Result<AppendResponse, TransportError>, to sent: SentRequest) {
    switch result {
    case .success(let response):
      self.post(.appendResponded(response, sent))
    case .failure(let error):
      self.post(.requestFailed(error, sent))
    }
  }

  /// The completion for a write, which reports to the core.
  func completion(of io: IOID) -> IOCompletion {
    IOCompletion(io: io) { io, error in
      if let error, error.kind == .missing, self.repairer != nil { return self.loseLog(error) }
      self.post(error.map { .stop(.storage($0)) } ?? .input(.flushed(io)))
    }
  }

  func setDeadline(_ instant: Instant) {
    self.deadline.store(instant.nanoseconds, ordering: .relaxed)
  }

  // MARK: Running

  /// Runs the node until it stops, and returns the reason; the core runs on this executor if there
  /// is one.
  func run(on executor: (any TaskExecutor)? = nil) async -> NodeFailure {
    guard let tasks = await self.launch(on: executor) else { return await self.ended.wait() }
    return await self.join(tasks)
  }

  /// Reads the stores and starts the node's tasks; `nil` if the node was stopped before.
  func launch(on executor: (any TaskExecutor)?) async -> [Task<Void, Never>]? {
    let before = self.phase.withLock { phase in
      defer { if phase == .made { phase = .run } }
      return phase
    }
    guard before == .made else {
      precondition(
        before == .stopped, "node \(self.id) is running or has run before: create a new one")
      return nil
    }
    // The executor's timers follow the system clock, so any other clock uses its own `sleep`.
    if self.clock is SystemClock {
      self.setup.withLock { $0.timer = executor as? any TimingExecutor }
    }
    self.diskUser?.observeDisk(self.disk) { [weak self] in self?.note($0) == true }
    let start: (Recovery, MachineWorker.Position)
    do throws(NodeFailure) {
      start = try await self.completeUnsafeRecovery(self.recover())
    } catch {
      return self.exitUnsupported(error)
    }
    let (recovery, position) = start
    let identity = NodeIdentity(of: self.id, recovery)
    let runner: TurnRunner
    do throws(StorageError) {
      let problems = try await self.logStore.storedProblems(of: recovery)
      var driver = try EngineDriver(self, recovery)
      try driver.restore(
        problems, wasMember: identity.wasMember, from: position.persisted ?? position.applied)
      driver.noteSkippedEntries()
      runner = TurnRunner(driver)
    } catch {
      return self.exitUnsupported(.storage(error))
    }
    self.identity.withLock { $0 = identity }
    self.repairer?.nodeStarts()
    // A node without an executor stays in the global pool, among its writers. A task without a
    // preference is cheaper than one whose preference is `nil`.
    if executor == nil { self.notices.executor.withLock { $0 = self.clock.applicationExecutor } }
    let work: @Sendable () async -> Void = {
      [snapshot = recovery.snapshot?.meta, loaded = recovery.engine.log.last] in
      await self.worker.run(from: position, after: snapshot) { self.post($0) }
      await self.worker.storeLastSnapshot(after: loaded, log: self.log)
    }
    let machine =
      self.worker.machineThreads(isInPool: executor == nil).map { thread in
        Task(executorPreference: thread) { await work() }
      } ?? Task { await work() }
    let driver =
      (executor ?? self.clock.applicationExecutor).map { executor in
        Task(executorPreference: executor) { await self.run(runner) }
      }
      ?? Task { await self.run(runner) }
    return [driver, machine]
  }

  /// Waits until the node stops, then for its tasks, and closes the log store.
  func join(_ tasks: [Task<Void, Never>]) async -> NodeFailure {
    let failure = await self.ended.wait()
    if await self.hasJoined(tasks) {
      self.flight.withLock { $0 }?.release()
    } else {
      for task in tasks { task.cancel() }
      self.worker.abandon()
    }
    await self.logStore.close()
    if let messenger = self.notices.close(), !(await self.hasJoined([messenger])) {
      messenger.cancel()
    }
    return failure
  }

  /// Ends a node whose stores or flight recording cannot be used.
  private func exitUnsupported(_ failure: NodeFailure) -> [Task<Void, Never>] {
    self.finish(failure)
    self.worker.abandon()
    self.worker.durability?.store.close()
    return []
  }

  /// Runs the core's own task, and those of the links to peers.
  private func run(_ runner: TurnRunner) async {
    await withDiscardingTaskGroup { group in
      if self.hosting == nil { group.addTask { await self.tick() } }
      let failure = await runner.run(in: &group)
      runner.withDriver { self.finish(failure, &$0) }
      group.cancelAll()
    }
  }

  /// Waits for the end of these tasks; `false` if a machine or a transport hangs beyond the time
  /// limit.
  private func hasJoined(_ tasks: [Task<Void, Never>]) async -> Bool {
    let joined = Promise<Bool>()
    Task(executorPreference: self.clock.taskExecutor) {
      for task in tasks { await task.value }
      joined.fulfill(true)
    }
    let limit: Instant = self.clock.now() + self.configuration.shutdownTimeout
    let deadline: Instant = max(limit, self.worker.lastSnapshotDeadline.withLock { $0 } ?? limit)
    let alarm = Task(executorPreference: self.clock.taskExecutor) {
      await self.clock.sleep(until: deadline)
      joined.fulfill(false)
    }
    defer { alarm.cancel() }
    return await joined.wait()
  }

  /// Stops the node, and waits until it takes no more requests; a node that never ran is closed.
  func stop() async {
    let before = self.phase.withLock { phase in
      defer { if phase == .made { phase = .stopped } }
      return phase
    }
    guard before == .made else {
      self.requestStop(.shutdown)
      _ = await self.ended.wait()
      return
    }
    self.notices.close()
    await self.logStore.close()
    self.finish(.shutdown)
    self.worker.abandon()
  }

  /// Fails all pending requests, except writers that were passed to the machine, which fails them.
  private func finish(_ failure: NodeFailure, _ driver: inout EngineDriver) {
    driver.space.claim.close()
    self.machine.reject(driver.takeWriters(), .outcomeUnknown)
    self.machine.reject(driver.takeBatch().writers, .stopped(failure))
    for request in driver.takePendingRequests() { request.stop(failure) }
    self.finish(failure)
  }

  /// Closes the mailbox and responds to the requests in it, then publishes the end of the node.
  private func finish(_ failure: NodeFailure) {
    let rest = self.mailbox.close(failure)
    self.machine.reject(rest.writes.writers, .stopped(failure))
    for event in rest.events { event.stop(failure) }
    self.worker.close()
    var metrics = self.board.latest
    metrics.failure = failure
    metrics.state = .shutdown
    metrics.leader = nil
    metrics.hasQuorumContact = false
    metrics.transferTarget = nil
    metrics.replication = []
    metrics.divergences = []
    metrics.clockSkews = []
    self.logClock.withLock { $0 = nil }
    self.board.publish(metrics)
    self.worker.repairer.withLock { $0.take() }?.close(failure)
    self.instruments.end()
    self.events.end(metrics, failure, at: self.timestamp(of: self.clock.now()))
    self.ended.fulfill(failure)
    self.hosting?.nodeStopped()
  }
}
