import Raft
import RaftCommandLine
import RaftConcurrency

/// The acknowledged writes, and the time without a leader.
final class Ledger: Sendable {
  private struct State {
    var lines: [Line] = []
    var repeated = 0
    var hasEnded = false
    var thresholds: [(count: Int, promise: Promise<Void>)] = []
    var killedAt: ContinuousClock.Instant?
    var oldLeader: LeaderID?
    var resumed: Promise<Duration>?
  }

  private let state = Guarded(State())

  /// Records an acknowledged write; returns the number of all.
  @discardableResult
  func note(_ line: Line, _ receipt: KVClient.Receipt) -> Int {
    let now = ContinuousClock.now
    return self.state.withLock { state in
      state.lines.append(line)
      if receipt.isRepeated { state.repeated += 1 }
      let count = state.lines.count
      state.thresholds.removeAll { threshold in
        guard threshold.count <= count else { return false }
        threshold.promise.fulfill(())
        return true
      }
      if let killedAt = state.killedAt, receipt.logID.leader != state.oldLeader {
        state.resumed?.fulfill(killedAt.duration(to: now))
        state.killedAt = nil
      }
      return count
    }
  }

  /// Ends the record: all promises for further writes are kept.
  func end() {
    self.state.withLock { state in
      state.hasEnded = true
      for threshold in state.thresholds { threshold.promise.fulfill(()) }
      state.thresholds = []
    }
  }

  /// A promise that is kept when this many writes are acknowledged, or no more come.
  func reaching(_ count: Int) -> Promise<Void> {
    let promise = Promise<Void>()
    self.state.withLock { state in
      if state.hasEnded || state.lines.count >= count {
        promise.fulfill(())
      } else {
        state.thresholds.append((count, promise))
      }
    }
    return promise
  }

  /// A promise that is kept with the time from now until another leader acknowledges a write.
  func resuming(after leader: LeaderID) -> Promise<Duration> {
    let promise = Promise<Duration>()
    self.state.withLock { state in
      state.killedAt = .now
      state.oldLeader = leader
      state.resumed = promise
    }
    return promise
  }

  /// All acknowledged writes.
  var lines: [Line] { self.state.withLock { $0.lines } }

  /// The number of acknowledged writes.
  var count: Int { self.state.withLock { $0.lines.count } }

  /// The number of writes that were sent more than once.
  var repeatedCount: Int { self.state.withLock { $0.repeated } }
}
