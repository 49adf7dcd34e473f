/// What a replica does with records from a primary.
package enum AppendDecision: Equatable, Sendable {
  /// The sender is no longer the primary, or may not be; this is the latest epoch that the replica
  /// knows.
  case reject(known: Epoch)
  /// The record before the first one is missing or differs; the logs may agree through this number.
  case mismatch(agreesThrough: UInt64)
  /// Remove all records after `keep`, then store all new records but the first `known` ones.
  case store(keep: UInt64, known: Int)

  /// Decides about records that follow `previous` in the log of an epoch's primary.
  ///
  /// Existing records stay, unless a record of another epoch contradicts them. So an old message
  /// that arrives late does no harm.
  ///
  /// A record may stand for several that were merged: all after the one before it, of one epoch. A
  /// replica that has some of them keeps those, and adds the whole content, which repeats them.
  ///
  /// A process that has just begun does not know which epochs the former one saw. It must take
  /// nothing until it has applied the log through its own start, which is later than all of them:
  /// otherwise it helps a primary whose time is over to acknowledge what others have cut off.
  ///
  /// - Parameters:
  ///   - epoch: The epoch in which the records were sent.
  ///   - known: The latest epoch that this replica knows; `nil` until its process has applied its own
  ///     start.
  ///   - previous: The record before the first one.
  ///   - records: The positions of the records, in order.
  ///   - shape: The replica's log.
  package init(
    epoch: Epoch, known: Epoch?, previous: LogPoint, records: [LogPoint], in shape: LogShape
  ) {
    let latest = max(known ?? .zero, shape.last.epoch)
    guard known != nil, epoch >= latest else {
      self = .reject(known: latest)
      return
    }
    guard let here = shape.point(at: previous.sequence) else {
      self = .mismatch(agreesThrough: shape.last.sequence)
      return
    }
    guard here == previous else {
      self = .mismatch(agreesThrough: shape.beforeEpoch(of: previous.sequence))
      return
    }
    let count = records.prefix { shape.point(at: $0.sequence) == $0 }.count
    guard count < records.count else {
      self = .store(keep: shape.last.sequence, known: count)
      return
    }
    let end = count > 0 ? records[count - 1].sequence : previous.sequence
    let next = records[count]
    self = .store(
      keep: shape.reach(of: next.epoch, after: end, through: next.sequence), known: count)
  }
}
