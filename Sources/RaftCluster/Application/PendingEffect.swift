public import Raft
import RaftCollections

/// A side effect that has not been performed yet, or that has ended but is not removed yet.
public struct PendingEffect<Effect: Sendable>: Sendable {
  /// The ID that the handler receives with the effect.
  public let id: String
  /// The effect; `nil` if this build cannot decode it.
  public let effect: Effect?
  /// How many attempts have failed.
  public let failureCount: Int
  /// The error of the last failed attempt; `nil` if none has failed.
  public let lastFailure: String?
  /// The name that the operation gave the effect; `nil` if it has none.
  public let name: String?
  /// The name of the effect's queue; `nil` if it has none.
  public let queue: String?
  /// When the next retry is due; `nil` before the first failure, and if no attempt follows.
  public let nextAttempt: Timestamp?
  /// Whether the effect is given up and waits for an operator, or waits for its completion to be
  /// applied.
  public let hasEnded: Bool
}

extension ApplicationService {
  /// Returns the ID of a side effect; on a host, the group's name makes it unique among all groups.
  func id(of effect: Stamp) -> String { (self.name.map { "\($0)/" } ?? "") + effect.text }

  /// Parses the ID of a side effect; `nil` if it is malformed or belongs to another group.
  func stamp(ofEffect id: String) -> Stamp? {
    id.split(separator: "/").last.flatMap(Stamp.init(text:)).flatMap {
      self.id(of: $0) == id ? $0 : nil
    }
  }
}

extension ApplicationRunner {
  /// Returns the oldest pending side effects, as of all writes that any server has acknowledged.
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
