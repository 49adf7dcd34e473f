import Raft
import RaftCollections
import RaftConcurrency
import RaftPlatform

/// The clock of one test cluster, and the thread that runs all its tasks.
///
/// The time moves by itself only if all of this holds, and then to the next deadline of a sleep:
///
/// - No task can run.
/// - Nothing holds the clock: neither a job of another thread, nor a state machine at work.
/// - The test waits for the cluster. A test that waits for anything else leaves the time as it is.
///
/// So work takes no virtual time, however slow it is.
final class VirtualClock: ExecutingClock, TestTime, TaskExecutor {
  /// For whom a task works; the library's own tasks have no owner.
  enum Owner { case test, application }

  private struct Sleeper {
    let continuation: UnsafeContinuation<Void, Never>
    let owner: Owner?
    let deadline: Instant
  }

  private struct State {
    var now: Int64 = 0
    var wallClockError = Duration.zero
    var jobs = Deque<UnownedJob>()
    var sleepers = TimerQueue<UInt64>()
    var sleeps: [UInt64: (key: TimerKey, sleeper: Sleeper)] = [:]
    var sleepCount: UInt64 = 0
    /// The thread that takes the next turn; `nil` while it starts.
    var thread: pthread_t?
    var holds = 0
    /// While a disk hangs: how many holds are taken to wait for it.
    var stuckHolds: Int?
    /// After how many real nanoseconds they are.
    var stuckAfter: Int64?
    /// How many sleeps and calls of the test wait for the time to move.
    var demand = 0
    /// How many writes and reads of the test and the application are under way.
    var calls = 0
    /// Who waits until nothing is left to do at the present time.
    var settling = Deque<UnsafeContinuation<Void, Never>>()
    /// The task of the test's body, while that runs.
    var body: UnsafeCurrentTask?
    /// Since when it waits for a signal.
    var wait: (start: Int64, real: ContinuousClock.Instant, nextCheck: Int64)?
    var givesUp: (@Sendable (Duration) -> Bool)?
    /// After the test: how many more sleeps end, so that a task that sleeps in a loop keeps no thread.
    var lastSleeps: Int?
    var hasEnded = false
    /// How many checks in a row have found that nothing can run; `nil` while something can.
    var idleChecks: Int?

    mutating func endSleep(_ number: UInt64) -> UnsafeContinuation<Void, Never>? {
      guard let (key, sleeper) = self.sleeps.removeValue(forKey: number) else { return nil }
      _ = self.sleepers.remove(key)
      if sleeper.owner == .test { self.demand -= 1 }
      return sleeper.continuation
    }

    mutating func nextTurn() -> Turn? {
      self.idleChecks = nil
      if let job = self.jobs.popFirst() { return .run(job) }
      guard self.holds <= self.stuckHolds ?? 0 else { return nil }
      if let wait, wait.nextCheck <= self.now {
        self.wait?.nextCheck = self.now + VirtualClock.checkInterval
        return .checkWait
      }
      let mayMove = self.lastSleeps != nil || self.demand > 0 && self.settling.isEmpty
      if let time = self.sleepers.nextTime, time <= self.now || mayMove, self.lastSleeps != 0 {
        self.now = max(self.now, time)
        self.lastSleeps? -= 1
        if let (_, number) = self.sleepers.next(), let continuation = self.endSleep(number) {
          return .resume(continuation)
        }
      }
      if let continuation = self.settling.popFirst() { return .resume(continuation) }
      (self.hasEnded, self.idleChecks) = (self.lastSleeps != nil, 0)
      return self.hasEnded ? .end : nil
    }
  }

  private enum Turn {
    case run(UnownedJob)
    case resume(UnsafeContinuation<Void, Never>)
    case checkWait
    case end
  }

  static let owner = TaskLocal<Owner?>(wrappedValue: nil)
  /// After how many real seconds without any work a test fails; `nil` for never.
  static let standstillSeconds = TaskLocal<Int?>(wrappedValue: 60)
  private static let checkInterval: Int64 = 600_000_000_000
  /// The beginning of the year 2030.
  private static let start: UInt64 = 1_893_456_000_000_000_000

