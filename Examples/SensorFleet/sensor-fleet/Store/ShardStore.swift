import Raft
import RaftConcurrency
import RaftFiles
import SensorFleetModel

/// All shards of a server: one log for what is new, and files with blocks of what is old.
///
/// Only the store's thread uses it.
final class ShardStore {
  /// Counters of the records written and the syncs.
  struct Tally: Equatable, Sendable {
    var recordsWritten = 0
    var bytesWritten = 0
    var syncs = 0
    /// Whether the disk has no room for readings.
    var isFull = false
    /// Whether so many records wait in memory to be merged that new readings must wait.
    var isBacklogged = false
    /// Why records are not merged; empty if they are.
    var fault = ""
  }

  /// How much room readings leave for the log of the cluster, and for the records that begin
  /// tenures, in bytes.
  private static let reserve = 16 << 20
  /// How long the disk counts as full after it rejected a write, as with a quota.
  private static let rejectionTime: Duration = .seconds(5)
  /// How often the store asks how much room there is.
  private static let lookInterval: Duration = .milliseconds(50)

  /// The directory of the files with blocks.
  let blockDirectory: String
  let files: any FileSystem
  private let isFilled: @Sendable () -> Bool
  let log: ServerLog
  private(set) var logs: [ShardID: ShardLog]
  var tally = Tally()
  private var rejectedAt: Duration?
  /// When the store last asked how much room there is.
  var lookedAt: Duration?
  /// The index after the last entry that gave up a copy.
  private(set) var dropEnd: UInt64 = 0
  /// How many bytes of records wait until they are merged into blocks.
  var recentBytesMax = 32 << 20
  /// Which values are forgotten.
  var expiry = Expiry() {
    didSet { if self.expiry.time > oldValue.time { self.nextSweep = .zero } }
  }
  /// The number of the newest file with blocks; none is ever used twice.
  var newestFile: UInt64
  /// When to look for something to merge.
  var nextLook: Duration = .zero
  /// When to look for values that are too old, and for files of which little is used.
  var nextSweep: Duration = .zero
  /// Called when entries of the log are on the disk, with the index after the last one.
  var whenDurable: @Sendable (UInt64, StorageError?) -> Void = { _, _ in }

  init(
    _ log: ServerLog, _ logs: [ShardID: ShardLog], newestFile: UInt64, blocks directory: String,
    _ files: any FileSystem,
    isFilled: @escaping @Sendable () -> Bool
  ) {
    self.log = log
    self.logs = logs
    self.blockDirectory = directory
    self.newestFile = newestFile
    self.files = files
    self.isFilled = isFilled
  }

  /// The index of the next entry in the server's log.
  var logEnd: UInt64 { self.log.end }

  /// The log of a shard, which is empty if the server has no copy.
  func log(of shard: ShardID) throws(StoreError) -> ShardLog {
    if let log = self.logs[shard] { return log }
    let log = try ShardLog(of: shard)
    self.logs[shard] = log
    return log
  }

  /// Notes whether there is room for readings; it takes twice as much to end a shortage as to begin
  /// one.
  func lookForRoom() {
    let now = SteadyClock.now
    if let looked = self.lookedAt, now - looked < Self.lookInterval { return }
    self.lookedAt = now
    if let rejected = self.rejectedAt, now - rejected < Self.rejectionTime { return }
    guard let free = try? self.files.availableBytes(at: self.blockDirectory) else { return }
    self.rejectedAt = nil
    self.tally.isFull =
      self.isFilled() || self.log.isShort || free < (self.tally.isFull ? 2 : 1) * Self.reserve
  }

  /// Notes that the disk rejected a file.
  func noteRejection() {
    self.rejectedAt = SteadyClock.now
    self.nextLook = SteadyClock.now + Self.rejectionTime
    self.tally.isFull = true
  }

  /// Adds records to a shard's log, the first of which follows the last one.
  ///
  /// - Returns: `false` if the disk has no room for them. The log is as before then.
  func append(_ records: [ShardRecord], to shard: ShardID) throws(StoreError) -> Bool {
    if self.tally.isFull, records.contains(where: { !$0.payload.isEmpty }) { return false }
    let log = try self.log(of: shard)
    for record in records {
      let entry = LogEntry.record(record, of: shard, acknowledged: log.acknowledged)
      log.append(record, at: self.log.append(entry, whenDurable: self.whenDurable))
      self.tally.bytesWritten += record.size
    }
    self.tally.recordsWritten += records.count
    return true
  }

  /// Removes the records of a shard after this one.
  func truncate(_ shard: ShardID, after sequence: UInt64) throws(StoreError) {
    try self.log(of: shard).truncate(after: sequence)
  }

  /// Removes all records of a shard.
  func drop(_ shard: ShardID) {
    guard let log = self.logs[shard], log.shape.last != .start else { return }
    log.removeAll(at: self.log.append(.dropped(shard), whenDurable: self.whenDurable))
    self.dropEnd = self.log.end
  }

  /// Forgets the entries of the log before this one that blocks have.
  func purge(before end: UInt64) {
    self.log.purge(before: min(end, self.logs.values.compactMap(\.firstNeeded).min() ?? end))
  }

  /// Closes the log; nobody else may use the store any more.
  func close() async {
    await self.log.close()
  }
}
