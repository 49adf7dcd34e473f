package import RaftCluster
import RaftCollections
import RaftConcurrency

/// Concurrent queries of one client, which share a call, a confirmation and a reply.
///
/// A query costs far less than its call and its confirmation, so a server runs a batch's queries one after the other.
/// One of them may be slow, or have a long result, and its neighbors must not wait for it. So the reply leaves after one
/// ``timeSlice`` at the latest, with the results so far. The query that is running goes on, and its caller fetches the
/// result. The client sends the queries that have not begun in calls of their own.
///
/// A batch therefore delays a query by at most one time slice and a round trip. Only a query whose result is not
/// asked for in time runs again.
package final class QueryBatch: Sendable {
  /// The bytes of a query's result, or the error of its call.
  package typealias Outcome = Result<[UInt8], ClusterError>

  /// What the reply to the client is made of.
  struct Results: Sendable {
    /// The outcomes of the first queries.
    var first: [Outcome] = []
    /// That of the next one, if it has begun, but is too slow or too long for the reply.
    var held: Promise<Outcome>?
    /// The task whose cancellation stops that query; `nil` in memory, where nothing can stop it.
    var task: Task<Void, Never>?
  }

  private enum Phase {
    /// No query has begun.
    case waiting
    /// The first query without an outcome is running, and the timer ends the time slice.
    case running(timer: TimerKey?)
    /// That query is still running, and the reply has left.
    case overrunning(Promise<Outcome>)
    case ended
  }

  private struct State {
    var phase: Phase = .waiting
    var outcomes: [Outcome] = []
    var byteCount: Int = 0
  }

  /// How long the queries run before the reply leaves; waiting for a confirmation or a thread does not count.
  static let timeSlice: Duration = .milliseconds(10)

  /// It has an error if no query could begin.
  let results = Promise<Result<Results, ClusterError>>()
  private let queries: [ListedQuery]
  private let timeSlice: Duration?
  private let state = Guarded(State())

  /// - Parameter timeSlice: In real time; `nil` where queries take no time.
  init(_ queries: [ListedQuery], timeSlice: Duration?) {
    precondition(!queries.isEmpty, "a batch has queries")
    self.queries = queries
    self.timeSlice = timeSlice
  }

  /// Whether the reply has left.
  package var hasReplied: Bool { self.results.current != nil }

  /// Returns the query to run: the first, or one that was interrupted; `nil` if the batch has ended.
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

  /// Takes the outcome of the running query, and returns the next one to run; `nil` if the batch has ended.
  package func advance(after outcome: Outcome) -> ListedQuery? {
    self.state.withLock { self.take(outcome, isLast: false, &$0) }
  }

  /// Ends the batch with the outcome of the running query, or with the reason that none could begin.
  package func end(with outcome: Outcome) {
    self.state.withLock { _ = self.take(outcome, isLast: true, &$0) }
  }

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

  /// Lets the reply leave, unless it has.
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
