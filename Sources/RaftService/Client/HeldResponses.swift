import Raft
import RaftCluster
import RaftConcurrency

/// Cuts the results of a batch into replies, and holds the rest until the client fetches it.
///
/// One long reply would stop the thread of the sockets, and could not arrive within one attempt. It also
/// holds the result of a query that the reply to its ``QueryBatch`` has left out.
final class HeldResponses: Sendable {
  typealias Results = ArraySlice<Result<[UInt8], ClusterError>>

  private enum Content {
    case writes(Results, byteCount: Int)
    /// The query may still be running.
    case query(Promise<QueryBatch.Outcome>)
  }

  private struct Rest {
    /// Another client cannot guess it.
    let token = UInt64.random(in: 1 ... .max)
    let content: Content
    let since: Instant

    var byteCount: Int {
      switch self.content {
      case .writes(_, let byteCount): byteCount
      case .query(let outcome): outcome.current?.byteCount ?? 0
      }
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

  /// Holds the outcome of a query, and returns its token.
  func hold(_ outcome: Promise<QueryBatch.Outcome>, on clock: any NodeClock) -> UInt64 {
    self.hold(.query(outcome), on: clock)
  }

  /// Removes and returns the rest of a batch of writes; `nil` if it is no longer held.
  func take(_ token: UInt64) -> Results? {
    guard case .writes(let results, _)? = self.remove(token) else { return nil }
    return results
  }

  /// Removes and returns the outcome of a query; `nil` if it is no longer held.
  func takeResult(_ token: UInt64) -> Promise<QueryBatch.Outcome>? {
    guard case .query(let outcome)? = self.remove(token) else { return nil }
    return outcome
  }

  private func hold(_ content: Content, on clock: any NodeClock) -> UInt64 {
    let rest = Rest(content: content, since: clock.now())
    self.rests.withLock { rests in
      var total = rests.reduce(rest.byteCount) { $0 + $1.byteCount }
      while total > self.bytesMax, let oldest = rests.first,
        oldest.since + Self.fetchTime <= rest.since
      { total -= rests.removeFirst().byteCount }
      rests.append(rest)
    }
    Task(executorPreference: clock.taskExecutor) { [weak self, token = rest.token] in
      await clock.sleep(for: Self.lifetime)
      _ = self?.remove(token)
    }
    return rest.token
  }

  private func remove(_ token: UInt64) -> Content? {
    self.rests.withLock { rests in
      rests.firstIndex { $0.token == token }.map { rests.remove(at: $0).content }
    }
  }
}
