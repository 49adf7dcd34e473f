/// A position in a shard's log: a record's number and the epoch in which it was written.
///
/// An epoch has one primary, and only one process of it, so no two records have the same position.
package struct LogPoint: Hashable, Sendable, CustomStringConvertible {
  /// The record's number, from 1 on.
  package let sequence: UInt64
  /// The epoch in which it was written.
  package let epoch: Epoch

  /// The position before the first record.
  package static let start = LogPoint(sequence: 0, epoch: .zero)

  /// Creates a position.
  package init(sequence: UInt64, epoch: Epoch) {
    self.sequence = sequence
    self.epoch = epoch
  }

  package var description: String { "\(self.sequence)@\(self.epoch)" }
}
