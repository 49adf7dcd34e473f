import RaftCollections
import SensorFleetModel

/// The records of one shard: old ones merged in blocks on the disk, the others in memory.
///
/// Only the store's thread uses it. Blocks hold only records that were acknowledged, which no later
/// primary contradicts.
final class ShardLog {
  /// A record that no block has.
  private struct Recent {
    /// Its entry in the server's log.
    let index: UInt64
    let record: ShardRecord
  }

  private let shard: ShardID
  /// The entry of the server's log with which this copy began anew.
  private var birth: UInt64 = 0
  private(set) var blocks: [StoredBlock] = []
  private var recent: [Recent] = []
  /// About how many bytes the records without a block take.
  private(set) var recentBytes = 0
  /// The epochs of the records.
  private(set) var shape = LogShape()
  /// How far the records are known to be acknowledged.
  private(set) var acknowledged: UInt64 = 0

  /// The entry with which this copy began anew, if no block records it.
  var birthWithoutBlocks: (shard: ShardID, birth: UInt64)? {
    self.birth > 0 && self.blocks.isEmpty ? (self.shard, self.birth) : nil
  }

  /// The entry of the server's log that must be kept for this shard; `nil` if there is none.
  var firstNeeded: UInt64? { self.recent.first?.index }

  /// Puts together what is on the disk: blocks, and the entries of the server's log.
  init(
    of shard: ShardID, _ blocks: [StoredBlock] = [],
    _ entries: [(index: UInt64, entry: LogEntry)] = []
  ) throws(StoreError) {
    self.shard = shard
    self.birth = blocks.map(\.birth).max() ?? 0
    for (index, entry) in entries {
      switch entry {
      case .dropped:
        self.recent = []
        self.acknowledged = 0
        self.birth = max(self.birth, index)
      case .record(let record, _, let acknowledged):
        let end = self.recent.partitioningIndex { $0.record.point.sequence >= record.first }
        self.recent.removeSubrange(end...)
        self.recent.append(Recent(index: index, record: record))
        self.acknowledged = max(self.acknowledged, acknowledged)
      }
    }
    try self.take(blocks.filter { $0.birth == self.birth })
    let base = self.shape.last.sequence
    self.recent = self.recent.filter { $0.record.point.sequence > base }.map {
      Recent(index: $0.index, record: $0.record.after(base))
    }
    for recent in self.recent { try self.extend(recent.record.first, recent.record.point) }
    self.recentBytes = self.recent.reduce(0) { $0 + $1.record.size }
  }

  /// Chooses the blocks that are in use: a merged one stands before those that it was made of.
  private func take(_ blocks: [StoredBlock]) throws(StoreError) {
    let sorted = blocks.sorted {
      ($0.first, $1.point.sequence, $1.file.number) < ($1.first, $0.point.sequence, $0.file.number)
    }
    for block in sorted where block.point.sequence > self.shape.last.sequence {
      try self.extend(block.first, block.point)
      self.blocks.append(block)
    }
    self.acknowledged = max(self.acknowledged, self.shape.last.sequence)
  }

  private func extend(_ first: UInt64, _ point: LogPoint) throws(StoreError) {
    guard first == self.shape.last.sequence + 1, point.epoch >= self.shape.last.epoch else {
      throw .corrupt("shard \(self.shard): record \(first) does not follow \(self.shape.last)")
    }
    self.shape.append(point)
  }

  // MARK: Writing

  /// Adds the next record, whose entry in the server's log has this index.
  func append(_ record: ShardRecord, at index: UInt64) {
    self.shape.append(record.point)
    self.recent.append(Recent(index: index, record: record))
    self.recentBytes += record.size
  }

  /// Removes all records after this one, which were not acknowledged; durable with the next record.
  func truncate(after sequence: UInt64) throws(StoreError) {
    guard sequence < self.shape.last.sequence else { return }
    while let last = self.recent.last?.record, last.first > sequence {
      self.recentBytes -= last.size
      self.recent.removeLast()
    }
    self.shape.truncate(after: sequence)
    let end = self.recent.last?.record.point ?? self.blocks.last?.point ?? .start
    guard end == self.shape.last else {
      throw .corrupt("shard \(self.shard): a primary contradicts acknowledged record \(end)")
    }
  }

