import SensorFleetModel

extension World {
  /// A record, or neighbours of one epoch that were merged.
  struct Record: Equatable {
    /// The number of the first record that it stands for.
    let first: UInt64
    /// The number of the last one, and the epoch of all.
    let point: LogPoint
    /// What was written, each for a moment of its own; nothing in the record that begins a tenure.
    let values: [Int]

    /// The record for a log that has everything through this number; the content stays whole.
    func after(_ sequence: UInt64) -> Record {
      sequence < self.first
        ? self : Record(first: sequence + 1, point: self.point, values: self.values)
    }
  }

  /// The records of one shard on one server, in memory or on the disk.
  struct Log {
    private(set) var records: [Record] = []
    private(set) var shape = LogShape()
    /// How far the records are known to be acknowledged.
    private(set) var acknowledged: UInt64 = 0
    /// What is left of that knowledge when the process ends: each record was stored with it.
    private var noted: UInt64 = 0

    /// The number of the last record.
    var end: UInt64 { self.shape.last.sequence }
    /// Everything that was written and is still here.
    var values: Set<Int> { Set(self.records.lazy.flatMap(\.values)) }

    /// What a primary shows that knows its records to be acknowledged through this one.
    func values(through sequence: UInt64) -> Set<Int> {
      Set(self.records.prefix { $0.point.sequence <= sequence }.lazy.flatMap(\.values))
    }

    /// The next records for a replica that has everything through this number.
    func records(after sequence: UInt64, atMost count: Int = .max) -> [Record] {
      let index = self.records.firstIndex { $0.point.sequence > sequence }
      return self.records[(index ?? self.records.count)...].prefix(count).map {
        $0.after(sequence)
      }
    }

    mutating func append(_ record: Record) {
      self.shape.append(record.point)
      self.records.append(record)
      self.noted = max(self.noted, self.acknowledged)
    }

    mutating func append(_ values: [Int], _ epoch: Epoch) {
      // Only servers with a mistake come here with an epoch that is over.
      guard epoch >= self.shape.last.epoch else { return }
      let point = LogPoint(sequence: self.end + 1, epoch: epoch)
      self.append(Record(first: point.sequence, point: point, values: values))
    }

    /// Notes that the records through this one are acknowledged.
    mutating func acknowledge(through sequence: UInt64) {
      self.acknowledged = max(self.acknowledged, sequence)
    }

    /// Removes what a later primary contradicts: never what is acknowledged, nor a part of a merged
    /// record.
    mutating func truncate(after sequence: UInt64) throws(Breach) {
      guard sequence < self.end else { return }
      guard sequence >= self.acknowledged else {
        throw Breach(
          description: "\(sequence + 1) is cut off, acknowledged is \(self.acknowledged)")
      }
      while let last = self.records.last, last.first > sequence { self.records.removeLast() }
      self.shape.truncate(after: sequence)
      if let last = self.records.last, last.point.sequence > sequence {
        throw Breach(description: "the merged record \(last) is cut off after \(sequence)")
      }
    }

    /// Merges the records at these indexes.
    mutating func merge(_ indices: Range<Int>) {
      let parts = self.records[indices]
      let merged = Record(
        first: parts[indices.lowerBound].first, point: parts[indices.upperBound - 1].point,
        values: Set(parts.flatMap(\.values)).sorted())
      self.records.replaceSubrange(indices, with: [merged])
      // Only what is acknowledged is merged, so the merged record says it, too.
      self.noted = max(self.noted, merged.point.sequence)
    }

    /// The log as the next process finds it.
    var reopened: Log {
      var log = self
      log.acknowledged = self.noted
      return log
    }
  }
}

extension World {
  /// A server merges some neighbours that its disk has, and that it knows to be acknowledged.
  mutating func merge(_ shard: ShardID, at id: ServerID) {
    guard self.processes[id]!.isRunning, var replica = self.processes[id]!.replicas[shard] else {
      return
    }
    if let tenure = replica.tenure { replica.log.acknowledge(through: tenure.acknowledged) }
    defer { self.processes[id]!.replicas[shard] = replica }
    let records = replica.log.records
    guard let first = self.random.pick(Array(records.indices)) else { return }
    let limit = self.flaw == .mergesWhatIsNotAcknowledged ? .max : replica.log.acknowledged
    let count = records[first...].prefix(2 + self.random.roll(6)).prefix {
      $0.point.epoch == records[first].point.epoch && $0.point.sequence <= limit
    }.count
    let indices = first..<(first + count)
    guard count > 1, replica.disk.records.count >= indices.upperBound,
      replica.disk.records[indices] == records[indices]
    else { return }
    replica.log.merge(indices)
    replica.disk.merge(indices)
    self.mergedCount += 1
  }
}
