import Testing

@testable import RaftConcurrency

@Suite("The library's executors and timers", .timeLimit(.minutes(30)))
struct TaskThreadsTests {
  @Test("Tasks that block all threads do not hold up a further one")
  func blocked() async {
    let (threads, isOpen) = (TaskThreads(named: "test", width: 2), Monitor(false))
    await withDiscardingTaskGroup { group in
      for _ in 0..<5 {
        group.addTask(executorPreference: threads) { _ = isOpen.wait { $0 ? true : nil } }
      }
      group.addTask(executorPreference: threads) {
        isOpen.withLock { $0 = true }
        isOpen.wake()
      }
    }
  }

  @Test("An executor outlives the handing over of a job whose task has its last reference")
  func lifetime() {
    final class Executor: TaskExecutor {
      let isReleased: Monitor<Bool>

      init(isReleased: Monitor<Bool>) { self.isReleased = isReleased }

      deinit { self.isReleased.withLock { $0 = true } }

      func enqueue(_ job: consuming ExecutorJob) { Issue.record("no task prefers this executor") }
    }
    let isReleased = Monitor(false)
    let reference: Unmanaged<Executor> = .passRetained(Executor(isReleased: isReleased))
    // As the runtime does, this makes the call without a reference of its own.
    reference._withUnsafeGuaranteedRef { executor in
      executor.keepingAlive {
        reference.release()
        #expect(isReleased.withLock { !$0 })
      }
    }
    #expect(isReleased.withLock { $0 })
  }

  @Test("A sleep lasts its time beside longer ones, which end when they are cancelled")
  func sleeps() async {
    await withDiscardingTaskGroup { group in
      for _ in 0..<100 { group.addTask { await SystemTimers.sleep(for: .seconds(Int64.max)) } }
      let start = ContinuousClock.now
      await SystemTimers.sleep(for: .milliseconds(5))
      #expect(ContinuousClock.now - start >= .milliseconds(5))
      group.cancelAll()
      group.addTask { await SystemTimers.sleep(for: .seconds(3600)) }
    }
  }

  @Test("A timed wait ends with the value, its limit or a cancellation, and leaves no timer")
  func timedWaits() async throws {
    let unkept = Promise<Int>()
    let start = ContinuousClock.now
    #expect(await unkept.value(within: .milliseconds(5)) == nil)
    #expect(ContinuousClock.now - start >= .milliseconds(5))
    #expect(await unkept.value(within: .zero) == nil)

    let cancelled = Task { await unkept.value(within: .seconds(3600)) }
    cancelled.cancel()
    #expect(await cancelled.value == nil)

    for number in 0..<2000 {
      let promise = Promise<Int>()
      Task { promise.fulfill(number) }
      #expect(await promise.value(within: .seconds(3600)) == number)
    }
    // Other tests have timers too.
    #expect(try #require(SystemTimers.shared).count < 1000)
  }

  @Test("A timer fires although an earlier one was cancelled, and that does not")
  func cancelledTimer() async throws {
    let fired = Promise<String>()
    SystemTimers.cancel(
      try #require(SystemTimers.run(after: .seconds(2)) { fired.fulfill("early") }))
    SystemTimers.run(after: .milliseconds(2010)) { fired.fulfill("late") }
    #expect(await fired.wait() == "late")
  }

  @Test("An interruption cancels a body that runs or begins later, but no task that has left it")
  func interruption() async {
    let (early, late) = (Interruption(), Interruption())
    early.interrupt()
    #expect(await Task { await early.run { Task.isCancelled } }.value)
    await late.run {}
    late.interrupt()
    #expect(!Task.isCancelled)
  }
}
