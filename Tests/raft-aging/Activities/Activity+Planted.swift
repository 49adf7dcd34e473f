import RaftConcurrency
import RaftPlatform

// Activities that grow on purpose and need no cluster. They show that the examination finds growth.
extension Activity {
  /// One activity for each count, with the name of that count, and a closure in a lock.
  static var planted: [Activity] {
    [.keptBlocks, .keptBytes, .deeperStack, .keptDescriptors, .moreWork, .bareClosure]
  }

  private static var keptBlocks: Activity {
    Activity("blocks", rounds: 10) {
      var kept: [[Int]] = []
      return { round in kept.append([round]) }
    }
  }

  private static var keptBytes: Activity {
    Activity("bytes", rounds: 10) {
      var kept: [UInt8] = []
      return { _ in kept += [UInt8](repeating: 0, count: 2048) }
    }
  }

  private static var deeperStack: Activity {
    Activity("stack", rounds: 10) { (round: Int) in _ = Self.descend(16 * round) }
  }

  private static var keptDescriptors: Activity {
    Activity("descriptors", rounds: 2) { (_: Int) in try require(dup(STDIN_FILENO) >= 0) }
  }

  private static var moreWork: Activity {
    Activity("work", rounds: 10) { (round: Int) in
      try require((0..<round).map { [$0] }.count == round)
    }
  }

  /// The trap that `Guarded` describes; the generic function hides it from the rule against it.
  private static var bareClosure: Activity {
    Activity("closure", rounds: 10) {
      let lock = Self.guarding { @Sendable in [1] }
      return { _ in try require(lock.withLock { $0() } == [1]) }
    }
  }

  private static func guarding<State: Sendable>(_ state: State) -> Guarded<State> { Guarded(state) }

  /// Allocates a block under so many frames.
  @inline(never)
  private static func descend(_ depth: Int) -> [Int] {
    guard depth > 0 else { return [depth] }
    return Self.descend(depth - 1).reversed()
  }
}
