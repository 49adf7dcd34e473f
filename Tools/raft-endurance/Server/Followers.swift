import RaftCommandLine
import RaftConcurrency
import RaftService

/// An observer and a subscriber that last as long as their process, and what they have seen.
///
/// They age with the server, and a round ends only when both have seen all its results.
final class Followers: Sendable {
  private struct State {
    var counters = Counters()
    var lastEvent = 0
    var failure: String?
  }

  private let state = Guarded(State())

  /// Starts to follow the counters, and the events, which must count up from 1.
  init(observing values: ObservedValues<Counters>, events: EventSequence<Int>) {
    self.follow("the observer") {
      for try await counters in values { self.state.withLock { $0.counters = counters } }
    }
    self.follow("the subscriber") {
      for try await (event, _) in events {
        let last = self.state.withLock { exchange(&$0.lastEvent, with: event) }
        guard event == last + 1 else { throw Failure(.failed, "event \(event) came after \(last)") }
      }
    }
  }

  /// Describes what they have not seen yet of this state.
  ///
  /// - Throws: `Failure` if one of them has ended.
  func differences(from expected: Counters) throws(Failure) -> [String] {
    let state = self.state.withLock { $0 }
    if let failure = state.failure { throw Failure(.failed, failure) }
    var differences = state.counters.differences(from: expected)
    if state.lastEvent != expected[.items] {
      differences.append("the last event is \(state.lastEvent) instead of \(expected[.items])")
    }
    return differences
  }

  private func follow(_ name: String, _ body: @escaping @Sendable () async throws -> Void) {
    Task.detached {
      var failure = "\(name) has ended"
      do { try await body() } catch { failure += ": \(error)" }
      self.state.withLock { [failure] in $0.failure = failure }
    }
  }
}
