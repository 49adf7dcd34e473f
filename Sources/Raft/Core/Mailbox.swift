import RaftConcurrency
import Synchronization

/// What waits for the core: events, and the open batch of writes.
///
/// Both are under one lock. Writers encode directly into the open batch. The core takes all events
/// and the whole batch at once, so a busy node handles many writes in a turn.
final class Mailbox: Sendable {
  /// The events and writes of one turn.
  struct Batch: Sendable {
    var writes = WriteBatch()
    var events: [Event] = []

    var isEmpty: Bool { self.writes.ends.isEmpty && self.events.isEmpty }
  }

  /// What limits the writes that the core takes; it states this anew whenever it stops working.
  struct Load {
    /// Bytes of writes that the core took and still keeps.
    var pendingBytes = 0
    /// Whether writes wait, without waking the core, because flow control blocks all voters.
    var holdsWrites = false
    /// Whether the core still has a batch of writes that it cannot propose yet.
    var isBlocked = false
  }

  private struct State {
    var batch = Batch()
    var load = Load()
    /// The core's task, while it waits.
    var waiter: UnsafeContinuation<Void, Never>?
    /// Runs a turn on a calling thread, a *guest*, while the core's task waits.
    var runner: TurnRunner?
    /// Whether a guest is running a turn.
    var hasGuest = false
    /// For how many more wakeups guests are not admitted, after a slow turn.
    var taskOnlyTurns = 0
    /// After this many turns on the threads of single writers, the core's task runs one.
    ///
    /// Only a turn on the task reveals whether there are concurrent writers, whose commands could
    /// be batched.
    static let loneWritersMax = 64
    /// How many more writers may run the turn themselves, because the last batch had only one.
    var loneWriters = 0
    /// Copied from the terms of the committed membership.
    var machineVersion = 1
    /// Whether the ``WriteSource`` has writes, and whether they fill a batch.
    var offer = (exists: false, isFull: false)
    /// Whether the core takes messages; it does not while it recovers.
    var isServing = false
    /// Why the mailbox is closed; set once.
    var closed: NodeFailure?
    /// The memory that the node shares with the others of its host.
    var budget: Budget?
    /// Whether the host's event loop runs turns as a guest, which costs less than resuming a task.
    var hasLoop = false

    /// Whether there is something that the core would take now.
    var hasPendingWork: Bool {
      !self.batch.events.isEmpty || (!self.batch.writes.ends.isEmpty && !self.areWritesHeld)
        || self.isOfferDue
    }

    var isOfferDue: Bool {
      self.offer.exists && !self.load.isBlocked && (self.offer.isFull || !self.load.holdsWrites)
    }

    /// Whether writes are held back; a large batch is not, so that it reaches the disk early.
    var areWritesHeld: Bool {
      self.load.isBlocked
        || self.load.holdsWrites && self.batch.writes.payloads.buffer.count < Self.heldBytesMax
    }
    private static let heldBytesMax = 1 << 18

    /// Notes the writer of the last entries of the open batch.
    @inline(__always)
    mutating func noteWriter(
      of count: Int, _ form: Writer.Form, _ token: ReplyToken, _ leadership: LeaderID?,
      _ version: Int, _ opened: () -> Instant?
    ) {
      let (last, index) = (self.batch.writes.ends.count - 1, self.batch.writes.writers.count)
      if last + 1 == count { self.batch.writes.opened = opened() }
      self.batch.writes.writers.append(
        Writer(first: last - count + 1, last: last, form: form, token: token))
      if let leadership { self.batch.writes.bounds.append((index, leadership)) }
      if version > self.machineVersion { self.batch.writes.needs.append((index, version)) }
    }

    /// Chooses the thread that runs the next turn; none is needed if the core is already working.
    mutating func wake() -> Wake {
      guard self.waiter != nil, !self.hasGuest, self.hasPendingWork else { return .nobody }
      if TurnChain.isOpen, let runner = self.admitGuest() {
        TurnChain.add(runner)
        return .nobody
      }
      if self.hasLoop, let runner = self.admitGuest() { return .loop(runner) }
      return self.waiter.take().map(Wake.task) ?? .nobody
    }

    /// The same for a writer that waits for its response: its own thread may run the turn.
    mutating func wakeForWriter() -> Wake {
      if self.loneWriters > 0, self.waiter != nil, !self.hasGuest, self.hasPendingWork {
        self.loneWriters -= 1
        if let runner = self.admitGuest() { return .here(runner) }
      }
      return self.wake()
    }

    /// Lets writers run turns themselves if the core's task has just taken a batch of only one.
    mutating func recordBatchSize(of writers: Int) {
      guard writers > 0, !self.hasGuest else { return }
      self.loneWriters = writers == 1 ? Self.loneWritersMax : 0
    }

    private mutating func admitGuest() -> TurnRunner? {
      guard self.taskOnlyTurns == 0 else {
        self.taskOnlyTurns -= 1
        return nil
      }
      self.hasGuest = self.runner != nil
      return self.runner
    }
  }

