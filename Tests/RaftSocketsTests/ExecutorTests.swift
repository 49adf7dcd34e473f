import RaftSockets
import Synchronization
import TestPace
import Testing

@Suite("Tasks on an event loop", .realTime, .timeLimit(.minutes(5)))
struct ExecutorTests {
  @Test("A task that prefers a loop runs on its thread, also after it has waited")
  func thread() async throws {
    let loop = try EventLoop.start()
    let locations = await Task(executorPreference: loop) {
      var locations = [loop.isCurrent]
      await Task.yield()
      locations.append(loop.isCurrent)
      await loop.sleep(nanoseconds: 1_000_000)
      locations.append(loop.isCurrent)
      _ = try? await loop.run { 1 }
      locations.append(loop.isCurrent)
      return locations
    }.value
    #expect(locations == [true, true, true, true])
    await loop.shutdown()
  }

  @Test("Tasks go on in the pool when their loop has ended, and still wait for their time")
  func afterTheEnd() async throws {
    let loop = try EventLoop.start()
    let (steps, step) = AsyncStream.makeStream(of: Void.self)
    let (begun, hasBegun) = AsyncStream.makeStream(of: Void.self)
    let task = Task(executorPreference: loop) {
      hasBegun.yield()
      // Never waits for anything: no end of the loop may wait for this task.
      while !Task.isCancelled { await Task.yield() }
      for await _ in steps { break }
      let start = ContinuousClock.now
      await loop.sleep(nanoseconds: 20_000_000)
      return (loop.isCurrent, ContinuousClock.now - start)
    }
    for await _ in begun { break }
    await loop.shutdown()
    task.cancel()
    step.yield()
    let (isOnLoop, _) = await task.value
    #expect(!isOnLoop)
    let start = ContinuousClock.now
    await loop.sleep(nanoseconds: 20_000_000)
    #expect(ContinuousClock.now - start >= .milliseconds(20))
  }

  @Test("Of a mix of tasks, timers and jobs none is lost, though the loop ends", arguments: 1...8)
  func mix(_ seed: UInt64) async throws {
    let loop = try EventLoop.start()
    let done = EventLoopTests.Counter()
    let accepted = EventLoopTests.Counter()
    let count = 300
    await withTaskGroup(of: Void.self) { group in
      for number in 0..<count {
        group.addTask(executorPreference: number.isMultiple(of: 3) ? nil : loop) {
          var state = seed &* 1000 &+ UInt64(number)
          for _ in 0..<20 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            switch (state >> 33) % 5 {
            case 0: await Task.yield()
            case 1: await loop.sleep(nanoseconds: Int64((state >> 40) % 2_000_000))
            case 2: _ = try? await loop.run { 1 }
            case 3:
              let posting = loop.post { done.ran.add(1, ordering: .relaxed) }
              if case .accepted = posting { accepted.ran.add(1, ordering: .relaxed) }
            default: await Task(executorPreference: loop) { await Task.yield() }.value
            }
          }
        }
      }
      group.addTask {
        await loop.sleep(nanoseconds: Int64(seed) * 1_000_000)
        await loop.shutdown()
      }
      // Returns only if each task came to its end.
      await group.waitForAll()
    }
    #expect(done.ran.load(ordering: .relaxed) == accepted.ran.load(ordering: .relaxed))
  }
}
