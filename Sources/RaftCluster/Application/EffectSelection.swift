import Raft
import RaftCoordination

/// The side effects that an operator means: those that meet all of its conditions.
///
/// Servers ignore unknown fields. A further condition therefore needs new service calls, or an older server would
/// remove more than it was asked to.
package struct EffectSelection: Hashable, Sendable, Codable {
  /// The name of their queue, without that of a group; `nil` for any queue, or none.
  package var queue: String?
  /// The name that their operation has given them; `nil` for any name, or none.
  package var name: String?
  package var isOnlyGivenUp: Bool

  package init(queue: String? = nil, name: String? = nil, isOnlyGivenUp: Bool = false) {
    self.queue = queue
    self.name = name
    self.isOnlyGivenUp = isOnlyGivenUp
  }

  /// Names are compared by their bytes, as the replicated state compares them.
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
