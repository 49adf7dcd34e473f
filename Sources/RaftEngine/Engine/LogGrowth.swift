/// The rule that triggers a snapshot by the size of the log.
///
/// The cost of snapshots is then proportional to the writes, whatever the size of the state. With a
/// factor of 2, half a byte of snapshot is written for each byte of log, and a growing state is
/// written again when it has tripled.
package struct SnapshotGrowth: Hashable, Sendable {
  /// The length of the log at which a snapshot is due, as a multiple of the last snapshot's length.
  package var factor = 2
  /// The shortest log that makes a snapshot due, in bytes.
  package var byteCountMin = 16 << 20

  package init(factor: Int = 2, byteCountMin: Int = 16 << 20) {
    self.factor = factor
    self.byteCountMin = byteCountMin
  }

  /// The length of the log at which the next snapshot is due.
  func limit(after snapshotSize: UInt64) -> Int {
    let (product, overflow) = Int(clamping: snapshotSize).multipliedReportingOverflow(
      by: self.factor)
    return overflow ? .max : max(product, self.byteCountMin)
  }
}

/// The length of the log after the newest snapshot.
struct LogGrowth: Hashable {
  /// The rule; `nil` if no snapshot becomes due by growth.
  private let rule: SnapshotGrowth?
  /// The applied entries after the newest snapshot, in bytes.
  private(set) var byteCount = 0
  /// The length of that snapshot.
  private(set) var snapshotSize = 0
  /// `byteCount` when the last attempt to build a snapshot began.
  private var tried = 0
  /// `byteCount` at which the next attempt begins.
  private var limit = Int.max
  /// The sizes of entries before and after the snapshot.
  var sizes = LogSizes()
  /// The size of the state if snapshots are marks, which do not contain it.
  private(set) var stateSize: Int?
  /// The mean size of the entries before the last snapshot that was built.
  private var entrySize = 1
  /// How many bytes of log are cheaper to keep for a lagging peer than another snapshot is to send.
  private(set) var bytesForPeers = 0

  /// Starts to count after a snapshot of this size.
  init(_ rule: SnapshotGrowth?, snapshotSize: UInt64) {
    self.rule = rule
    self.restart(snapshotSize: snapshotSize)
  }

  /// Whether the next snapshot is due.
  @inline(__always)
  var isDue: Bool { self.byteCount >= self.limit }

  /// Counts bytes that were applied.
  @inline(__always)
  mutating func add(_ byteCount: Int) {
    self.byteCount &+= byteCount
  }

  /// Notes that a snapshot is being built.
  ///
  /// If that fails, the next attempt is due after `byteCountMin` more bytes, and not when the log
  /// has doubled.
  mutating func attempt() {
    self.tried = self.byteCount
    if let rule = self.rule { self.limit = self.byteCount + rule.byteCountMin }
  }

  /// Notes that the snapshot of the last attempt is complete.
  mutating func succeed(snapshotSize: UInt64) {
    self.bytesForPeers = SnapshotGrowth(byteCountMin: 64 << 20).limit(after: snapshotSize)
    self.snapshotSize = Int(min(snapshotSize, 1 << 58))
    self.byteCount -= self.tried
    self.tried = 0
    if let rule = self.rule { self.limit = rule.limit(after: snapshotSize) }
  }

  /// Computes the mean entry size of the last attempt; call it before ``succeed(snapshotSize:)``.
  mutating func measure(entryCount: Int) {
    self.entrySize = max(1, self.tried / max(1, entryCount))
  }

  /// Notes that the newest snapshot is a mark.
  mutating func mark(size: UInt64, stateSize: UInt64) {
    self.stateSize = Int(min(stateSize, 1 << 60))
    if let rule = self.rule { self.limit = rule.limit(after: size) }
  }

  /// For a durable machine: how many bytes of log are kept before a mark, always and for a lagging
  /// peer.
  ///
  /// Sending the state costs far more than keeping these. The second limit leaves room for the
  /// entries that are written while the state is sent.
  var keptBytes: (always: Int, forPeers: Int)? {
    self.stateSize.map { (32 << 20 + $0 / 10, 256 << 20 + 2 * $0) }
  }

  /// About how many entries fit into this many bytes.
  func entryCount(of byteCount: Int?) -> Int { (byteCount ?? 0) / self.entrySize }

  /// Notes that a received snapshot of this size replaced the state.
  mutating func restart(snapshotSize: UInt64) {
    self.clear()
    self.succeed(snapshotSize: snapshotSize)
  }

  /// Notes that the newest snapshot contains all that was applied.
  mutating func clear() {
    self.byteCount = 0
    self.tried = 0
  }
}