  /// Removes all records; the server's log says so in the entry with this index.
  func removeAll(at index: UInt64) {
    self.birth = index
    self.blocks = []
    self.recent = []
    self.recentBytes = 0
    self.shape = LogShape()
    self.acknowledged = 0
  }

  /// Notes that all records through this one are acknowledged.
  func acknowledge(through sequence: UInt64) {
    self.acknowledged = max(self.acknowledged, sequence)
  }

  // MARK: Reading

  /// The records after this one, up to about `limit` bytes but at least one if there is any.
  func records(after sequence: UInt64, bytes limit: Int) throws(StoreError) -> [ShardRecord] {
    guard sequence < self.shape.last.sequence else { return [] }
    if let block = self.blocks.last, sequence < block.point.sequence {
      let index = self.blocks.partitioningIndex { $0.point.sequence > sequence }
      return [try self.blocks[index].record().after(sequence)]
    }
    let index = self.recent.partitioningIndex { $0.record.point.sequence > sequence }
    var taken = 0
    return self.recent[index...].prefix { recent in
      defer { taken += recent.record.size }
      return taken == 0 || taken + recent.record.size <= limit
    }.map { $0.record.after(sequence) }
  }

  /// What the shard holds through this record, to be read on any thread.
  ///
  /// - Parameter expiry: Values before this time are to be forgotten.
  func content(through sequence: UInt64, expiry: Int64 = .min) -> ShardContent {
    ShardContent(
      blocks: self.blocks,
      payloads: self.recent.prefix { $0.record.point.sequence <= sequence }.map(\.record.payload),
      expiry: expiry)
  }

  // MARK: Merging

  /// Whether an acknowledged record that no block has holds a value before this time.
  func hasRecent(before time: Int64) -> Bool {
    self.recent.lazy.map(\.record).contains { record in
      record.point.sequence <= self.acknowledged && !record.payload.isEmpty
        && SampleBlock.extent(of: record.payload)?.first ?? .max < time
    }
  }

  /// What is to be merged into new blocks.
  ///
  /// - Parameter durable: The entries of the server's log before this one are on the disk.
  func merges(durable: UInt64, _ sweep: inout Sweep) -> [Merge] {
    var merges: [Merge] = []
    for block in self.blocks {
      let merge = sweep.merge(of: block, birth: self.birth)
      // What has no values takes no room but a row: neighbours become one.
      if merge.isForgotten, let last = merges.last, last.isForgotten, last.joins(merge) {
        merges[merges.count - 1].join(merge)
      } else {
        merges.append(merge)
      }
    }
    var fresh: [Merge] = []
    for recent in self.recent
    where recent.index < durable && recent.record.point.sequence <= self.acknowledged {
      let merge = Merge(recent.record, of: self.shard, birth: self.birth)
      if let last = fresh.last, last.joins(merge) {
        fresh[fresh.count - 1].join(merge)
      } else {
        fresh.append(merge)
      }
    }
    // A block that is not larger than what follows it is merged with that: so each value is written
    // a few times, and blocks become large.
    while let next = fresh.first, let last = merges.last, !last.isForgotten, last.joins(next),
      last.count <= next.count
    {
      fresh[0] = merges.removeLast()
      fresh[0].join(next)
    }
    return merges.filter(\.isDue) + fresh
  }

  /// Takes a new block in place of the records and blocks that it was made of.
  ///
  /// Does nothing if the copy of the shard began anew meanwhile.
  func install(_ block: StoredBlock) {
    guard block.birth == self.birth, block.point != .start else { return }
    let first = self.blocks.partitioningIndex { $0.point.sequence >= block.first }
    let end = self.blocks.partitioningIndex { $0.point.sequence > block.point.sequence }
    self.blocks.replaceSubrange(first..<end, with: [block])
    let count = self.recent.partitioningIndex { $0.record.point.sequence > block.point.sequence }
    self.recentBytes -= self.recent[..<count].reduce(0) { $0 + $1.record.size }
    self.recent.removeFirst(count)
  }
}
