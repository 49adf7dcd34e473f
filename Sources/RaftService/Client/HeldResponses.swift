import Raft
import RaftCluster
import RaftConcurrency

/// Cuts the results of a batch into replies, and holds the rest until the client fetches it.
///
/// One long reply would stop the thread of the sockets, and could not arrive within one attempt. It also
/// holds the result of a query that the reply to its ``QueryBatch`` has left out. On SQLite, that
/// query is stopped if its caller gives up, or does not ask for it, since it may occupy one of the few threads for queries.
final class HeldResponses: Sendable {
  typealias Results = ArraySlice<Result<[UInt8], ClusterError>>

  private enum Content {
    case writes(Results, byteCount: Int)
    /// The query may still be running in the task.
    case query(Promise<QueryBatch.Outcome>, Task<Void, Never>?)
  }

  private struct Rest {
    /// Another client cannot guess it.
    let token = UInt64.random(in: 1 ... .max)
    let content: Content
    let since: Instant

    var byteCount: Int {
      switch self.content {
      case .writes(_, let byteCount): byteCount
      case .query(let outcome, _): outcome.current?.byteCount ?? 0
      }
    }

    /// Whether it is a query that runs, and can be stopped.
    var isStoppable: Bool {
      guard case .query(let outcome, .some) = self.content else { return false }
      return outcome.current == nil
    }

    func stopQuery() {
      if case .query(_, let task) = self.content { task?.cancel() }
    }
  }

  /// The most bytes of responses in a reply, unless it has only one.
  static let replyBytesMax = 512 << 10
  /// How long a rest is kept for its client, which after that retries under the same key.
  private static let lifetime = Duration.seconds(10)
  /// A client that still wants a rest asks for it within this time.
  private static let fetchTime = Duration.seconds(1)

  private let bytesMax: Int
  /// The oldest comes first.
  private let rests = Guarded<[Rest]>([])

  /// - Parameter bytesMax: Beyond it, the oldest rests are dropped, unless they are being fetched.
  init(bytesMax: Int = 512 << 20) { self.bytesMax = bytesMax }

  /// Returns the first results, and holds the others.
  func reply(with results: Results, on clock: any NodeClock) -> ClientBatch.Reply {
    let sizes = results.map(\.byteCount)
    var (count, size) = (0, 0)
    while count < sizes.count, count == 0 || size + sizes[count] <= Self.replyBytesMax {
      (count, size) = (count + 1, size + sizes[count])
    }
    guard count < sizes.count else { return ClientBatch.Reply(results: Array(results)) }
    // A copy, since a slice would keep the responses that are sent.
    let rest = Results(Array(results.dropFirst(count)))
    let token: UInt64 = self.hold(.writes(rest, byteCount: sizes.reduce(-size, +)), on: clock)
    return ClientBatch.Reply(rest: token, results: Array(results.prefix(count)))
  }

  /// Holds the outcome of a query that runs in this task, and returns its token.
  func hold(
    _ outcome: Promise<QueryBatch.Outcome>, of task: Task<Void, Never>?, on clock: any NodeClock
  ) -> UInt64 {
    self.hold(.query(outcome, task), on: clock)
  }

  /// Removes and returns the rest of a batch of writes; `nil` if it is no longer held.
  func take(_ token: UInt64) -> Results? {
    guard case .writes(let results, _)? = self.remove(token) else { return nil }
    return results
  }

  /// Removes the outcome of a query, and waits for it; `nil` if it is no longer held, or the wait is cancelled.
  func takeResult(_ token: UInt64) async -> QueryBatch.Outcome? {
    guard case .query(let outcome, let task)? = self.remove(token) else { return nil }
    defer { task?.cancel() }
    return await outcome.value()
  }

  private func hold(_ content: Content, on clock: any NodeClock) -> UInt64 {
    let rest = Rest(content: content, since: clock.now())
    self.rests.withLock { rests in
      var total = rests.reduce(rest.byteCount) { $0 + $1.byteCount }
      while total > self.bytesMax, let oldest = rests.first,
        oldest.since + Self.fetchTime <= rest.since
      {
        oldest.stopQuery()
        total -= rests.removeFirst().byteCount
      }
      rests.append(rest)
    }
    Task(executorPreference: clock.taskExecutor) { [weak self, token = rest.token] in
      await clock.sleep(for: Self.fetchTime)
      self?.stopIfRunning(token)
      await clock.sleep(for: Self.lifetime - Self.fetchTime)
      _ = self?.remove(token)
    }
    return rest.token
  }

  /// Stops a query that nobody has asked for; a caller that comes later runs it again.
  private func stopIfRunning(_ token: UInt64) {
    let running: Rest? = self.rests.withLock { rests in
      rests.firstIndex { $0.token == token && $0.isStoppable }.map { rests.remove(at: $0) }
    }
    running?.stopQuery()
  }

  private func remove(_ token: UInt64) -> Content? {
    self.rests.withLock { rests in
      rests.firstIndex { $0.token == token }.map { rests.remove(at: $0).content }
    }
  }
}