  private let state = Monitor(State())
  private let ended = Promise<Void>()

  /// Starts the thread, which runs until ``end()``.
  init() throws { try self.startThread() }

  private func startThread() throws {
    try SystemThread.start(named: "raft-test") { TestThread.run(for: self) { self.serve() } }
      .detach()
  }

  private func serve() {
    self.state.withLock { $0.thread = pthread_self() }
    while self.isOnThread {
      let limit = self.state.withLock { $0.stuckAfter }
      switch self.state.wait(atMost: limit, for: { $0.nextTurn() }) {
      case .run(let job): job.runSynchronously(on: self.asUnownedTaskExecutor())
      case .resume(let continuation): continuation.resume()
      case nil: self.state.withLock { state in state.stuckHolds? = state.holds }
      case .checkWait: self.checkWait()
      case .end: return self.ended.fulfill(())
      }
    }
    self.release()
  }

  private var isOnThread: Bool { self.state.withLock { $0.thread == pthread_self() } }

  /// Leaves the turns to a new thread; this one holds the time until its job ends.
  func willBlock() {
    guard self.isOnThread else { return }
    self.change { ($0.thread, $0.holds) = (nil, $0.holds + 1) }
    do { try self.startThread() } catch { fatalError("\(error)") }
  }

  /// Lets the remaining tasks finish their sleeps, and ends the thread.
  func end() async {
    self.change { $0.lastSleeps = 10_000 }
    await self.ended.wait()
  }

  @discardableResult
  private func change<Value>(_ body: (inout State) -> Value) -> Value {
    defer { self.state.wake() }
    return self.state.withLock(body)
  }

  // MARK: Tasks

  var executor: any TaskExecutor { self }

