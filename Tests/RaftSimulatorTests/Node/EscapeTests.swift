import Raft
import RaftConcurrency
import RaftPlatform
import RaftSimulator
import TestPace
import Testing

@Suite("Work that leaves the simulating thread", .longRun, .serialized, .simulatesNodes)
struct EscapeTests {
  @Test("A task resumed by another thread ends the run", .exitsProcess)
  func resumedElsewhere() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      let ending = SimulatedExecutor(seed: 1).run(stepsMax: 100) {
        await Elsewhere.hop()
      }
      #expect(ending == .escaped(jobs: 1))
    }
  }

  @Test("A task that asks for the real clock ends the run", .exitsProcess)
  func realClock() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      let ending = SimulatedExecutor(seed: 1).run(stepsMax: 100) {
        try? await ContinuousClock().sleep(for: .milliseconds(1))
      }
      #expect(ending == .escaped(jobs: 1))
    }
  }

  @Test("A body that waits for nobody is a deadlock", .exitsProcess)
  func deadlock() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      let ending = SimulatedExecutor(seed: 1).run(stepsMax: 100) {
        await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
      }
      #expect(ending == .deadlocked)
    }
  }

  @Test(
    "Tasks, groups, actors and streams stay on the simulating thread, in the seed's order",
    .exitsProcess)
  func language() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      let orders = [1, 1, 2, 3, 4, 5].map { Elsewhere.order(seed: $0) }
      #expect(orders[0].count == 12)
      #expect(orders[0] == orders[1])
      #expect(Set(orders).count > 1)
    }
  }

  @Test("A store with a thread of its own fails the run", .exitsProcess)
  func threadedStore() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      let report = NodeSimulation(
        Scenario(seed: 1, of: .nodes), interposer: ThreadedStores()
      ).run()
      #expect(report.violation?.property == .confinement)
    }
  }
}

private actor Counter {
  private var order: [Int] = []

  func add(_ number: Int) { self.order.append(number) }

  var all: [Int] { self.order }
}

private enum Elsewhere {
  /// Comes back by way of another thread.
  static func hop() async {
    await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
      // A task of its own: this one must have gone to sleep before it is woken.
      Task { Self.resumeOnThread(continuation) }
    }
  }

  private static func resumeOnThread(_ continuation: UnsafeContinuation<Void, Never>) {
    guard let thread = try? SystemThread.start(named: "escape", { continuation.resume() }) else {
      preconditionFailure("no thread")
    }
    thread.join()
  }

  /// In which order tasks of all kinds come along.
  static func order(seed: UInt64) -> [Int] {
    let result = Result()
    let ending = SimulatedExecutor(seed: seed).run(stepsMax: 10_000) {
      let counter = Counter()
      let (stream, continuation) = AsyncStream<Int>.makeStream()
      let reader = Task { for await number in stream { await counter.add(number) } }
      await withTaskGroup(of: Void.self) { group in
        for number in 0..<4 {
          group.addTask {
            await Task.yield()
            await counter.add(number)
            await Task.detached { await counter.add(number + 10) }.value
            continuation.yield(number + 20)
          }
        }
      }
      continuation.finish()
      await reader.value
      result.order = await counter.all
    }
    precondition(ending == .finished, "\(ending)")
    return result.order
  }

  private final class Result: @unchecked Sendable {
    var order: [Int] = []
  }
}

/// Log stores that read on another thread.
private struct ThreadedStores: NodeInterposer {
  func logStore(_ base: any LogStore, of id: NodeID) -> any LogStore {
    WrappedLogStore(base, beforeLoad: { await Elsewhere.hop() })
  }
}
