public import Raft

/// How a file store uses its disk and its memory.
public struct FileStoreConfiguration: Hashable, Sendable {
  /// The size in bytes at which the log continues in a new segment; 48 MiB unless set.
  ///
  /// Purged entries free space by whole segments. A batch of writes is never split, so a segment
  /// may be larger. A start reads one segment completely at most.
  public var segmentSize: Int
  /// How space for segments is allocated; ``SegmentAllocation/prewritten`` unless set.
  public var segmentAllocation: SegmentAllocation
  /// How many bytes are reserved for a full disk; 8 MiB unless set, 0 for none.
  ///
  /// When less than this is free beside the reserve, ``FileLogStore/shortage`` reports it, and the
  /// node accepts no more data until there is space again. Deletions, entries accepted before,
  /// votes, truncations and purges are still written, if necessary into the space of the reserve.
  public var reserveSize: Int
  /// How many bytes of the newest entries stay in memory; 32 MiB unless set.
  ///
  /// Reading them needs no disk access. Entries that are not yet durable stay in memory in any
  /// case.
  public var tailSize: Int
  /// How many of the newest snapshots are kept; 2 unless set, at least 1, and 1 on a nearly full disk.
  public var snapshotCount: Int
  /// After how long without a write the store appends a seal; 100 ms unless set, never if `nil`.
  ///
  /// The seal makes it possible to tell corruption of the last write from an unfinished write.
  public var sealDelay: Duration?
  /// At how many bytes a second complete segments and the newest snapshot are read again to find
  /// corruption; 1 MiB unless set, `nil` to switch it off.
  ///
  /// A host, or a server that repairs itself, also reads the segment that is being written; while
  /// that is intact, at most once in ``segmentSize`` / `scrubRate` seconds. See
  /// ``FileLogStore/reportDamage(to:)``.
  public var scrubRate: Int?
  /// The incarnation of a new directory; random if `nil`.
  ///
  /// An existing directory keeps its own. Only tests have a reason to set it: two incarnations of a
  /// node must never have the same number.
  public var newIncarnation: Incarnation?
  /// Whether a corrupt identity file or snapshot is restored while the store opens, if that is possible.
  ///
  /// Turn it on if you open the store for a server that repairs corruption, which reports the correction.
  public var correctsIdentity = false

  /// Creates settings for a file store.
  ///
  /// - Precondition: the sizes, the count and the rate are positive; the reserve may be 0.
  public init(
    segmentSize: Int = 48 << 20, segmentAllocation: SegmentAllocation = .prewritten,
    reserveSize: Int = 8 << 20, tailSize: Int = 32 << 20, snapshotCount: Int = 2,
    sealDelay: Duration? = .milliseconds(100),
    scrubRate: Int? = 1 << 20, newIncarnation: Incarnation? = nil
  ) {
    precondition(
      segmentSize > 0 && reserveSize >= 0 && tailSize > 0 && snapshotCount > 0
        && scrubRate.map { $0 > 0 } ?? true,
      "segments of \(segmentSize), a reserve of \(reserveSize), a tail of \(tailSize), "
        + "\(snapshotCount) snapshots, scrubbing at \(scrubRate ?? 0)")
    self.segmentSize = segmentSize
    self.segmentAllocation = segmentAllocation
    self.reserveSize = reserveSize
    self.tailSize = tailSize
    self.snapshotCount = snapshotCount
    self.sealDelay = sealDelay
    self.scrubRate = scrubRate
    self.newIncarnation = newIncarnation
  }
}

/// How the space for segments is allocated.
public enum SegmentAllocation: Hashable, Sendable {
  /// Zeros are written ahead of the log, and up to 16 purged segments are kept and overwritten.
  ///
  /// A sync costs a fraction of what it costs while a file grows, and a full disk is noticed before
  /// a write instead of within one.
  case prewritten
  /// A file grows as it is written, and is removed when its entries are purged.
  ///
  /// For file systems that never overwrite a block in place, where writing ahead is useless.
  case asWritten
}