  func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    self.keepingAlive { self.schedule(job) }
  }

  private func schedule(_ job: UnownedJob) {
    let hasEnded = self.change { state in
      if !state.hasEnded { state.jobs.append(job) }
      return state.hasEnded
    }
    guard hasEnded else { return }
    Task.detached { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
  }

  /// Runs the test on the clock's thread, in the calling task.
  func run<Value: Sendable>(_ body: @Sendable () async -> Value) async -> Value {
    withUnsafeCurrentTask { task in self.change { $0.body = task } }
    defer { self.change { $0.body = nil } }
    return await withTaskExecutorPreference(self) { await Self.run(for: .test, body) }
  }

  /// Runs the body on the clock's thread, so that no task runs meanwhile.
  func onThread<Value: Sendable>(_ body: @Sendable () -> Value) async -> Value {
    await withTaskExecutorPreference(self) { await Self.run(for: .test) { body() } }
  }

  /// Leaves the caller's actor, and so runs on the preferred executor.
  @concurrent
  private static func run<Value: Sendable>(for owner: Owner?, _ body: @Sendable () async -> Value)
    async -> Value
  {
    await Self.owner.withValue(owner) { await body() }
  }

  /// The owner of the calling task; a detached task on another thread is the test's.
  private var caller: Owner? { Self.owner.get() ?? (TestThread.time === self ? nil : .test) }

  func attend<Value: Sendable>(_ call: @Sendable () async -> Value) async -> Value {
    guard let owner = self.caller else { return await call() }
    let demand = owner == .test ? 1 : 0
    // On this thread, the demand ends before the time can move again. Tasks that the call starts may
    // outlive it, so they are not the test's.
    return await withTaskExecutorPreference(self) {
      await Self.run(for: .application) {
        self.change { ($0.demand, $0.calls) = ($0.demand + demand, $0.calls + 1) }
        defer { self.change { ($0.demand, $0.calls) = ($0.demand - demand, $0.calls - 1) } }
        return await call()
      }
    }
  }

  func hold() { self.change { $0.holds += 1 } }

  func release() {
    self.change { state in
      state.holds -= 1
      state.stuckHolds = state.stuckHolds.map { [holds = state.holds] in min($0, holds) }
    }
  }

  /// Lets the time go on past work that takes more than this real time, or past none.
  func passStuckWork(after limit: Duration?) {
    self.change { state in
      state.stuckHolds = limit == nil ? nil : 0
      state.stuckAfter = limit.map { Int64($0 / .nanoseconds(1)) }
    }
  }

  /// Only the body's own task counts: a subscriber beside it would let the time run all along.
  func beginWait() -> Bool {
    withUnsafeCurrentTask { task in
      self.change { state in
        guard task != nil, task == state.body else { return false }
        state.demand += 1
        state.wait = (state.now, .now, state.now + Self.checkInterval)
        return true
      }
    }
  }

  func endWait() { self.change { ($0.demand, $0.wait) = ($0.demand - 1, nil) } }

  /// Sets the function that decides, by the time for which it has waited, whether to cancel the test.
  func watchWaits(_ givesUp: @escaping @Sendable (Duration) -> Bool) {
    self.change { $0.givesUp = givesUp }
  }

  /// The time may also run while the test waits for another thread, so some real time must pass too.
  private func checkWait() {
    let (wait, now, givesUp) = self.state.withLock { ($0.wait, $0.now, $0.givesUp) }
    guard let wait, ContinuousClock.now - wait.real > .seconds(5),
      givesUp?(.nanoseconds(now - wait.start)) == true
    else { return }
    self.cancelBody()
  }

  func cancelBody() { self.state.withLock { $0.body }?.cancel() }

  /// Waits until nothing has run for so many real seconds; `false` if the task is cancelled first.
  ///
  /// Each second is a task of the global pool, so a pool that keeps the test waiting delays this too.
  func waitForStandstill(seconds: Int) async -> Bool {
    while (try? await ContinuousClock().sleep(for: .seconds(1))) != nil {
      let count = self.state.withLock { state in
        state.idleChecks? += 1
        return state.idleChecks ?? 0
      }
      if count > seconds { return true }
    }
    return false
  }

  // MARK: Time

  func now() -> Instant { Instant(nanoseconds: self.state.withLock { $0.now }) }

  func timestamp() -> Timestamp {
    Timestamp(nanoseconds: Self.start + UInt64(self.now().nanoseconds))
      + self.state.withLock { $0.wallClockError }
  }

  func setWallClock(offBy error: Duration) { self.state.withLock { $0.wallClockError = error } }

  func pause(for duration: Duration) async { await self.sleep(for: duration) }

  func sleep(until deadline: Instant) async {
    let owner = self.caller
    let number = self.state.withLock { state in
      state.sleepCount += 1
      return state.sleepCount
    }
    await withTaskCancellationHandler {
      await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
        let isOver = self.change { state in
          guard !Task.isCancelled else { return true }
          let key = state.sleepers.add(number, at: deadline.nanoseconds)
          state.sleeps[number] = (
            key, Sleeper(continuation: continuation, owner: owner, deadline: deadline)
          )
          if owner == .test { state.demand += 1 }
          return false
        }
        if isOver { continuation.resume() }
      }
    } onCancel: {
      self.change { $0.endSleep(number) }?.resume()
    }
  }

  /// Waits until nothing is left to do at the present time.
  func settle() async {
    await withUnsafeContinuation { continuation in self.change { $0.settling.append(continuation) }
    }
  }

  /// Sets the time forward to the limit, or to the first deadline of the test or the application.
  ///
  /// The sleeps that are due end when no task can run any more.
  ///
  /// - Returns: `false`, without a change, while a write or read is under way, whose retries need time.
  func jump(toward limit: Instant) -> Bool {
    self.change { state in
      guard state.calls == 0 else { return false }
      let stops = state.sleeps.values.lazy.filter { $0.sleeper.owner != nil }.map(
        \.sleeper.deadline.nanoseconds)
      state.now = max(state.now, min(limit.nanoseconds, stops.min() ?? .max))
      return true
    }
  }
}