  /// What to wake after the lock is released.
  private enum Wake {
    case nobody
    case task(UnsafeContinuation<Void, Never>)
    /// The calling thread runs the turn itself.
    case here(TurnRunner)
    case loop(TurnRunner)

    func perform() {
      switch self {
      case .nobody: break
      case .task(let waiter): waiter.resume()
      case .here(let runner): runner.runTurnsOnCaller()
      case .loop(let runner): runner.submitTurnToHost()
      }
    }
  }

  private let state = Guarded(State())
  let pendingBytesMax: Int
  let writeBytesMax: Int
  /// Copied from the terms of the committed membership, for writers that take no lock.
  private let hasEnvelopes = Atomic(false)

  var allowsEnvelopes: Bool { self.hasEnvelopes.load(ordering: .acquiring) }

  init(pendingBytesMax: Int, writeBytesMax: Int) {
    self.pendingBytesMax = pendingBytesMax
    self.writeBytesMax = writeBytesMax
  }

  /// Adds an event; returns the reason if the node has stopped.
  func post(_ event: consuming Event) -> NodeFailure? {
    let wake = self.state.withLock(giving: event) { state, event -> Wake? in
      guard state.closed == nil else { return nil }
      state.batch.events.append(consume event)
      return state.wake()
    }
    guard let wake else { return self.closed }
    wake.perform()
    return nil
  }

  /// Adds a peer's message; returns the reason if it is rejected.
  ///
  /// Messages are rejected while the node recovers, which can take minutes. They would pile up, and
  /// the peers repeat them anyway.
  func receive(_ message: consuming Event) -> RequestError? {
    let wake = self.state.withLock(giving: message) { state, message -> Wake? in
      guard state.closed == nil, state.isServing else { return nil }
      state.batch.events.append(consume message)
      return state.wake()
    }
    guard let wake else { return self.closed.map(RequestError.stopped) ?? .busy }
    wake.perform()
    return nil
  }

  private var closed: NodeFailure? { self.state.withLock { $0.closed } }

  /// Adds the commands of one writer to the open batch; returns the reason if they are rejected.
  ///
  /// - Parameters:
  ///   - count: The number of commands.
  ///   - form: Which response the writer expects.
  ///   - token: Where the response goes.
  ///   - leadership: The only leadership under which the commands may be written; `nil` for any.
  ///   - version: The version of the state machine that the commands need.
  ///   - opened: The current time, evaluated if this opens a batch; `nil` if times are not
  ///     measured.
  ///   - encode: Encodes the command with this number.
  func propose(
    count: Int, form: Writer.Form, token: ReplyToken, boundTo leadership: LeaderID? = nil,
    version: Int = 1,
    opened: @autoclosure () -> Instant? = nil,
    encode: (inout PayloadWriter, Int) -> Void
  ) -> WriteError? {
    self.add { state throws(WriteError) in
      try self.encode(
        count, into: &state.batch.writes, room: try self.room(&state), encode)
      state.noteWriter(of: count, form, token, leadership, version, opened)
      return form.isAwaited ? state.wakeForWriter() : state.wake()
    }
  }

  /// Adds encoded envelopes to the open batch; an empty one takes over their buffer.
  func propose(
    _ entries: PreparedEntries, form: Writer.Form, token: ReplyToken,
    opened: @autoclosure () -> Instant?
  ) -> WriteError? {
    let envelopes = entries.envelopes
    let total = envelopes.bytes.count + envelopes.count * EntryChunk.entryOverhead
    return self.add { state throws(WriteError) in
      guard try total <= self.room(&state) else { throw self.error(ofMemory: total) }
      for index in 0..<envelopes.count where envelopes.bytes.count > self.writeBytesMax {
        guard case let length = envelopes[index].count, length > self.writeBytesMax else {
          continue
        }
        throw .tooLarge(bytes: length, limit: self.writeBytesMax)
      }
      if case let start = UInt32(state.batch.writes.payloads.buffer.count),
        !state.batch.writes.ends.isEmpty
      {
        state.batch.writes.payloads.buffer += envelopes.bytes
        state.batch.writes.ends += envelopes.ends.lazy.map { start + $0 }
      } else {
        state.batch.writes.payloads.buffer = envelopes.bytes
        state.batch.writes.ends = envelopes.ends
      }
      if !entries.forwarders.isEmpty { state.batch.writes.forwarders += entries.forwarders }
      if entries.deadline < .distantFuture {
        state.batch.writes.deadlines.append((state.batch.writes.writers.count, entries.deadline))
      }
      state.noteWriter(
        of: envelopes.count, form, token, entries.leadership, entries.version, opened)
      return form.isAwaited ? state.wakeForWriter() : state.wake()
    }
  }

