/// The epochs of the records in a shard's log, without their content.
package struct LogShape: Equatable, Sendable {
  private struct Run: Equatable {
    let first: UInt64
    let epoch: Epoch
  }

  private var runs: [Run] = []
  /// The last record; ``LogPoint/start`` for an empty log.
  package private(set) var last = LogPoint.start

  /// Creates an empty log.
  package init() {}

  /// Adds a record, or several of one epoch that were merged, of which this is the last.
  package mutating func append(_ point: LogPoint) {
    precondition(
      point.sequence > self.last.sequence && point.epoch >= self.last.epoch,
      "\(point) does not follow \(self.last)")
    if self.runs.last?.epoch != point.epoch {
      self.runs.append(Run(first: self.last.sequence + 1, epoch: point.epoch))
    }
    self.last = point
  }

  /// Removes all records after this one.
  package mutating func truncate(after sequence: UInt64) {
    guard sequence < self.last.sequence else { return }
    while let run = self.runs.last, run.first > sequence { self.runs.removeLast() }
    self.last = LogPoint(sequence: sequence, epoch: self.runs.last?.epoch ?? .zero)
    if sequence == 0 { self.last = .start }
  }

  /// The position of the record with this number, which may be 0; `nil` if there is none.
  package func point(at sequence: UInt64) -> LogPoint? {
    guard sequence <= self.last.sequence else { return nil }
    guard sequence > 0, let run = self.runs.last(where: { $0.first <= sequence }) else {
      return .start
    }
    return LogPoint(sequence: sequence, epoch: run.epoch)
  }

  /// The number before the first record of the epoch that wrote this one.
  package func beforeEpoch(of sequence: UInt64) -> UInt64 {
    guard let run = self.runs.last(where: { $0.first <= sequence }) else { return 0 }
    return run.first - 1
  }

  /// How far the records after `previous` are of this epoch, at most through `sequence`.
  package func reach(of epoch: Epoch, after previous: UInt64, through sequence: UInt64) -> UInt64 {
    guard let index = self.runs.lastIndex(where: { $0.first <= previous + 1 }),
      self.runs[index].epoch == epoch, previous < self.last.sequence
    else { return previous }
    let next = index + 1 < self.runs.count ? self.runs[index + 1].first : self.last.sequence + 1
    return min(sequence, next - 1)
  }
}
