import Raft
import RaftCluster
import RaftConcurrency

/// Collects the concurrent writes of a client to one server into batches, or its queries of one consistency.
///
/// A batch is one attempt of each of its parts, which keep their own keys and retries. Nothing joins a batch that has
/// left, so a server confirms a batch of queries only after all of them were called.
final class ClientOutbox: Sendable {
  /// The header and the time limit of an attempt; a batch has those of its first part.
  struct Attempt: Sendable {
    let address: String
    var sentAt: Int64 = 0
    var keyLifetime: Int64 = 0
    let start: Instant
    let limit: Duration
    var departure: ClientRequest.Departure?
    /// The cluster that was greeted, which the client may have left since.
    var cluster: String?
    /// The server's time in that greeting; attempts can be compared only if they count from the same.
    var greetedAt: Int64 = 0

    /// Whether a later attempt can share this one: it ends no later, and not much earlier.
    fileprivate func covers(_ later: Attempt) -> Bool {
      let loss = (later.start + later.limit) - (self.start + self.limit)
      return later.keyLifetime == self.keyLifetime && loss >= .zero && loss <= later.limit / 8
        && later.address == self.address && later.cluster == self.cluster
        && later.greetedAt == self.greetedAt
    }
  }

  /// The results of the first parts of a batch, and how to get those of the others.
  struct Results: Sendable {
    let first: [Result<[UInt8], ClusterError>]
    /// One for each further write; its value is `nil` if the result could not be fetched.
    var rest: [Promise<Result<[UInt8], ClusterError>?>] = []
    /// The token under which the server holds the result of the next query, if that has begun.
    var token: UInt64?
  }

  typealias Outcome = Result<Results, ClientRouter.Failure>
  typealias Send = @Sendable (Attempt, ClientBatch) async -> Outcome

  private struct Open {
    let attempt: Attempt
    var batch = ClientBatch()
    var byteCount = 0
    let outcome = Promise<Outcome>()
    /// Whether it waits for the response to another batch.
    var isDelayed = false
  }

  private struct State {
    var open: [Open] = []
    var inFlight = 0

    /// Removes a batch in order to send it.
    mutating func take(where isWanted: (Open) -> Bool) -> Open? {
      guard let index = self.open.firstIndex(where: isWanted) else { return nil }
      self.inFlight += 1
      return self.open.remove(at: index)
    }
  }

  /// While this many batches have no response, the next one waits for further parts.
  private static let inFlightMax = 2
  /// The longest such wait, for each eight batches without a response; a slow server so gets larger batches.
  private static let delay = Duration.milliseconds(1)

  private let clock: any NodeClock
  private let executor: (any TaskExecutor)?
  private let state = Guarded(State())

  init(clock: any NodeClock, on executor: (any TaskExecutor)?) {
    (self.clock, self.executor) = (clock, executor ?? clock.taskExecutor)
  }

  /// The number of batches that have no response yet.
  var pendingCount: Int { self.state.withLock { $0.inFlight + $0.open.count } }

  /// Adds a part to a batch; returns its position there, and what the batch will have as its outcome.
  func add(_ part: ClientBatch.Part, to attempt: Attempt, sentBy send: @escaping Send)
    -> (position: Int, outcome: Promise<Outcome>)
  {
    let size = part.byteCount
    let (position, outcome) = self.state.withLock { state in
      let index =
        state.open.indices.last { index in
          state.open[index].byteCount + size <= ClientBatch.bytesMax
            && state.open[index].batch.parts.count < ClientBatch.countMax
            && state.open[index].attempt.covers(attempt)
        } ?? state.open.count
      if index == state.open.count { state.open.append(Open(attempt: attempt)) }
      state.open[index].batch.parts.append(part)
      state.open[index].byteCount += size
      return (state.open[index].batch.parts.count - 1, state.open[index].outcome)
    }
    if position == 0 {
      Task.detached(executorPreference: self.executor) { await self.flush(outcome, send) }
    }
    return (position, outcome)
  }

  /// Sends a batch with the parts that have joined it while this task was being scheduled, and then
  /// each batch that has waited for this response.
  private func flush(_ outcome: Promise<Outcome>, _ send: Send) async {
    let delay: Duration? = self.state.withLock { state in
      guard state.inFlight >= Self.inFlightMax,
        let index = state.open.firstIndex(where: { $0.outcome === outcome })
      else { return nil }
      state.open[index].isDelayed = true
      return Self.delay * max(state.inFlight / 8, 1)
    }
    if let delay { await self.clock.sleep(for: delay) }
    var next = self.state.withLock { $0.take { $0.outcome === outcome } }
    while let open = next {
      let result = await send(open.attempt, open.batch)
      next = self.state.withLock { state in
        state.inFlight -= 1
        return state.inFlight < Self.inFlightMax ? state.take(where: \.isDelayed) : nil
      }
      open.outcome.fulfill(result)
    }
  }
}
