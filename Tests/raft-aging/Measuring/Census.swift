import CProcessCensus
import RaftPlatform

/// The counts of this process at one time.
struct Census {
  let liveBlocks: Int
  let liveBytes: Int
  /// How many blocks were ever allocated, which stands for the work that was done.
  let allocations: Int
  /// The most bytes of stack that any thread has used since ``resetDeepestStack()``.
  let deepestStack: Int
  let descriptors: Int

  /// Whether this build can count.
  static var isAvailable: Bool { raft_census_is_taken() }

  static func resetDeepestStack() { raft_census_reset_stack() }

  /// Reads the present counts.
  init() {
    let counts = raft_census_read()
    self.liveBlocks = Int(counts.live_blocks)
    self.liveBytes = Int(counts.live_bytes)
    self.allocations = Int(counts.allocations)
    self.deepestStack = Int(counts.deepest_stack)
    // A new descriptor gets the lowest free number, so a leak shows among the low ones.
    self.descriptors = (0..<256).count { fcntl($0, F_GETFD) >= 0 }
  }
}
