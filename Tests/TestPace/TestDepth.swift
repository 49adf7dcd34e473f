internal import RaftPlatform

/// How far seeded and exhaustive loops go: through a sample, unless `SWIFT_RAFT_TEST_DEPTH` is `full`.
///
/// Every test runs at both depths, and a sample is the same in each run.
public enum TestDepth {
  /// Whether the loops take all their cases, as in `make verify-all`.
  public static let isFull: Bool = {
    let name = getenv("SWIFT_RAFT_TEST_DEPTH").map { String(cString: $0).lowercased() } ?? ""
    precondition(
      ["", "sample", "full"].contains(name), "SWIFT_RAFT_TEST_DEPTH is 'sample' or 'full'")
    return name == "full"
  }()

  /// The number of rounds, seeds or steps at the present depth.
  public static func count<Count: BinaryInteger>(_ full: Count, sample: Count) -> Count {
    self.isFull ? full : sample
  }

  /// The arguments of a test at the present depth, where the sample is to be chosen ones.
  public static func cases<Case>(_ full: [Case], sample: [Case]) -> [Case] {
    self.isFull ? full : sample
  }
}

extension Sequence {
  /// All elements at full depth; otherwise the first, the last, and one of each `count` between them.
  ///
  /// The place within each stretch varies, so that a sample does not follow a period of the sequence.
  public func sampled(oneIn count: Int) -> [Element] {
    let all = Array(self)
    guard !TestDepth.isFull else { return all }
    return all.indices.filter { index in
      let offset = (UInt64(index / count) &* 0x9E37_79B9_7F4A_7C15) >> 33
      return index == 0 || index == all.count - 1 || index % count == Int(offset) % count
    }
    .map { all[$0] }
  }
}
