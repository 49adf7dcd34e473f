internal import Raft
internal import RaftCodec

/// The state of a log apart from its entries.
///
/// The writer updates it with each record written, recovery with each record read. Each new segment
/// begins with it, so earlier segments are needed only for their entries.
struct LogState: Hashable, Sendable {
  var cluster: ClusterID?
  var vote: Vote?
  var purged: LogID?
  var last: LogID?
  var committed: LogID?

  /// Applies a record.
  mutating func apply(_ record: LogRecord) {
    switch record {
    case .cluster(let cluster): self.cluster = cluster
    case .vote(let vote): self.vote = vote
    case .entries(let block): self.append(block.run)
    case .truncate(let last): self.truncate(after: last)
    case .purge(let logID): self.purge(through: logID)
    case .commitWatermark(let logID): self.committed = logID
    case .snapshotInstalled, .seal, .index, .replica: break
    }
  }

  /// Applies a record of entries.
  mutating func append(_ run: EntryRun) {
    self.last = run.lastLogID
  }

  /// The records at the beginning of a new segment; the header states the cluster and the last
  /// position.
  var prelude: [LogRecord] {
    var records: [LogRecord] = []
    if let vote = self.vote { records.append(.vote(vote)) }
    if let purged = self.purged { records.append(.purge(through: purged)) }
    if let committed = self.committed { records.append(.commitWatermark(committed)) }
    return records
  }

  private mutating func truncate(after position: LogID?) {
    guard position.nextIndex < self.last.nextIndex else { return }
    self.last = position
  }

  private mutating func purge(through logID: LogID) {
    self.purged = logID
    if self.last.nextIndex <= logID.index.next { self.last = logID }
  }
}
