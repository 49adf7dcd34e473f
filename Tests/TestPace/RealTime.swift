internal import RaftConcurrency
public import Testing

/// Suites of servers and clients that depend on real time begin when the other tests no longer
/// delay the thread pool, or after some minutes; and few run at once.
///
/// Swift's own pool has a thread a core, and takes turns: while hundreds of tests want it, a
/// response that needs ten turns may take a minute. Such suites also crowd each other, most of all
/// those that start processes. Each has its own threads, so that tests which calculate or block leave that
/// pool to the servers of the other suites.
public struct RealTime: SuiteTrait, TestScoping {
  /// How long a turn takes at most where there is room.
  private static let turnMax: Duration = .milliseconds(20)
  private static let waitMax: Duration = .seconds(300).scaled
  /// On a slow machine, the other tests crowd the pool for longer than that after their start.
  private static let crowdEnd = ContinuousClock.now + .seconds(900).scaled
  private static let slots = Slots(4)

  /// Waits for a free slot and for a responsive thread pool, then runs the suite.
  public func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @concurrent @Sendable () async throws -> Void
  ) async throws {
    await Self.slots.take()
    defer { Self.slots.leave() }
    await Self.room(before: max(.now + Self.waitMax, Self.crowdEnd))
    let threads = try Threads()
    try await withTaskExecutorPreference(threads) { try await function() }
  }

  private final class Threads: TaskExecutor {
    private let pool: ThreadPool

    init() throws { self.pool = try ThreadPool(named: "real time", threadsMax: 2) }

    func enqueue(_ job: consuming ExecutorJob) {
      let job = UnownedJob(job)
      TestThread.detached {
        self.pool.submit { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
      }
    }
  }

  /// A number of suites that may run at once.
  private final class Slots: Sendable {
    private struct State {
      var free: Int
      var waiting: [CheckedContinuation<Void, Never>] = []
    }

    private let state: Guarded<State>

    init(_ count: Int) {
      self.state = Guarded(State(free: count))
    }

    func take() async {
      await withCheckedContinuation { continuation in
        let isFree = self.state.withLock { state in
          guard state.free == 0 else {
            state.free -= 1
            return true
          }
          state.waiting.append(continuation)
          return false
        }
        if isFree { continuation.resume() }
      }
    }

    func leave() {
      let next = self.state.withLock { state in
        guard state.waiting.isEmpty else { return Optional(state.waiting.removeFirst()) }
        state.free += 1
        return nil
      }
      next?.resume()
    }
  }

  /// Waits until several turns in a row were short.
  private static func room(before end: ContinuousClock.Instant) async {
    let clock = ContinuousClock()
    var shortTurns = 0
    while shortTurns < 3, clock.now < end {
      let start = clock.now
      await Task { await Task.yield() }.value
      shortTurns = clock.now - start < Self.turnMax ? shortTurns + 1 : 0
      try? await clock.sleep(for: .milliseconds(50))
    }
  }
}

extension Trait where Self == RealTime {
  /// The suite's servers and clients live by the clock.
  public static var realTime: Self { .init() }
}
