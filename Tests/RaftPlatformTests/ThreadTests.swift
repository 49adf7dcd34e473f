import RaftConcurrency
import RaftPlatform
import TestPace
import Testing

private struct StrayError: Error {}

private final class CountedHolds: TestTime {
  let count = Guarded(0)

  func hold() { self.count.withLock { $0 += 1 } }
  func release() { self.count.withLock { $0 -= 1 } }
  func beginWait() -> Bool { false }
  func endWait() {}
  func willBlock() {}
  func pause(for duration: Duration) async {}
}

@Suite("Threads")
struct ThreadTests {
  @Test("Each thread sees its own mark")
  func marksAreSeparate() async throws {
    var index: UInt8 = 0
    let isOwn = withUnsafeMutablePointer(to: &index) { index in
      raft_set_thread_mark(index)
      defer { raft_set_thread_mark(nil) }
      return raft_thread_mark() == UnsafeMutableRawPointer(index)
    }
    #expect(isOwn)
    let worker = try WorkerThread(named: "marks")
    let isUnmarked = try await worker.run(orThrow: StrayError()) { () throws(StrayError) in
      raft_thread_mark() == nil
    }
    #expect(isUnmarked)
  }

  @Test("Threads that run at the same time have different numbers")
  func numbers() async throws {
    let workers = try (0..<3).map { try WorkerThread(named: "number \($0)") }
    var numbers: Set<UInt> = [0]
    for worker in workers {
      let number = try await worker.run(orThrow: StrayError()) { () throws(StrayError) in
        (raft_thread_number(), raft_thread_number())
      }
      #expect(number.0 == number.1)
      numbers.insert(number.0)
    }
    #expect(numbers.count == 4)
  }

  @Test("A blocked thread of a pool delays no job, and the other does them in their order")
  func pool() async throws {
    let pool = try ThreadPool(named: "pool", threadsMax: 2)
    let (gate, order, ended) = (Monitor(false), Guarded<[Int]>([]), Promise<Void>())
    pool.submit { _ = gate.wait { $0 ? true : nil } }
    for number in 0..<1000 { pool.submit { order.withLock { $0.append(number) } } }
    pool.submit { ended.fulfill(()) }
    await ended.wait()
    gate.withLock { $0 = true }
    gate.wake()
    #expect(order.withLock { $0 } == Array(0..<1000))
  }

  @Test("A job holds the time of its test also if a thread that works for none takes it")
  func poolHoldsTime() async throws {
    let (pool, time) = (try ThreadPool(named: "pool", threadsMax: 1), CountedHolds())
    let (gate, seen, ended) = (Monitor(false), Promise<Bool>(), Promise<Void>())
    TestThread.detached { pool.submit { _ = gate.wait { $0 ? true : nil } } }
    TestThread.run(for: time) { pool.submit { seen.fulfill(TestThread.time === time) } }
    TestThread.detached { pool.submit { ended.fulfill(()) } }
    #expect(time.count.withLock { $0 } == 1)
    gate.withLock { $0 = true }
    gate.wake()
    #expect(await seen.wait())
    await ended.wait()
    #expect(time.count.withLock { $0 } == 0)
  }

  @Test("Work on another executor runs there before it first suspends")
  func executorChange() async throws {
    let thread = try BackgroundThread(named: "other")
    let expected = await Task.detached(executorPreference: thread) { raft_thread_number() }.value
    #expect(await onExecutor(thread) { raft_thread_number() } == expected)
  }

  @Test("The system shows the first 15 bytes of a name", .linuxOnly("/proc"))
  func names() async throws {
    let worker = try WorkerThread(named: "raft-with-a-long-name")
    let name = try await worker.run(orThrow: StrayError()) { () throws(StrayError) in
      var bytes = [UInt8](repeating: 0, count: 32)
      let file = open("/proc/thread-self/comm", O_RDONLY)
      let count = read(file, &bytes, bytes.count)
      close(file)
      return String(decoding: bytes.prefix(max(count, 0)), as: UTF8.self)
    }
    #expect(name == "raft-with-a-lon\n")
  }
}
