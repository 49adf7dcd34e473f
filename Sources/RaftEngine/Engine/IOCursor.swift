/// The numbers of the last submitted and the last durable write, and how far the log is durable.
package struct IOCursor: Hashable, Sendable {
  /// The number of the last write submitted.
  package private(set) var submitted: UInt64 = 0
  /// The number of the last write known to be durable.
  package private(set) var flushed: UInt64 = 0
  /// The last index whose current entry is durable.
  package private(set) var durable: LogIndex?
  /// Since when writes have been pending without any completing; `nil` while all are durable.
  package private(set) var waitingSince: Instant?
  /// Writes through this number may contain entries that were truncated since.
  private var cutAt: UInt64 = 0

  package init(durable: LogIndex?) {
    self.durable = durable
  }

  /// Numbers the next write.
  mutating func submit(vote: Vote, logID: LogID?, at now: Instant) -> IOID {
    self.submitted += 1
    if self.waitingSince == nil { self.waitingSince = now }
    return IOID(sequence: self.submitted, vote: vote, logID: logID)
  }

  /// Records a truncation after this index, so that completions of earlier writes do not mark the
  /// replacing entries as durable.
  mutating func cut(after index: LogIndex?) {
    self.cutAt = self.submitted
    guard let durable = self.durable else { return }
    self.durable = index.map { min($0, durable) }
  }

  /// Notes that a snapshot makes everything through this index durable.
  mutating func covered(through index: LogIndex) {
    self.durable = max(self.durable ?? index, index)
  }

  /// Records that a write is durable; `false` if that was already known, or it was never submitted.
  mutating func flush(_ io: IOID, at now: Instant) -> Bool {
    guard io.sequence > self.flushed, io.sequence <= self.submitted else { return false }
    self.flushed = io.sequence
    self.waitingSince = self.flushed < self.submitted ? now : nil
    if io.sequence > self.cutAt, let logID = io.logID {
      self.covered(through: logID.index)
    }
    return true
  }
}
