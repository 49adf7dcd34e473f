package import RaftCluster
import RaftCollections
import RaftConcurrency

/// Concurrent queries of one client that share a call, a read barrier and a reply.
///
/// A query costs far less than its network call and the leader's confirmation, so a server runs the
/// queries of a batch one after another. One of them may be slow or have a large result, and the
/// others must not wait for it. The reply is therefore sent after one ``timeSlice`` at the latest,
/// with the results so far. The running query continues, and its caller fetches the result
/// separately. The client sends the queries that have not started in individual calls.
///
/// A batch thus delays a query by at most one time slice and a round trip. A query that has started
/// runs again only if its result is not fetched in time.
package final class QueryBatch: Sendable {
  /// The bytes of a query's result, or the error of its call.
  package typealias Outcome = Result<[UInt8], ClusterError>

  /// The contents of the reply to the client.
  struct Results: Sendable {
    /// The outcomes of the first queries.
    var first: [Outcome] = []
    /// The outcome of the next query, if it has started but is too slow or too large for the reply.
    var held: Promise<Outcome>?
    /// The task to cancel in order to stop the held query.
    ///
    /// It is `nil` for a state in memory, whose queries cannot be stopped.
    var task: Task<Void, Never>?
  }

  private enum Phase {
    /// No query has begun.
    case waiting
    /// The first query without an outcome is running, and the timer ends the time slice.
    case running(timer: TimerKey?)
    /// The time slice has ended and the reply was sent, but a query is still running.
    case overrunning(Promise<Outcome>)
    /// No further query runs.
    case ended
  }

  private struct State {
    var phase: Phase = .waiting
    var outcomes: [Outcome] = []
    var byteCount: Int = 0
  }

  /// How long the queries may run before the reply is sent.
  ///
  /// The wait for the read barrier or for a thread does not count.
  static let timeSlice: Duration = .milliseconds(10)

  /// Fulfilled when the reply is ready, or with an error if no query could start.
  let results = Promise<Result<Results, ClusterError>>()
  private let queries: [ListedQuery]
  private let timeSlice: Duration?
  private let state = Guarded(State())

  /// Creates a batch of at least one query.
  ///
  /// - Parameter timeSlice: The time slice in real time, or `nil` for no time limit.
  init(_ queries: [ListedQuery], timeSlice: Duration?) {
    precondition(!queries.isEmpty, "a batch has queries")
    self.queries = queries
    self.timeSlice = timeSlice
  }

  /// Whether the contents of the reply are final.
  package var hasReplied: Bool { self.results.current != nil }

  /// Starts the batch and returns its first query, or returns the query to resume after an
  /// interruption.
  ///
  /// Returns `nil` if the batch has ended.
  package func begin() -> ListedQuery? {
    self.state.withLock { state in
      switch state.phase {
      case .waiting:
        let timer: TimerKey? = self.timeSlice.flatMap { slice in
          SystemTimers.run(after: slice) { self.endTimeSlice() }
        }
        state.phase = .running(timer: timer)
        return self.queries[0]
      case .running, .overrunning: return self.queries[state.outcomes.count]
      case .ended: return nil
      }
    }
  }

  /// Records the outcome of the running query, and returns the next query, or `nil` if the batch
  /// has ended.
  package func advance(after outcome: Outcome) -> ListedQuery? {
    self.state.withLock { self.take(outcome, isLast: false, &$0) }
  }

  /// Ends the batch with the outcome of the running query, or with the reason that none could
  /// begin.
  package func end(with outcome: Outcome) {
    self.state.withLock { _ = self.take(outcome, isLast: true, &$0) }
  }

  /// Records an outcome, and either returns the next query or ends the batch.
  private func take(_ outcome: Outcome, isLast: Bool, _ state: inout State) -> ListedQuery? {
    switch state.phase {
    case .waiting:
      self.results.fulfill(outcome.map { _ in Results() })
    case .running(let timer):
      var held: Promise<Outcome>?
      if outcome.byteCount > ClientBatch.bytesMax {
        held = Promise()
        held?.fulfill(outcome)
      } else {
        state.outcomes.append(outcome)
        state.byteCount += outcome.byteCount
        let hasRoom: Bool = state.byteCount + ClientBatch.bytesMax <= HeldResponses.replyBytesMax
        if !isLast, hasRoom, state.outcomes.count < self.queries.count {
          return self.queries[state.outcomes.count]
        }
      }
      if let timer { SystemTimers.cancel(timer) }
      self.results.fulfill(.success(Results(first: state.outcomes, held: held)))
    case .overrunning(let held):
      held.fulfill(outcome)
    case .ended:
      break
    }
    state.phase = .ended
    return nil
  }

  /// Completes the reply with the outcomes so far and holds the running query, unless the reply is
  /// already complete.
  func endTimeSlice() {
    self.state.withLock { state in
      guard case .running = state.phase else { return }
      let held = Promise<Outcome>()
      state.phase = .overrunning(held)
      self.results.fulfill(.success(Results(first: state.outcomes, held: held)))
    }
  }
}

extension Result<[UInt8], ClusterError> {
  /// The length of the response; 0 for an error.
  var byteCount: Int {
    guard case .success(let bytes) = self else { return 0 }
    return bytes.count
  }
}
