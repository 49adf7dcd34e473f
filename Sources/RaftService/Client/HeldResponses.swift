import Raft
import RaftConcurrency

/// The responses that did not fit into the reply to their batch, until the client fetches each.
///
/// One long reply would stop the thread of the sockets, and could not arrive within one attempt.
final class HeldResponses: Sendable {
  static let lifetime = Duration.seconds(10)

  private let responses = Guarded<[UInt64: [UInt8]]>([:])

  /// Keeps a response, and returns its token, which another client cannot guess.
  func hold(_ response: [UInt8]) -> UInt64 {
    let token = UInt64.random(in: .min ... .max)
    self.responses.withLock { $0[token] = response }
    return token
  }

  /// Removes and returns a response; `nil` if it is no longer held.
  func take(_ token: UInt64) -> [UInt8]? {
    self.responses.withLock { $0.removeValue(forKey: token) }
  }

  /// Drops those of these responses that are not fetched within ``lifetime``.
  func expire(_ tokens: [UInt64], on clock: any NodeClock) {
    guard !tokens.isEmpty else { return }
    Task(executorPreference: clock.taskExecutor) { [weak self] in
      await clock.sleep(for: Self.lifetime)
      for token in tokens { _ = self?.take(token) }
    }
  }
}
