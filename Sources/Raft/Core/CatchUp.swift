/// Tracks whether members keep up with the cluster, by time since entries can have any size.
///
/// A member is current if it has every entry that was committed one to two periods ago. After a
/// start, or a time without a leader, it must first reach the commit index at that time.
struct CatchUp {
  /// The length of a period in nanoseconds.
  static let period: Int64 = 2_500_000_000

  /// A current member has all entries before this index.
  ///
  /// After a start, or a time without a leader, it is `nil` until the next leader has committed one.
  private(set) var dueIndex: LogIndex?
  /// Whether this node's machine has been current at some time since the start.
  private(set) var hasCaughtUp = false
  private var next: (index: LogIndex, at: Instant)?
  private var contactEnd = Instant(nanoseconds: .min)

  /// Follows the engine; it is called at the end of each turn.
  ///
  /// - Parameters:
  ///   - committed: The cluster's commit index; `nil` until the present leader has committed an
  ///     entry.
  ///   - applied: The last entry that this node's machine has applied.
  ///   - contactEnd: Until when this node has contact with a leader; `nil` if it has none.
  ///   - now: The time of the turn.
  mutating func note(committed: LogIndex?, applied: LogID?, contactEnd: Instant?, at now: Instant) {
    if self.contactEnd <= now { self.next = nil }
    self.contactEnd = contactEnd ?? now
    if now < self.contactEnd, self.next == nil { self.dueIndex = nil }
    if now < self.contactEnd, let committed, self.next?.at ?? now <= now {
      // A message may name the highest possible index.
      let end = min(committed, LogIndex(.max - 1)).next
      self.dueIndex = self.next?.index ?? end
      self.next = (end, now.advanced(byNanoseconds: Self.period))
    }
    if !self.hasCaughtUp, let dueIndex { self.hasCaughtUp = applied.nextIndex >= dueIndex }
  }
}
