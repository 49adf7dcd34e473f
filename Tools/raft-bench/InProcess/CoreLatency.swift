import RaftConcurrency
import Synchronization

/// Measures the round-trip time of a word in memory between two cores.
///
/// The cores of a virtual machine are threads of its host, which moves them: for seconds they share a
/// cache, and then they do not. What tasks hand from thread to thread costs several times as much then,
/// in any program.
enum CoreLatency {
  private static let stretches = 5
  private static let stretch: UInt64 = 1_000_000

  private final class SharedCounter: Sendable {
    let trips = Atomic<Int>(0)
    let isOver = Atomic<Bool>(false)

    /// Sends back whatever comes.
    func respond() {
      while !self.isOver.load(ordering: .relaxed) {
        let count = self.trips.load(ordering: .acquiring)
        if count & 1 == 1 { self.trips.store(count + 1, ordering: .releasing) }
      }
    }

    /// Sends a word, and waits until it is back.
    func send() {
      let count = self.trips.load(ordering: .relaxed)
      self.trips.store(count + 1, ordering: .releasing)
      while self.trips.load(ordering: .acquiring) == count + 1 {}
    }
  }

  /// In nanoseconds, the shortest mean of several stretches of a millisecond.
  static func measure() throws(ThreadCreationError) -> Double {
    let thread = try WorkerThread(named: "raft-bench")
    let ball = SharedCounter()
    _ = thread.submit { ball.respond() }
    defer { ball.isOver.store(true, ordering: .relaxed) }
    var shortest = Double.infinity
    for _ in 0..<self.stretches {
      let start = ProcessFigures.monotonic()
      var (time, count) = (UInt64(0), 0)
      while time < self.stretch {
        for _ in 0..<16 { ball.send() }
        count += 16
        time = ProcessFigures.monotonic() - start
      }
      shortest = min(shortest, Double(time) / Double(count))
    }
    return shortest
  }
}
