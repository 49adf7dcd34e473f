import Raft
import RaftConcurrency
import Synchronization

/// The writes that wait at this server, from the call until this server has applied them.
///
/// A write is in at most one batch that can still enter the log. It is queued again only if the leader
/// rejected that batch for good, or if this server has applied an entry of a later leadership without
/// having applied the write. So it is applied at most once, and a queued write has had no effect.
final class Outbox: Sendable {
  enum Outcome: Sendable {
    case applied(any Sendable)
    /// The response is that of a known key, or that which the leader has logged.
    case encoded([UInt8])
    case failed(ClusterError)
    /// The outcomes of a call with several commands.
    case several([Outcome])
  }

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
    var allowsState = false
    /// Whether all writes need that, since any command may have actions.
    var requiresState = false
    var closed: String?
    /// Why the replica takes no writes for now.
    var suspended: String?

    var bytesInFlight: Int { self.inFlight.reduce(0) { $0 + $1.bytes } }

    /// When the next batch may leave: at once if it is large, measured by the batches in flight.
    var due: Instant? {
      guard !self.writes.queue.isEmpty, !self.isBackingOff,
        self.inFlight.count < Outbox.inFlightMax,
        self.bytesInFlight < self.path.byteLimit
      else { return nil }
      guard self.writes.queue.count <= 4 * self.inFlight.count, let oldest = self.inFlight.first,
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
  private static let grace: Duration = .seconds(1)
  private static let writesMax = 1 << 16
  private static let inFlightMax = 32
  private static let atOnce = Instant(nanoseconds: .min)
  private static let batchBytesMax = 1 << 18

  let origin: UInt64
  /// Called, outside of the lock, whenever ``nextBatch()`` may have one.
  private let wake: @Sendable () -> Void
  private let host: NodeHost?
  private let clock: any NodeClock
  private let testClock: (any ExecutingClock)?
  private let bytesMax: Int
  private let serials = Atomic<UInt64>(0)
  private let state = Guarded(State())

  init(
    origin: UInt64, clock: any NodeClock, bytesMax: Int, host: NodeHost? = nil,
    wake: @escaping @Sendable () -> Void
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

  /// The serial of the first command of a new call.
  func nextSerial() -> UInt64 {
    self.serials.wrappingAdd(UInt64(EncodedCall.commandsMax), ordering: .relaxed).newValue
  }

  /// Queues the entries of one call, and waits for the outcome.
  func submit(_ call: EncodedCall, within limit: Duration) async -> Outcome {
    guard let testClock else { return await self.queue(call, limit) }
    return await testClock.attend { await self.queue(call, limit) }
  }

  @inline(__always)
  private func queue(_ call: EncodedCall, _ limit: Duration) async -> Outcome {
    let (serial, deadline) = (call.serial, self.clock.now() + limit)
    return await withTaskCancellationHandler {
      await withUnsafeContinuation { writer in
        do throws(ClusterError) {
          try self.add(WaitingWrite(call: call, deadline: deadline, writer: writer))
        } catch {
          writer.resume(returning: .failed(error))
        }
      }
    } onCancel: {
      // The runtime holds the task's lock here, which resuming the writer under ours also takes.
      Task(executorPreference: self.clock.taskExecutor) {
        self.state.withLock { $0.writes.limit(serial, to: self.clock.now() + Self.grace) }
      }
    }
  }

  private func add(_ write: WaitingWrite) throws(ClusterError) {
    let (isFirst, wasTicking) = try self.state.withLock { state throws(ClusterError) in
      if let reason = state.closed ?? state.suspended { throw ClusterError(.unavailable, reason) }
      guard !Task.isCancelled else { throw ClusterError(.unavailable, "the task was cancelled") }
      let bytesMax = min(self.bytesMax, state.writes.budget?.share ?? .max)
      guard state.writes.count < Self.writesMax,
        write.call.byteCount <= bytesMax - state.writes.byteCount
      else { throw ClusterError(WriteError.overloaded) }
      let neededSender = state.needsSender
      state.writes.add(write)
      return (!neededSender && state.needsSender, exchange(&state.isTicking, with: true))
    }
    if isFirst { self.wake() }
    if !wasTicking { self.startTicking() }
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
      state.writes.expire(
        at: self.clock.now(), "timeout: \(reason ?? "this server did not see the write commit")")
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
      for serial in state.writes.serials(where: { _ in true }) {
        state.writes.giveUp(serial, reason)
      }
    }
  }

  private func update<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
    let (value, hasQueued) = self.state.withLock { state in
      let value = body(&state)
      state.writes.tidy()
      return (value, state.needsSender)
    }
    if hasQueued { self.wake() }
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

  /// Takes queued writes, if they can be sent now.
  func nextBatch() -> (batch: ForwardedBatch, serials: [UInt64])? {
    let now = self.clock.now()
    return self.state.withLock { state in
      guard let leadership = state.leadership, leadership >= state.reached, let due = state.due,
        due <= now
      else { return nil }
      let number = state.lastBatch + 1
      var batch = ForwardedBatch(
        leadership: leadership, origin: self.origin, number: number,
        oldest: state.inFlight.first?.number ?? number)
      var (serials, unsupported, bytes): ([UInt64], [UInt64], Int) = ([], [], 0)
      let (allowsState, requiresState) = (state.allowsState, state.requiresState)
      let bytesMax = min(Self.batchBytesMax, state.path.byteLimit)
      state.writes.dequeue { serial, write in
        guard allowsState || !write.call.needsState && !requiresState else {
          unsupported.append(serial)
          return true
        }
        bytes += write.needsOwnBatch ? Self.batchBytesMax : write.call.byteCount
        guard serials.isEmpty || bytes <= bytesMax else { return false }
        write.batch = (number, leadership)
        serials.append(serial)
        batch.envelopes += write.rest
        batch.version = max(batch.version, write.call.version)
        return true
      }
      for serial in unsupported { state.writes.fail(serial, with: .durableMachine) }
      guard !serials.isEmpty else { return nil }
      state.lastBatch = number
      state.inFlight.append(
        InFlightBatch(
          number: number, sentAt: now, bytes: batch.envelopes.reduce(0) { $0 + $1.count },
          bytesAhead: state.bytesInFlight))
      return (batch, serials)
    }
  }

  /// Wakes another sender if writes are left that can be sent, or that need an alarm.
  func wakeIfNeeded() { self.update { _ in } }

  /// When writes that wait for a fuller batch are due; pass it to ``waitForFlushTimer(at:)``.
  func takeFlushDeadline() -> Instant? {
    self.state.withLock { state in
      guard !state.hasFlushTimer, let leadership = state.leadership, leadership >= state.reached,
        let due = state.due, due != Self.atOnce
      else { return nil }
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
  func shouldResend(_ number: UInt64, _ serials: [UInt64], after waitReason: String) -> Bool {
    self.state.withLock { state in
      guard state.inFlight.contains(where: { $0.number == number }) else { return false }
      state.waitReason = waitReason
      state.path.lost()
      return serials.contains { state.writes.batch(of: $0) == number }
    }
  }

  /// Ends the sending of a batch; with a rejection, it never enters the log.
  func finishBatch(_ number: UInt64, _ serials: [UInt64], rejection: ClusterError?) {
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
      for serial in serials where state.writes.batch(of: serial) == number {
        if rejection.kind == .unavailable {
          state.isBackingOff = true
          state.writes.requeue(serial)
        } else if !rejection.isTransient, serials.count > 1 {
          state.writes.requeue(serial, alone: true)
        } else {
          state.writes.fail(serial, with: rejection)
        }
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
      let lost = state.writes.serials { write in
        write.batch?.leadership ?? leadership < leadership && !write.mayBeInSnapshot
      }
      for serial in lost { state.writes.requeue(serial) }
    }
  }

  /// Notes that a snapshot replaces entries up to one of this leadership.
  func skipEntries(through leadership: LeaderID) {
    self.update { state in
      let sent = state.writes.serials { $0.batch.map { $0.leadership <= leadership } ?? false }
      for serial in sent {
        state.writes.limit(serial, to: self.clock.now() + Self.grace, mayBeInSnapshot: true)
      }
    }
    self.advanceLeadership(leadership)
  }
}

extension ClusterError {
  static let durableMachine = ClusterError(
    .unsupported,
    "timers, locks and idempotency keys need a state machine in memory or a DurableStateMachine; if "
      + "this one implements recover() but stores nothing, set ServerOptions.isStateInMemory")
}
