public import RaftEngine

/// A record of the write-ahead log.
public enum LogRecord: Hashable, Sendable {
  /// The node's vote is now this one.
  case vote(Vote)
  /// Entries were appended.
  case entries(EntryBlock)
  /// All entries after this position were removed; all if it is `nil`.
  case truncate(after: LogID?)
  /// All entries through this position were removed.
  case purge(through: LogID)
  /// The log is committed through this position.
  case commitWatermark(LogID)
  /// A snapshot through this position, with a content of this hash, replaced the log.
  case snapshotInstalled(through: LogID, contentHash: UInt64)
  /// Confirms that all records before it are synced.
  case seal
  /// The node now belongs to this cluster.
  case cluster(ClusterID)
  /// The segment is complete; this is its index.
  case index(SegmentIndex)
  /// In a shared log: the group has this state from now on; `nil` if it is removed.
  case replica(ReplicaState?)

  /// The numbers of the kinds in the format.
  public enum Kind: UInt8, Hashable, Sendable, CaseIterable {
    /// See ``LogRecord/vote(_:)``.
    case vote = 1
    /// See ``LogRecord/entries(_:)``.
    case entries = 2
    /// See ``LogRecord/truncate(after:)``.
    case truncate = 3
    /// See ``LogRecord/purge(through:)``.
    case purge = 4
    /// See ``LogRecord/commitWatermark(_:)``.
    case commitWatermark = 5
    /// See ``LogRecord/snapshotInstalled(through:contentHash:)``.
    case snapshotInstalled = 6
    /// See ``LogRecord/seal``.
    case seal = 7
    /// See ``LogRecord/cluster(_:)``.
    case cluster = 8
    /// See ``LogRecord/index(_:)``.
    case index = 9
    /// See ``LogRecord/replica(_:)``.
    case replica = 10
  }

  /// The kind of the record.
  public var kind: Kind {
    switch self {
    case .vote: .vote
    case .entries: .entries
    case .truncate: .truncate
    case .purge: .purge
    case .commitWatermark: .commitWatermark
    case .snapshotInstalled: .snapshotInstalled
    case .seal: .seal
    case .cluster: .cluster
    case .index: .index
    case .replica: .replica
    }
  }
}

extension ByteWriter {
  /// Writes the body of a record.
  mutating func write(body record: LogRecord) {
    switch record {
    case .vote(let vote): self.write(vote)
    case .entries(let block): self.write(block)
    case .truncate(let last): self.write(last)
    case .purge(let logID): self.write(logID)
    case .commitWatermark(let logID): self.write(logID)
    case .snapshotInstalled(let logID, let contentHash):
      self.write(logID)
      self.write(contentHash)
    case .seal: break
    case .cluster(let cluster): self.write(cluster)
    case .index(let index): self.write(index)
    case .replica(let state): self.write(state)
    }
  }
}

extension ByteReader {
  /// Reads the body of a record of this kind, up to the end of the input.
  mutating func readRecordBody(of kind: LogRecord.Kind) throws(CodecError) -> LogRecord {
    let record: LogRecord
    switch kind {
    case .vote: record = .vote(try self.readVote())
    case .entries: record = .entries(try self.readEntryBlock())
    case .truncate: record = .truncate(after: try self.readOptionalLogID())
    case .purge: record = .purge(through: try self.readLogID())
    case .commitWatermark: record = .commitWatermark(try self.readLogID())
    case .snapshotInstalled:
      record = .snapshotInstalled(
        through: try self.readLogID(), contentHash: try self.readUInt64("a snapshot's hash"))
    case .seal: record = .seal
    case .cluster: record = .cluster(try self.readClusterID())
    case .index: record = .index(try self.readSegmentIndex())
    case .replica: record = .replica(try self.readReplicaState())
    }
    try self.expectEnd(of: "a record's body")
    return record
  }
}
