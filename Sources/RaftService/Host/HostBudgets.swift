import RaftCluster
import RaftConcurrency

/// The memory that the applications of all groups of a host share.
struct HostBudgets: Sendable {
  let events: EventBudget
  /// That of timers and side effects, of which one group gets at most two thirds.
  let pending: Budget

  init(_ options: RaftHostOptions) {
    self.events = EventBudget(
      bytesMax: max(options.memoryBytesMax / 2, options.server.eventBytesMax))
    self.pending = Budget(min(options.memoryBytesMax, .max / 8) * 3)
  }
}
