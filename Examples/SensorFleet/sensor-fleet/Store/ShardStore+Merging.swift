import RaftConcurrency
import RaftFiles
import SensorFleetModel

extension ShardStore {
  /// How often the store looks for something to merge.
  private static let lookInterval: Duration = .milliseconds(100)
  /// How often files are looked through for values that are too old.
  private static let sweepInterval: Duration = .seconds(60)
  /// How soon they are looked through again while there is work.
  private static let sweepPause: Duration = .milliseconds(500)

  /// The work of one round, to be done on another thread.
  struct MergingRound: Sendable {
    fileprivate let merges: [Merge]
    /// Copies that began anew and have no blocks: what older files have of them must stay
    /// forgotten.
    fileprivate let births: [(shard: ShardID, birth: UInt64)]
    /// The end of the server's log when the round began.
    fileprivate let logEnd: UInt64
    fileprivate let directory: String
    fileprivate let number: UInt64
    fileprivate let files: any FileSystem

    /// Writes all new blocks into one file; `nil` if the disk has no room for it.
    func run() throws(StoreError) -> [StoredBlock]? {
      var records = self.births.map { (shard: $0, birth: $1, record: ShardRecord.none) }
      for merge in self.merges {
        records.append((merge.shard, merge.birth, try merge.record()))
      }
      do throws(FileError) {
        return try BlockFile.write(records, in: self.directory, number: self.number, self.files)
      } catch {
        guard error.code == .noSpace else { throw .file(error) }
        return nil
      }
    }
  }

  /// What should be merged now; `nil` if nothing.
  ///
  /// - Parameter durable: The entries of the server's log before this one are on the disk.
  func nextMergingRound(durable: UInt64) -> MergingRound? {
    let now = SteadyClock.now
    // A file must not say that a copy began anew before the log does.
    guard now >= self.nextLook, self.dropEnd <= durable else { return nil }
    self.nextLook = now + Self.lookInterval
    let isSweep = now >= self.nextSweep
    if isSweep { self.nextSweep = now + Self.sweepInterval }
    let isLogLong = self.recentBytes > self.recentBytesMax
    guard isSweep || isLogLong else { return nil }
    var sweep = Sweep()
    if isSweep {
      // A full disk takes no values, but the rows that say which blocks are forgotten.
      let budget = self.tally.isFull ? 0 : max(1, self.recentBytesMax)
      sweep = Sweep(expiry: self.expiry, poor: self.poorFiles, budget: budget)
    }
    // Old values leave the log for blocks first, and these at the next sweep.
    let expiry = sweep.expiry.time
    let hasOld = expiry > .min && self.logs.values.contains { $0.hasRecent(before: expiry) }
    let takesLog = (isLogLong || hasOld) && !(isSweep && self.tally.isFull)
    let merges = self.logs.values.flatMap { $0.merges(durable: takesLog ? durable : 0, &sweep) }
    if hasOld || sweep.hasWork { self.nextSweep = now + Self.sweepPause }
    guard !merges.isEmpty else { return nil }
    self.newestFile += 1
    return MergingRound(
      merges: merges, births: self.logs.values.compactMap(\.birthWithoutBlocks),
      logEnd: self.logEnd, directory: self.blockDirectory, number: self.newestFile,
      files: self.files)
  }

  /// Whether merging has fallen so far behind that memory would grow without limit.
  var isBacklogged: Bool { self.recentBytes > 3 * max(self.recentBytesMax, 4 << 20) }

  private var recentBytes: Int { self.logs.values.reduce(0) { $0 + $1.recentBytes } }

  /// The files that shards use less than half of.
  private var poorFiles: Set<UInt64> {
    var used: [UInt64: (bytes: Int, of: Int)] = [:]
    for block in self.logs.values.lazy.flatMap(\.blocks) {
      used[block.file.number, default: (0, block.file.size)].bytes += block.size
    }
    return Set(used.filter { 2 * $0.value.bytes < $0.value.of }.keys)
  }

  /// Takes the blocks of a round in place of what they were made of.
  ///
  /// - Parameters:
  ///   - blocks: `nil` if the disk had no room for them.
  ///   - durable: The entries of the server's log before this one are on the disk.
  func install(
    _ blocks: [StoredBlock]?, of round: MergingRound, durable: UInt64
  ) throws(StoreError) {
    guard let blocks else { return self.noteRejection() }
    for block in blocks { self.logs[block.shard]?.install(block) }
    self.purge(before: round.logEnd)
    // Until the disk knows that a copy was given up, a start needs its blocks.
    guard self.dropEnd <= durable else { return }
    try Self.removeUnused(self.logs, newest: self.newestFile, in: self.blockDirectory, self.files)
  }
}
