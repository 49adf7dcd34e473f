import Raft
import RaftCollections
import Testing

@testable import RaftCluster

@Suite("A queue that is bounded by its waiting time")
struct OverloadDetectorTests {
  /// One worker behind a detector, in steps of a millisecond.
  private struct Model {
    private var detector = OverloadDetector()
    private var arrivals = Deque<Int>()
    /// Whether the worker takes all calls that wait, and ends them together.
    var endsBatches: Bool = false
    private var batchCount: Int = 0
    private var progress: Int = 0
    private var servedCount: Int = 0
    private(set) var time: Int = 0
    private(set) var rejectionCount: Int = 0
    /// When each served call has ended, and how long it has taken.
    private(set) var ends: [(time: Int, wait: Int)] = []

    var waitingCount: Int { self.arrivals.count }

    /// Lets so many calls arrive, and a millisecond pass; with `nil` for the cost, the worker stalls.
    mutating func step(arriving count: Int, cost: Int?) {
      let now = Instant(nanoseconds: Int64(self.time) * 1_000_000)
      for _ in 0..<count {
        let counts: OverloadDetector.Counts = (self.arrivals.count, self.servedCount)
        if self.detector.admits(within: .seconds(10), at: now, counts: { counts }) {
          self.arrivals.append(self.time)
        } else {
          self.rejectionCount += 1
        }
      }
      self.time += 1
      guard let cost, !self.arrivals.isEmpty else { return }
      if self.progress == 0 { self.batchCount = self.endsBatches ? self.arrivals.count : 1 }
      self.progress += 1
      guard self.progress >= cost * self.batchCount else { return }
      self.progress = 0
      self.servedCount += self.batchCount
      for _ in 0..<self.batchCount {
        self.ends.append((self.time, self.time - self.arrivals.removeFirst()))
      }
    }

    /// Offers calls at a fixed rate.
    mutating func offer(perSecond rate: Int, for milliseconds: Int, cost: Int?) {
      for step in 0..<milliseconds {
        self.step(arriving: (step + 1) * rate / 1000 - step * rate / 1000, cost: cost)
      }
    }
  }

  @Test(
    "An overload uses all the capacity, lets no call time out, and leaves a short queue",
    arguments: [1, 20, 200], [2, 3, 10])
  func overload(cost: Int, factor: Int) {
    var model = Model()
    model.offer(perSecond: factor * 1000 / cost, for: 30_000, cost: cost)
    #expect(model.ends.count >= 29_000 / cost)
    #expect(model.ends.allSatisfy { $0.wait < 10_000 })
    #expect(model.waitingCount * cost <= 1500)

    model.offer(perSecond: 0, for: 2000, cost: cost)
    let rejectionCount: Int = model.rejectionCount
    model.offer(perSecond: 800 / cost, for: 5000, cost: cost)
    #expect(model.rejectionCount == rejectionCount)
  }

  @Test("Calls that end in batches do not let the queue run away", arguments: [3, 10])
  func batches(factor: Int) {
    var model = Model()
    model.endsBatches = true
    model.offer(perSecond: factor * 500, for: 60_000, cost: 2)
    #expect(model.ends.count >= 27_000)
    #expect(model.ends.allSatisfy { $0.time < 40_000 || $0.wait < 2500 })
  }

  @Test("A slight overload is found before calls time out")
  func slightOverload() {
    var model = Model()
    model.offer(perSecond: 102, for: 900_000, cost: 10)
    #expect(model.rejectionCount > 0 && model.ends.allSatisfy { $0.wait < 5000 })
  }

  @Test("A stall is no overload", arguments: [500, 4000, 8000])
  func stall(milliseconds: Int) {
    var model = Model()
    for _ in 0..<5 {
      model.offer(perSecond: 250, for: 5000, cost: 2)
      model.offer(perSecond: 250, for: milliseconds, cost: nil)
      model.offer(perSecond: 250, for: 10_000, cost: 2)
    }
    #expect(model.rejectionCount == 0)
  }

  @Test("Callers that wait for their responses are never rejected", arguments: [8, 400])
  func closedLoop(callerCount: Int) {
    var model = Model()
    for _ in 0..<60_000 { model.step(arriving: callerCount - model.waitingCount, cost: 20) }
    #expect(model.rejectionCount == 0)
  }

  @Test("A few calls that are stuck while others pass do not begin rejections", arguments: [0, 32])
  func stuckCalls(lengthMin: Int) {
    var detector = OverloadDetector()
    detector.lengthMin = lengthMin
    let admissions: [Bool] = (0..<10).map { second in
      let now = Instant(nanoseconds: Int64(second) * 1_000_000_000)
      return detector.admits(within: .seconds(10), at: now) { (3 * second, second) }
    }
    #expect(admissions.contains(false) == (lengthMin == 0))
  }

  @Test("A queue that has grown slowly and has settled is no evidence at a later stall")
  func settledQueue() {
    var model = Model()
    for step in 0..<20_000 {
      model.step(arriving: min(step / 20, 600) - model.waitingCount, cost: 1)
    }
    model.offer(perSecond: 900, for: 4000, cost: nil)
    #expect(model.rejectionCount == 0)
  }
}
