import Raft
import RaftConcurrency
import Synchronization

/// The writes that wait at this server, from the call until this server has applied them.
///
/// A write is in at most one batch that can still enter the log. It is queued again only if the leader
/// rejected that batch for good, or if this server has applied an entry of a later leadership without
/// having applied the write. So it is applied at most once, and a queued write has had no effect.
///
/// A batch carries the earliest deadline of its writes, and enters the log at most ``grace`` after
/// that. A retry of a write that has timed out can therefore count on its idempotency key.
final class Outbox: Sendable {
  enum Outcome: Sendable {
    case applied(any Sendable)
    /// The response is that of a known key, or that which the leader has logged.
    case encoded([UInt8])
    indirect case failed(ClusterError)
    /// The outcomes of a call with several commands.
    case several([Outcome])
  }

  /// Is told that ``nextBatch(for:)`` may have a batch for this leadership, and whether it is full.
  typealias Wake = @Sendable (LeaderID, _ isFull: Bool) -> Void

  /// A batch without a reply.
  private struct InFlightBatch {
    let number: UInt64
    let sentAt: Instant
    let bytes: Int
    /// The bytes that were in flight before it.
    let bytesAhead: Int
  }

  private struct State {
    var writes = WaitingWrites()
    var overload = OverloadDetector()
    /// From when on a call is admitted in spite of an overload, if no other one waits.
    var nextProbe = Instant(nanoseconds: .min)
    /// The leadership to which batches go, and its batches that have no reply yet.
    var leadership: LeaderID?
    var inFlight: [InFlightBatch] = []
    var path = PeerFlowControl()
    /// Whether the sender waits for the time at which a small batch is due.
    var hasFlushTimer = false
    var lastBatch: UInt64 = 0
    /// All entries of leaderships before this one are applied.
    var reached = Vote.initial.leader
    /// Why the last attempt failed.
    var waitReason: String?
    var isBackingOff = false
    var isTicking = false
    /// The calls whose tasks were cancelled since the last tick.
    var cancelled: Set<UInt64> = []
    var allowsState = false
    /// Whether all writes need that, since any command may have actions.
    var requiresState = false
    var closed: String?
    /// Why the replica takes no writes for now.
    var suspended: String?

    var bytesInFlight: Int { self.inFlight.reduce(0) { $0 + $1.bytes } }

    /// When the next batch may leave: at once if it is large, measured by the batches in flight.
    var due: Instant? {
      guard self.writes.queuedCount > 0, !self.isBackingOff, let leadership,
        leadership >= self.reached, self.inFlight.count < Outbox.inFlightMax,
        self.bytesInFlight < self.path.byteLimit
      else { return nil }
      guard self.writes.queuedCount <= 4 * self.inFlight.count, let oldest = self.inFlight.first,
        let newest = self.inFlight.last
      else { return Outbox.atOnce }
      return PeerFlowControl.nextRequest(after: newest.sentAt, oldest: oldest.sentAt)
    }

    /// Whether the sender has a batch to take, or an alarm to set.
    var needsSender: Bool { self.due.map { $0 == Outbox.atOnce || !self.hasFlushTimer } ?? false }
  }

  /// The precision of deadlines, and the pause before a retry.
  static let tick: Duration = .milliseconds(20)
  /// How long a write still waits when its task is cancelled, or a snapshot may have hidden it.
  ///
  /// A batch also outlives its first deadline by this time, so that an impatient write seldom holds up the others.
  private static let grace: Duration = .seconds(1)
  private static let inFlightMax = 32
  private static let atOnce = Instant(nanoseconds: .min)

  let origin: UInt64
  /// Called outside of the lock.
  private let wake: Wake
  private let host: NodeHost?
  private let clock: any NodeClock
  private let testClock: (any ExecutingClock)?
  private let bytesMax: Int
  private let lastID = Atomic<UInt64>(0)
  private let state = Guarded(State())

  init(
    origin: UInt64, clock: any NodeClock, bytesMax: Int, host: NodeHost? = nil,
    wake: @escaping Wake
  ) {
    (self.origin, self.clock, self.bytesMax) = (origin, clock, bytesMax)
    (self.host, self.wake, self.testClock) = (host, wake, clock.executing)
    self.state.withLock { $0.writes.budget = host?.memory }
  }

  var isEmpty: Bool { self.state.withLock { $0.writes.count == 0 } }

  /// Whether the machine's state is in memory, so that keys and locks are restored together with it.
  var allowsState: Bool { self.state.withLock { $0.allowsState } }

  func allowState() { self.state.withLock { $0.allowsState = true } }

  func requireState() { self.state.withLock { $0.requiresState = true } }

  // MARK: Writers

  /// Queues the entries of one call, and waits for the outcome.
  func submit(_ call: EncodedCall, within limit: Duration) async -> Outcome {
    guard let testClock else { return await self.queue(call, limit) }
    return await testClock.attend { await self.queue(call, limit) }
  }

