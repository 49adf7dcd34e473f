package import Raft
package import RaftCodec

extension LogBatch {
  /// An upper estimate of the size of the batch's records, in bytes.
  var estimatedSize: Int {
    self.operations.reduce(256) { $0 + $1.estimatedSize }
  }

  /// The newest purge that has the same effect if it is written before the batch.
  ///
  /// It follows no truncation, and covers only entries through `last`, which are written already.
  func independentPurge(after last: LogID?) -> LogID? {
    var newest: LogID?
    for operation in self.operations {
      if case .truncate = operation { break }
      if case .purge(let logID) = operation, logID.index < last.nextIndex { newest = logID }
    }
    return newest
  }

  /// Removes the purges that this one includes.
  mutating func removePurges(through purged: LogID) {
    self.operations.removeAll {
      if case .purge(let logID) = $0 { logID.index <= purged.index } else { false }
    }
  }
}

extension LogOperation {
  /// An upper estimate of the record's size in bytes; too small only for large memberships.
  var estimatedSize: Int {
    switch self {
    case .entries(let slice): slice.byteCount + 4 * slice.count + 128
    case .adopt, .vote, .truncate, .purge: 128
    // A batch writes one commit mark, which its own estimate includes.
    case .note: 0
    }
  }

  /// The record of this write.
  var record: LogRecord {
    switch self {
    case .adopt(let cluster): .cluster(cluster)
    case .vote(let vote): .vote(vote)
    case .entries(let slice): .entries(EntryBlock(slice))
    case .truncate(let last): .truncate(after: last)
    case .purge(let logID): .purge(through: logID)
    case .note(let committed): .commitWatermark(committed)
    }
  }
}

extension EntryBlock {
  /// The entries of a slice, sharing its bytes.
  package init(_ slice: EntrySlice) {
    self.init(
      run: slice.run, bytes: slice.chunk.bytes, ends: slice.chunk.ends, offsets: slice.offsets)
  }
}