  /// Notes that the ``WriteSource`` has writes.
  func offer(isFull: Bool) {
    _ = self.add { state in
      state.offer = (state.closed == nil, state.offer.isFull || isFull)
      return state.wake()
    }
  }

  /// Whether the core shall take the writes of its ``WriteSource`` now.
  func takeOffer(holding isHolding: Bool) -> Bool {
    self.state.withLock { state in
      (state.load.holdsWrites, state.load.isBlocked) = (isHolding, false)
      guard state.isOfferDue else { return false }
      state.offer = (false, false)
      return true
    }
  }

  /// Encodes commands without the lock, within the limits that the open batch has now.
  func encodeAhead(_ count: Int, _ encode: (inout PayloadWriter, Int) -> Void) throws(WriteError)
    -> WriteBatch
  {
    var writes = WriteBatch()
    let room = try self.state.withLock { state throws(WriteError) in try self.room(&state) }
    try self.encode(count, into: &writes, room: room, encode)
    return writes
  }

  /// Limits the writes by the memory of a host, and lets its event loop run the turns.
  func share(_ host: NodeHost) {
    self.state.withLock { ($0.budget, $0.hasLoop) = (host.memory, host.hasLoop) }
  }

  /// Frees the memory of the open batch if it is empty.
  func shrink() { self.state.withLock { if $0.batch.isEmpty { $0.batch = Batch() } } }

  /// Notes the terms of a newly committed membership.
  func adopt(_ terms: Membership.Terms, isCommitted: Bool = true) {
    self.state.withLock { $0.machineVersion = terms.machineVersion }
    self.hasEnvelopes.store(terms.hasEnvelopes && isCommitted, ordering: .releasing)
  }

  /// Adds an event that becomes an entry; returns the reason if it is rejected.
  func propose(_ event: Event) -> WriteError? {
    self.add { state throws(WriteError) in
      _ = try self.room(&state)
      state.batch.events.append(event)
      return state.wake()
    }
  }

  /// Changes the state under the lock, then wakes what the body returns; returns the body's error.
  private func add(_ body: (inout State) throws(WriteError) -> Wake) -> WriteError? {
    do throws(WriteError) {
      try self.state.withLock(body).perform()
      return nil
    } catch {
      return error
    }
  }

  /// How many more bytes of writes are accepted.
  @inline(__always)
  private func room(_ state: inout State) throws(WriteError) -> Int {
    if let closed = state.closed { throw .stopped(closed) }
    let limit = min(self.pendingBytesMax, state.budget?.share ?? .max)
    let room =
      min(limit - state.load.pendingBytes, Int(UInt32.max)) - state.batch.writes.memoryByteCount
    guard room > 0 else { throw .overloaded }
    return room
  }

  /// Swaps all that waits with `batch`, which must have no events; `false` if nothing waits.
  ///
  /// While the core is blocked, or holds writes, it gets events only.
  ///
  /// - Parameter runner: Runs turns on calling threads while the core's task waits; `nil` if that is
  ///   not possible.
  func take(into batch: inout Batch, under load: Load = Load(), by runner: TurnRunner? = nil)
    -> Bool
  {
    self.state.withLock { state in
      (state.isServing, state.load) = (true, load)
      if state.runner == nil { state.runner = runner }
      guard state.hasPendingWork else { return false }
      guard !state.areWritesHeld else {
        swap(&state.batch.events, &batch.events)
        return true
      }
      swap(&state.batch, &batch)
      state.load.pendingBytes += batch.writes.memoryByteCount
      state.recordBatchSize(of: batch.writes.writers.count)
      return true
    }
  }

  /// Waits for work.
  func wait() async {
    await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
      let hasWork = self.state.withLock { state in
        guard !state.hasPendingWork else { return true }
        state.waiter = continuation
        return false
      }
      if hasWork { continuation.resume() }
    }
  }

  /// Ends a guest's turn, and arranges the next one if the core's task is needed or there is more to do.
  ///
  /// - Parameters:
  ///   - load: The load after the turn. It may have lifted a limit, and then no further event comes.
  ///   - isSlow: Whether the core's task shall run the next 100 turns itself.
  func leave(under load: Load, isTaskNeeded: Bool, isSlow: Bool) {
    self.state.withLock { state -> Wake in
      (state.hasGuest, state.load) = (false, load)
      if isSlow { state.taskOnlyTurns = Self.taskOnlyTurnsAfterSlowTurn }
      if state.hasLoop, !isTaskNeeded { return state.wake() }
      guard isTaskNeeded || state.hasPendingWork else { return .nobody }
      return state.waiter.take().map(Wake.task) ?? .nobody
    }.perform()
  }

  private static let taskOnlyTurnsAfterSlowTurn = 100

  /// Closes the mailbox, and returns what it contained.
  func close(_ failure: NodeFailure) -> Batch {
    self.state.withLock { state in
      state.closed = failure
      state.runner = nil
      defer { state.batch = Batch() }
      return state.batch
    }
  }
}