  /// Queues calls that succeed or fail each by itself, and waits for all their outcomes.
  func submit(_ calls: [EncodedCall], until deadline: Instant) async -> [Outcome] {
    guard !calls.isEmpty else { return [] }
    return await self.wait { id, now, writer in
      let group = CallGroup(count: calls.count, writer: writer)
      self.add(within: deadline - now, at: now) { add in
        for (position, call) in calls.enumerated() {
          let writer = WaitingWrite.Writer.member(of: group, at: position)
          add(WaitingWrite(call, id: id, deadline: deadline, writer: writer), call)
        }
      }
    }
  }

  @inline(__always)
  private func queue(_ call: EncodedCall, _ limit: Duration) async -> Outcome {
    await self.wait { id, now, writer in
      self.add(within: limit, at: now) { add in
        add(WaitingWrite(call, id: id, deadline: now + limit, writer: .task(writer)), call)
      }
    }
  }

  /// Suspends a writer; the body queues its calls under an ID, by which a cancellation finds them.
  @inline(__always)
  private func wait<Value: Sendable>(
    _ body: (_ id: UInt64, _ now: Instant, UnsafeContinuation<Value, Never>) -> Void
  ) async -> Value {
    let id: UInt64 = self.lastID.wrappingAdd(1, ordering: .relaxed).newValue
    let now: Instant = self.clock.now()
    return await withTaskCancellationHandler {
      await withUnsafeContinuation { body(id, now, $0) }
    } onCancel: {
      // The runtime holds the task's lock here, which resuming the writer under ours also takes.
      Task(executorPreference: self.clock.taskExecutor) {
        self.state.withLock { if $0.isTicking { $0.cancelled.insert(id) } }
      }
    }
  }

  /// Queues or rejects each call that the body passes to its argument, and then wakes the sender once.
  @inline(__always)
  private func add(
    within limit: Duration, at now: Instant,
    _ body: (_ add: (WaitingWrite, EncodedCall) -> Void) -> Void
  ) {
    let (leadership, isFull, startsTicking) = self.state.withLock { state in
      let neededSender = state.needsSender
      var isFull = false
      body { write, call in
        if let error = self.rejection(of: call, within: limit, at: now, in: &state) {
          write.writer?.resume(returning: .failed(error))
        } else if state.writes.add(write, call.entries) {
          isFull = true
        }
      }
      let wakes = (isFull || !neededSender) && state.needsSender
      let startsTicking = state.writes.count > 0 && !exchange(&state.isTicking, with: true)
      return (wakes ? state.leadership : nil, isFull, startsTicking)
    }
    if let leadership { self.wake(leadership, isFull) }
    if startsTicking { self.startTicking() }
  }

  @inline(__always)
  private func rejection(
    of call: EncodedCall, within limit: Duration, at now: Instant, in state: inout State
  ) -> ClusterError? {
    if let reason = state.closed ?? state.suspended { return ClusterError(.unavailable, reason) }
    guard !Task.isCancelled else { return ClusterError(.unavailable, "the task was cancelled") }
    let bytesMax = min(self.bytesMax, state.writes.budget?.share ?? .max)
    guard call.entries.bytes.count <= bytesMax - state.writes.byteCount else {
      return ClusterError(WriteError.overloaded)
    }
    // The handlers of effects are few, and a failed write would count as a failed attempt.
    let isAdmitted: Bool =
      call.isOfLibrary || state.overload.admits(within: limit, at: now) { state.writes.backlog() }
      || ApplicationService.isInHandler.get()
    guard !isAdmitted else { return nil }
    // The leader may have dropped the calls that nobody waits for, which only a further call can show.
    guard state.writes.count == 0, state.nextProbe <= now else { return .busy(with: "writes") }
    state.nextProbe = now + .seconds(3)
    return nil
  }

  private func startTicking() {
    guard let host else {
      Task(executorPreference: self.clock.taskExecutor) {
        repeat { await self.clock.sleep(for: Self.tick) } while self.expire()
      }
      return
    }
    host.run(after: Self.tick.nanoseconds) { if self.expire() { self.startTicking() } }
  }

  /// Ends a pause, and the writes that are overdue; returns whether any are left.
  private func expire() -> Bool {
    self.update { state in
      state.isBackingOff = false
      let reason = state.leadership == nil ? "no leader is known" : state.waitReason
      let now = self.clock.now()
      state.writes.expire(
        at: now, cancelled: exchange(&state.cancelled, with: []), by: now + Self.grace,
        "timeout: \(reason ?? "this server did not see the write commit")")
      state.isTicking = state.writes.count > 0
      return state.isTicking
    }
  }

  /// Fails all future writes.
  func reject(_ reason: String) { self.state.withLock { $0.closed = $0.closed ?? reason } }

  /// Fails all present and future writes.
  func close(_ reason: String) {
    self.reject(reason)
    self.suspend(reason)
  }

  /// Fails all present writes, and future ones until it is called with `nil`.
  func suspend(_ reason: String?) {
    self.update { state in
      state.suspended = reason
      guard let reason else { return }
      state.writes.fail { ClusterError(givingUp: reason, isSent: $1) }
    }
  }

