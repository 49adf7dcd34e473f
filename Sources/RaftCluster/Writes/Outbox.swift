import Raft
import RaftCollections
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
  }

  struct Write: Sendable {
    let bytes: [UInt8]
    let version: Int
    let needsState: Bool
    var deadline: Instant
    let writer: UnsafeContinuation<Outcome, Never>
    /// `nil` while it is queued.
    var batch: (number: UInt64, leadership: LeaderID)?
    /// Whether it may be among entries that this server got only as a snapshot.
    var mayBeInSnapshot = false
    /// Whether it needs a batch of its own, since it may be the reason why one was rejected.
    var needsOwnBatch = false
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
    var writes = SortedMap<UInt64, Write>()
    var queue = SortedMap<UInt64, Void>()
    var bytes = 0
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
    /// No deadline is before this.
    var earliest = Instant(nanoseconds: .max)
    var allowsState = false
    /// Whether all writes need that, since any command may have actions.
    var requiresState = false
    var closed: String?
    /// The memory of the host, in which ``bytes`` count.
    var budget: Budget?

    var bytesInFlight: Int { self.inFlight.reduce(0) { $0 + $1.bytes } }

    /// When the next batch may leave: at once if it is large, measured by the batches in flight.
    var due: Instant? {
      guard !self.queue.isEmpty, !self.isBackingOff, self.inFlight.count < Outbox.inFlightMax,
        self.bytesInFlight < self.path.byteLimit
      else { return nil }
      guard self.queue.count <= 4 * self.inFlight.count, let oldest = self.inFlight.first,
        let newest = self.inFlight.last
      else { return Outbox.atOnce }
      return PeerFlowControl.nextRequest(after: newest.sentAt, oldest: oldest.sentAt)
    }

    /// Whether the sender has a batch to take, or an alarm to set.
    var needsSender: Bool { self.due.map { $0 == Outbox.atOnce || !self.hasFlushTimer } ?? false }

    mutating func end(_ serial: UInt64, with outcome: Outcome) {
      guard let write = self.writes.removeValue(forKey: serial) else { return }
      if write.batch == nil { self.queue[serial] = nil }
      self.bytes -= write.bytes.count
      self.budget?.add(-write.bytes.count)
      write.writer.resume(returning: outcome)
    }

    mutating func giveUp(_ serial: UInt64, _ reason: String) {
      let isSent = self.writes[serial]?.batch != nil
      self.end(serial, with: .failed(ClusterError(isSent ? .outcomeUnknown : .unavailable, reason)))
    }

    mutating func requeue(_ serial: UInt64) {
      self.writes[serial]?.batch = nil
      self.writes[serial]?.mayBeInSnapshot = false
      self.queue[serial] = ()
    }

    mutating func limit(_ serial: UInt64, to deadline: Instant) {
      guard let former = self.writes[serial]?.deadline else { return }
      self.writes[serial]?.deadline = min(former, deadline)
      self.earliest = min(self.earliest, deadline)
    }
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
    self.state.withLock { $0.budget = host?.memory }
  }

  var isEmpty: Bool { self.state.withLock { $0.writes.isEmpty } }

  /// Whether the machine's state is in memory, so that keys and locks are restored together with it.
  var allowsState: Bool { self.state.withLock { $0.allowsState } }

  func allowState() { self.state.withLock { $0.allowsState = true } }

  func requireState() { self.state.withLock { $0.requiresState = true } }

  // MARK: Writers

  func nextSerial() -> UInt64 { self.serials.add(1, ordering: .relaxed).newValue }

  /// Queues the bytes of an envelope and its command, and waits for the outcome.
  func submit(_ envelope: WriteEnvelope, _ bytes: [UInt8], version: Int, within limit: Duration)
    async
    -> Outcome
  {
    guard let testClock else { return await self.queue(envelope, bytes, version, limit) }
    return await testClock.attend { await self.queue(envelope, bytes, version, limit) }
  }

  private func queue(_ envelope: WriteEnvelope, _ bytes: [UInt8], _ version: Int, _ limit: Duration)
    async -> Outcome
  {
    let (now, serial) = (self.clock.now(), envelope.serial)
    return await withTaskCancellationHandler {
      await withUnsafeContinuation { writer in
        let write = Write(
          bytes: bytes, version: version, needsState: envelope.flags != 0,
          deadline: now + limit, writer: writer)
        do throws(ClusterError) {
          try self.add(write, as: serial)
        } catch {
          writer.resume(returning: .failed(error))
        }
      }
    } onCancel: {
      // The runtime holds the task's lock here, which resuming the writer under ours also takes.
      Task(executorPreference: self.clock.taskExecutor) {
        self.state.withLock { $0.limit(serial, to: self.clock.now() + Self.grace) }
      }
    }
  }

  private func add(_ write: Write, as serial: UInt64) throws(ClusterError) {
    let (isFirst, wasTicking) = try self.state.withLock { state throws(ClusterError) in
      if let reason = state.closed { throw ClusterError(.unavailable, reason) }
      guard !Task.isCancelled else { throw ClusterError(.unavailable, "the task was cancelled") }
      let bytesMax = min(self.bytesMax, state.budget?.share ?? .max)
      guard state.writes.count < Self.writesMax, write.bytes.count <= bytesMax - state.bytes
      else { throw ClusterError(WriteError.overloaded) }
      state.writes[serial] = write
      let neededSender = state.needsSender
      state.queue[serial] = ()
      state.bytes += write.bytes.count
      state.budget?.add(write.bytes.count)
      state.earliest = min(state.earliest, write.deadline)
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
      if case let now = self.clock.now(), state.earliest <= now {
        let reason = state.leadership == nil ? "no leader is known" : state.waitReason
        state.earliest = Instant(nanoseconds: .max)
        for (serial, write) in state.writes {
          if write.deadline <= now {
            state.giveUp(serial, "timeout: \(reason ?? "this server did not see the write commit")")
          } else {
            state.earliest = min(state.earliest, write.deadline)
          }
        }
      }
      state.isTicking = !state.writes.isEmpty
      return state.isTicking
    }
  }

  /// Fails all future writes.
  func reject(_ reason: String) { self.state.withLock { $0.closed = $0.closed ?? reason } }

  /// Fails all present and future writes.
  func close(_ reason: String) {
    self.state.withLock { state in
      state.closed = state.closed ?? reason
      for (serial, _) in state.writes { state.giveUp(serial, reason) }
    }
  }

  private func update<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
    let (value, hasQueued) = self.state.withLock { (body(&$0), $0.needsSender) }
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
      var (serials, bytes): ([UInt64], Int) = ([], 0)
      while let serial = state.queue.first?.key, let write = state.writes[serial] {
        guard state.allowsState || !write.needsState && !state.requiresState else {
          state.end(serial, with: .failed(.durableMachine))
          continue
        }
        bytes += write.needsOwnBatch ? Self.batchBytesMax : write.bytes.count
        guard serials.isEmpty || bytes <= min(Self.batchBytesMax, state.path.byteLimit) else {
          break
        }
        state.queue[serial] = nil
        state.writes[serial]?.batch = (number, leadership)
        serials.append(serial)
        batch.envelopes.append(write.bytes)
        batch.version = max(batch.version, write.version)
      }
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
      return serials.contains { state.writes[$0]?.batch?.number == number }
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
      for serial in serials where state.writes[serial]?.batch?.number == number {
        if rejection.kind == .unavailable {
          state.isBackingOff = true
          state.requeue(serial)
        } else if !rejection.isTransient, serials.count > 1 {
          state.writes[serial]?.needsOwnBatch = true
          state.requeue(serial)
        } else {
          state.end(serial, with: .failed(rejection))
        }
      }
    }
  }

  // MARK: Applying

  func complete(_ serial: UInt64, with outcome: Outcome) {
    self.state.withLock { $0.end(serial, with: outcome) }
  }

  /// Notes that the log has no further entries of leaderships before this one.
  func advanceLeadership(_ leadership: LeaderID) {
    self.update { state in
      guard leadership > state.reached else { return }
      state.reached = leadership
      for (serial, write) in state.writes {
        guard let sent = write.batch?.leadership, sent < leadership else { continue }
        if !write.mayBeInSnapshot { state.requeue(serial) }
      }
    }
  }

  /// Notes that a snapshot replaces entries up to one of this leadership.
  func skipEntries(through leadership: LeaderID) {
    self.update { state in
      for (serial, write) in state.writes {
        guard let sent = write.batch?.leadership, sent <= leadership else { continue }
        state.writes[serial]?.mayBeInSnapshot = true
        state.limit(serial, to: self.clock.now() + Self.grace)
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
