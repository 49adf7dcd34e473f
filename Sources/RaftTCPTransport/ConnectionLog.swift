internal import RaftConcurrency

/// Counts rejected and ended connections, and logs the reasons.
///
/// Logs at most a few lines a second, so that clients of the port cannot fill a disk.
final class ConnectionLog: Sendable {
  private struct State {
    var count = 0
    var second = ContinuousClock.now
    var reportedInSecond = 0
  }

  private static let linesPerSecond = 5

  private let state = Guarded(State())
  private let report: (@Sendable (String) -> Void)?

  init(_ report: (@Sendable (String) -> Void)?) {
    self.report = report
  }

  var count: Int { self.state.withLock { $0.count } }

  /// Counts a connection, and logs the reason if it is new.
  func note(_ who: String, _ reason: String, isNews: Bool = true) {
    let isReported = self.state.withLock { state in
      state.count += 1
      guard isNews else { return false }
      let now = ContinuousClock.now
      if state.second.duration(to: now) > .seconds(1) {
        state.second = now
        state.reportedInSecond = 0
      }
      state.reportedInSecond += 1
      return state.reportedInSecond <= Self.linesPerSecond
    }
    if isReported { self.report?("\(who): \(reason)") }
  }
}
