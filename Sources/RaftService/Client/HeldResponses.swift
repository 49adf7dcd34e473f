import Raft
import RaftCluster
import RaftConcurrency

/// Cuts the results of a batch into replies, and holds the rest until the client fetches it.
///
/// One long reply would stop the thread of the sockets, and could not arrive within one attempt.
final class HeldResponses: Sendable {
  typealias Results = ArraySlice<Result<[UInt8], ClusterError>>

  private struct Rest {
    /// Another client cannot guess it.
    let token = UInt64.random(in: 1 ... .max)
    let results: Results
    let byteCount: Int
    let since: Instant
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
    let sizes = results.map { (try? $0.get().count) ?? 0 }
    var (count, size) = (0, 0)
    while count < sizes.count, count == 0 || size + sizes[count] <= Self.replyBytesMax {
      (count, size) = (count + 1, size + sizes[count])
    }
    guard count < sizes.count else { return ClientBatch.Reply(results: Array(results)) }
    // A copy, since a slice would keep the responses that are sent.
    let rest = Rest(
      results: Results(Array(results.dropFirst(count))), byteCount: sizes.reduce(-size, +),
      since: clock.now())
    self.rests.withLock { rests in
      var total = rests.reduce(rest.byteCount) { $0 + $1.byteCount }
      while total > self.bytesMax, let oldest = rests.first,
        oldest.since + Self.fetchTime <= rest.since
      { total -= rests.removeFirst().byteCount }
      rests.append(rest)
    }
    Task(executorPreference: clock.taskExecutor) { [weak self, token = rest.token] in
      await clock.sleep(for: Self.lifetime)
      _ = self?.take(token)
    }
    return ClientBatch.Reply(rest: rest.token, results: Array(results.prefix(count)))
  }

  /// Removes and returns a rest; `nil` if it is no longer held.
  func take(_ token: UInt64) -> Results? {
    self.rests.withLock { rests in
      rests.firstIndex { $0.token == token }.map { rests.remove(at: $0).results }
    }
  }
}
