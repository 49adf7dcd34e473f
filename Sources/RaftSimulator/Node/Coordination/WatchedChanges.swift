import Raft
import RaftCoordination

/// A watch leaves nothing out unless it says so.
///
/// **Invariant:** a watch delivers every transaction that changes a key with its prefix, in order,
/// each once; or it says that the reader is too far behind, and does so only if more has changed
/// since than the servers keep.
struct WatchedChanges {
  /// How many changes the servers keep.
  private static let kept = 10_000

  /// How far a reader has come.
  struct Position {
    /// How many transactions lie behind it.
    fileprivate var count = 0
    /// The revision from which on it watches.
    var revision: UInt64 = 0
  }

  private struct Transaction {
    let revision: UInt64
    let changes: [Coordination.Change]
    /// How many changes there were before it.
    let before: Int
  }

  private var transactions: [Transaction] = []
  private var keys: [String: [UInt8]] = [:]
  private var count = 0

  /// A command took effect.
  mutating func applied(_ outcome: CoordinationOutcome) {
    guard case .commit(let transaction) = outcome.command, case .committed = outcome.response
    else { return }
    var changes: [Coordination.Change] = []
    for change in transaction.changes {
      let former = self.keys.removeValue(forKey: change.key)
      self.keys[change.key] = change.value
      // Nothing happens to an absent key that is removed.
      if change.value != nil || former != nil { changes.append(change) }
    }
    guard !changes.isEmpty else { return }
    self.transactions.append(
      Transaction(
        revision: outcome.context.logID.index.rawValue, changes: changes, before: self.count))
    self.count += changes.count
  }

  /// The transaction that a reader must get next; `nil` if it has everything.
  private func next(under prefix: String, after position: Position) -> (Int, [Coordination.Change])?
  {
    for (offset, transaction) in self.transactions[position.count...].enumerated() {
      let changes = transaction.changes.filter { $0.key.hasPrefix(prefix) }
      if !changes.isEmpty { return (position.count + offset, changes) }
    }
    return nil
  }

  /// Whether a reader has got everything.
  func isComplete(under prefix: String, at position: Position) -> Bool {
    self.next(under: prefix, after: position) == nil
  }

  /// A reader got something.
  func delivered(
    _ event: ChangeWatch.Event, under prefix: String, after position: inout Position
  ) throws(Finding) {
    switch event {
    case .commit(let commit):
      let next = self.next(under: prefix, after: position)
      guard let next, self.transactions[next.0].revision == commit.revision,
        next.1 == commit.changes
      else {
        throw Finding(
          .watchedChanges,
          "after \(position.revision) a watch of \(prefix) delivers \(commit.revision) with "
            + "\(ValueFormatter.brief(commit.changes)); next is "
            + (next.map { "\(self.transactions[$0.0].revision) with \(ValueFormatter.brief($0.1))" }
              ?? "nothing"))
      }
      position = Position(count: next.0 + 1, revision: commit.revision)
    case .gap(let revision):
      let passed =
        position.count < self.transactions.count ? self.transactions[position.count].before : 0
      guard revision > position.revision, self.count - passed > Self.kept else {
        throw Finding(
          .watchedChanges,
          "a watch of \(prefix) passes over what came from \(position.revision) to \(revision), "
            + "though all \(self.count - passed) changes are kept")
      }
      let count = self.transactions.prefix { $0.revision <= revision }.count
      position = Position(count: count, revision: revision)
    }
  }

  /// The keys that have a prefix, as of now.
  func keys(under prefix: String) -> [String: [UInt8]] {
    self.keys.filter { $0.key.hasPrefix(prefix) }
  }
}
