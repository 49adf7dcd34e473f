public import Raft
import RaftCollections

/// A side effect that is not performed yet.
public struct PendingEffect<Effect: Sendable>: Sendable {
  /// The ID that its handler gets.
  public let id: String
  /// The effect; `nil` if this build cannot decode it.
  public let effect: Effect?
  /// How many attempts have failed.
  public let failureCount: Int
  /// The error of the last of them; `nil` if none has failed.
  public let lastFailure: String?
  /// The name that its operation has given it.
  public let name: String?
  /// The name of its queue.
  public let queue: String?
  /// When its pause ends; `nil` before the first failure, and if no attempt follows.
  public let nextAttempt: Timestamp?
  /// Whether it has ended: it is given up and waits for an operator, or its completion is about to be applied.
  public let hasEnded: Bool
}

extension ApplicationService {
  /// The ID of a side effect, which differs between the groups of a host.
  func id(of effect: Stamp) -> String { (self.name.map { "\($0)/" } ?? "") + effect.text }

  /// `nil` unless the text could be the ID of one of its side effects.
  func stamp(ofEffect id: String) -> Stamp? {
    id.split(separator: "/").last.flatMap(Stamp.init(text:)).flatMap {
      self.id(of: $0) == id ? $0 : nil
    }
  }
}

extension ApplicationRunner {
  /// The oldest pending side effects, after all writes that any server has acknowledged.
  package func pendingEffects<Effect: Decodable>(limit count: Int, within limit: Duration)
    async throws(ClusterError) -> [PendingEffect<Effect>]
  {
    let application = try await self.current(within: limit)
    return application.read(\.pending).oldestFirst.prefix(max(count, 0)).map { stamp, effect in
      var reader = PayloadReader(effect.bytes)
      return PendingEffect(
        id: application.id(of: stamp), effect: try? reader.decode(Effect.self),
        failureCount: Int(effect.failures),
        lastFailure: effect.shownFailure, name: effect.options?.name, queue: effect.options?.queue,
        nextAttempt: effect.shownNextAttempt,
        hasEnded: effect.phase == .givenUp || effect.phase == .completing)
    }
  }
}