  private func update<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
    let (value, leadership, isFull) = self.state.withLock { state in
      (body(&state), state.needsSender ? state.leadership : nil, state.writes.hasFullBatch)
    }
    if let leadership { self.wake(leadership, isFull) }
    return value
  }

  // MARK: Sending

  /// Sends further batches to this leadership.
  func setLeadership(_ leadership: LeaderID?) {
    self.update { state in
      guard state.leadership != leadership else { return }
      (state.leadership, state.inFlight, state.path) = (leadership, [], PeerFlowControl())
      (state.waitReason, state.isBackingOff) = (nil, false)
    }
  }

  /// Takes the first batch of the queue, if it can be sent now.
  ///
  /// - Parameter local: The leadership whose core asks. It has its own flow control, and replies only to
  ///   reject the batch.
  func nextBatch(for local: LeaderID? = nil) -> ForwardedBatch? {
    self.state.withLock { state in
      guard let leadership = state.leadership, local ?? leadership == leadership,
        let due = state.due, due == Self.atOnce || due <= self.clock.now()
      else { return nil }
      if !state.allowsState {
        state.writes.failQueued(state.requiresState ? { _ in true } : \.needsState, .durableMachine)
      }
      let number = state.lastBatch + 1
      guard
        let entries = state.writes.send(
          as: number, to: leadership, bytesMax: state.path.byteLimit)
      else { return nil }
      state.lastBatch = number
      var batch = ForwardedBatch(
        leadership: leadership, origin: self.origin, number: number,
        oldest: state.inFlight.first?.number ?? number, version: entries.version,
        envelopes: entries.envelopes)
      batch.deadline = entries.deadline + Self.grace
      guard local == nil else { return batch }
      state.inFlight.append(
        InFlightBatch(
          number: number, sentAt: self.clock.now(), bytes: batch.envelopes.bytes.count,
          bytesAhead: state.bytesInFlight))
      return batch
    }
  }

  /// The leadership for which writes need a sender.
  var dueLeadership: LeaderID? { self.state.withLock { $0.needsSender ? $0.leadership : nil } }

  /// Wakes another sender if writes are left that can be sent, or that need an alarm.
  func wakeIfNeeded() { self.update { _ in } }

  /// When writes that wait for a fuller batch are due; pass it to ``waitForFlushTimer(at:)``.
  func takeFlushDeadline() -> Instant? {
    self.state.withLock { state in
      guard !state.hasFlushTimer, let due = state.due, due != Self.atOnce else { return nil }
      state.hasFlushTimer = true
      return due
    }
  }

  /// Waits until this time, and then wakes the sender.
  func waitForFlushTimer(at due: Instant) async {
    await self.clock.sleep(until: due)
    self.update { $0.hasFlushTimer = false }
  }

  /// Notes why a batch has no reply, and returns whether it is worth sending again.
  func shouldResend(_ number: UInt64, after waitReason: String) -> Bool {
    self.state.withLock { state in
      guard state.inFlight.contains(where: { $0.number == number }) else { return false }
      state.waitReason = waitReason
      state.path.lost()
      return state.writes.isAwaited(number)
    }
  }

  /// Ends the sending of a batch; with a rejection, it never enters the log.
  ///
  /// - Parameter version: A single call that needs at most this version is sent again in any case.
  func finishBatch(_ number: UInt64, rejection: ClusterError?, retryingUpTo version: Int? = nil) {
    let now = self.clock.now()
    self.update { state in
      if let index = state.inFlight.firstIndex(where: { $0.number == number }),
        case let flight = state.inFlight.remove(at: index), rejection == nil
      {
        state.path.responded(to: flight.sentAt, at: now)
        state.path.delivered(
          flight.bytesAhead + flight.bytes, since: flight.sentAt, at: now, slack: 250_000_000)
      }
      state.waitReason = rejection?.message
      guard let rejection else { return }
      if state.writes.reject(number, with: rejection, retryingUpTo: version ?? 0) {
        state.isBackingOff = true
      }
    }
  }

  // MARK: Applying

  func complete(_ serial: UInt64, with outcome: Outcome) {
    var outcome = outcome
    // The writer is resumed outside of the lock, since it is likely to write again at once.
    let writer = self.state.withLock { $0.writes.complete(serial, with: &outcome) }
    writer?.resume(returning: outcome)
  }

  /// Notes that the log has no further entries of leaderships before this one.
  func advanceLeadership(_ leadership: LeaderID) {
    self.update { state in
      guard leadership > state.reached else { return }
      state.reached = leadership
      state.writes.requeueBatches(before: leadership)
    }
  }

  /// Notes that a snapshot replaces entries up to one of this leadership.
  func skipEntries(through leadership: LeaderID) {
    self.update { $0.writes.hideBatches(through: leadership, until: self.clock.now() + Self.grace) }
    self.advanceLeadership(leadership)
  }
}

extension ClusterError {
  static let durableMachine = ClusterError(
    .unsupported,
    "timers, locks and idempotency keys need a state machine in memory or a DurableStateMachine; if "
      + "this one implements recover() but stores nothing, set ServerOptions.isStateInMemory")
}
