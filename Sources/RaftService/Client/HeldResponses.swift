import Raft
import RaftCluster
import RaftConcurrency

/// Holds results that were left out of the reply to a batch, until the client fetches them.
///
/// The responses to a batch of writes can be large. A single reply with all of them would block the
/// socket thread, and might not arrive within one attempt. They are therefore split into several
/// replies, each with a token for the rest. Likewise, a ``QueryBatch`` replies without the result
/// of a slow or large query, which is then held here.
///
/// A token can be used once, and expires after ten seconds. On SQLite, a held query is stopped if
/// its caller gives up or does not ask for it within a second, since it may occupy one of the few
/// query threads.
final class HeldResponses: Sendable {
  typealias Results = ArraySlice<Result<[UInt8], ClusterError>>

  private enum Content {
    /// The remaining responses to a batch of writes, and their total size.
    case writes(Results, byteCount: Int)
    /// The outcome of a query that may still be running, and the task to cancel in order to stop
    /// it.
    case query(Promise<QueryBatch.Outcome>, Task<Void, Never>?)
  }

  /// One held item.
  private struct Rest {
    /// The key for fetching the item, which is random so that other clients cannot guess it.
    let token = UInt64.random(in: 1 ... .max)
    let content: Content
    let since: Instant

    var byteCount: Int {
      switch self.content {
      case .writes(_, let byteCount): byteCount
      case .query(let outcome, _): outcome.current?.byteCount ?? 0
      }
    }

    /// Whether this is a query that is still running and can be stopped.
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
  /// How long an item is held.
  ///
  /// A client that comes later must retry its write with the same idempotency key.
  private static let lifetime = Duration.seconds(10)
  /// The time within which a client is expected to ask for an item that it still wants.
  private static let fetchTime = Duration.seconds(1)

  private let bytesMax: Int
  /// The held items, oldest first.
  private let rests = Guarded<[Rest]>([])

  /// Creates an empty store.
  ///
  /// - Parameter bytesMax: The size above which the oldest items are dropped. Items that are
  ///   younger than `fetchTime` are kept regardless.
  init(bytesMax: Int = 512 << 20) { self.bytesMax = bytesMax }

  /// Returns a reply with as many results as fit, and holds the others under the reply's token.
  func reply(with results: Results, on clock: any NodeClock) -> ClientBatch.Reply {
    let sizes = results.map(\.byteCount)
    var count = 0
    var size = 0
    while count < sizes.count, count == 0 || size + sizes[count] <= Self.replyBytesMax {
      size += sizes[count]
      count += 1
    }
    guard count < sizes.count else { return ClientBatch.Reply(results: Array(results)) }
    // Copy the remainder, since a slice would keep the sent responses in memory too.
    let rest = Results(Array(results.dropFirst(count)))
    let token: UInt64 = self.hold(.writes(rest, byteCount: sizes.reduce(-size, +)), on: clock)
    return ClientBatch.Reply(rest: token, results: Array(results.prefix(count)))
  }

  /// Holds the outcome of a query that runs in `task`, and returns the token for fetching it.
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

  /// Removes a held query and waits for its outcome.
  ///
  /// Returns `nil` if the query is no longer held, or if the wait is cancelled, which also stops
  /// the query.
  func takeResult(_ token: UInt64) async -> QueryBatch.Outcome? {
    guard case .query(let outcome, let task)? = self.remove(token) else { return nil }
    defer { task?.cancel() }
    return await outcome.value()
  }

  /// Stores an item, evicts old ones to make room, and schedules the item's expiry.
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

  /// Stops and removes a running query that nobody has asked for.
  ///
  /// A client that asks later finds no result, and sends the query again.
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
