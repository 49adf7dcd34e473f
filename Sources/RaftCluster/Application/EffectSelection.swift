import Raft
import RaftCoordination

/// An operator's filter for side effects; an effect must meet all of its conditions.
///
/// Servers ignore unknown fields. A new condition therefore needs new service calls, or an older
/// server would remove more effects than it was asked to.
package struct EffectSelection: Hashable, Sendable, Codable {
  /// The name of the effects' queue, without a group prefix; `nil` matches all effects.
  package var queue: String?
  /// The name that an operation gave the effects; `nil` matches all effects.
  package var name: String?
  /// Whether only effects that are given up match.
  package var isOnlyGivenUp: Bool

  package init(queue: String? = nil, name: String? = nil, isOnlyGivenUp: Bool = false) {
    self.queue = queue
    self.name = name
    self.isOnlyGivenUp = isOnlyGivenUp
  }

  /// Returns whether the effect matches; names are compared byte by byte, as in the replicated
  /// state.
  func includes(_ effect: SideEffect) -> Bool {
    (!self.isOnlyGivenUp || effect.phase == .givenUp)
      && Self.matches(self.queue, effect.options?.queue)
      && Self.matches(self.name, effect.options?.name)
  }

  private static func matches(_ wanted: String?, _ actual: String?) -> Bool {
    guard let wanted else { return true }
    return actual.map(Text.init) == Text(wanted)
  }
}
