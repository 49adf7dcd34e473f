/// The identity of a cluster: 128 random bits, made when it is bootstrapped, and a generation.
///
/// Every message names its cluster, so a wrong address cannot make a node take part in another
/// cluster (etcd#17081). An unsafe recovery raises the ``generation``, which excludes the nodes
/// that were left behind.
public struct ClusterID: Hashable, Sendable {
  /// The first 64 random bits.
  public let high: UInt64
  /// The last 64 random bits.
  public let low: UInt64
  /// How often an unsafe recovery continued the cluster; 0 after bootstrap.
  public let generation: UInt32

  /// Makes an id of these bits.
  public init(high: UInt64, low: UInt64, generation: UInt32 = 0) {
    self.high = high
    self.low = low
    self.generation = generation
  }

  /// Reads the format that ``description`` writes; `nil` if the text has another one.
  public init?(_ text: String) {
    let parts = text.split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
    guard parts[0].utf8.count == 32,
      let high = UInt64(parts[0].prefix(16), radix: 16),
      let low = UInt64(parts[0].suffix(16), radix: 16),
      let generation = parts.count == 1 ? 0 : UInt32(parts[1])
    else { return nil }
    self.init(high: high, low: low, generation: generation)
    // Rejects other spellings, such as with a sign, so that each ID has exactly one text form.
    guard self.description == text else { return nil }
  }
}

extension ClusterID {
  /// Whether a node of this cluster may take part in the other one: they are the same, or the other
  /// is its continuation after a recovery.
  package func admits(_ other: ClusterID) -> Bool {
    self.high == other.high && self.low == other.low && self.generation <= other.generation
  }
}

extension ClusterID: CustomStringConvertible {
  /// 32 hexadecimal digits, followed by `.` and the generation unless it is 0.
  public var description: String {
    let bits = hexadecimal(self.high) + hexadecimal(self.low)
    return self.generation == 0 ? bits : "\(bits).\(self.generation)"
  }
}
