public import Raft
import RaftConcurrency

/// A log and a vote in memory; they end with the process.
///
/// Every successful write is durable when its call returns, so completions are only called for
/// failures. Payloads are never copied.
///
/// After a restart of the process a node has another `Incarnation`. Within one process the store
/// can be used again: after ``close()``, ``load()`` opens it with its content, so a test can stop a
/// node and start it again.
///
/// All methods may be called from any thread.
public final class MemoryLogStore: LogStore {
  private struct State: Sendable {
    var stored: StoredLog
    var cache = EntryCache()
    var isClosed = false
  }

  private let state: Guarded<State>

  /// Creates an empty store; its incarnation is random unless given.
  public init(incarnation: Incarnation? = nil) {
    let instance = incarnation ?? Incarnation(.random(in: .min ... .max))
    self.state = Guarded(State(stored: StoredLog(incarnation: instance)))
  }

  /// Returns the content of the store; opens it again if it was closed.
  public func load() async throws(StorageError) -> StoredLog {
    self.state.withLock { state in
      state.isClosed = false
      var stored = state.stored
      (stored.purged, stored.last) = (state.cache.purged, state.cache.last)
      return stored
    }
  }

  /// Binds the store to a cluster; durable on return.
  public func adopt(_ cluster: ClusterID, completion: IOCompletion) -> Durability {
    self.write(completion) { $0.stored.cluster = cluster }
  }

  /// Replaces the vote; durable on return.
  public func save(_ vote: Vote, completion: IOCompletion) -> Durability {
    self.write(completion) { $0.stored.vote = vote }
  }

  /// Appends entries; durable on return.
  ///
  /// - Precondition: the first entry follows the last one in the store.
  public func append(_ entries: EntrySlice, completion: IOCompletion) -> Durability {
    self.write(completion) { $0.cache.append(entries) }
  }

  /// Removes all entries after this position; all if it is `nil`.
  ///
  /// - Precondition: the position is not purged, and the entry at its index, if there is one, has
  ///   this position.
  public func truncate(after last: LogID?) {
    self.change { state in
      if let last {
        if let purged = state.cache.purged {
          precondition(last.index >= purged.index, "truncation after \(last), purged to \(purged)")
        }
        for entry in state.cache.entries(from: last.index, through: last.index, byteLimit: 0) {
          precondition(entry.lastLogID == last, "truncation after \(last), which is \(entry)")
        }
      }
      state.cache.truncate(after: last)
    }
  }

  /// Removes all entries through this position, which may be beyond the last one.
  ///
  /// Does nothing if they are purged already.
  public func purge(through logID: LogID) {
    self.change { $0.cache.purge(through: logID) }
  }

  /// Notes the committed position.
  public func note(committed: LogID) {
    self.change { $0.stored.committed = committed }
  }

  /// Reads entries from `first` on.
  ///
  /// Ends before the entry that would exceed `byteLimit`, but returns at least one unless the range
  /// is empty.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.missing` if the first entry is purged or
  ///   was never written, and `StorageError.Kind.closed` if the store is closed.
  public func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) async throws(StorageError) -> [EntrySlice] {
    guard first <= last else { return [] }
    return try self.state.withLock { state throws(StorageError) in
      guard !state.isClosed else { throw Self.closed }
      try state.cache.require(first)
      return state.cache.entries(from: first, through: last, byteLimit: byteLimit)
    }
  }

  /// Rejects all calls until ``load()`` opens the store again.
  public func close() async {
    self.state.withLock { $0.isClosed = true }
  }

  private static let closed = StorageError(
    .closed, "the memory log store is closed: load it before it is used again")

  /// Runs a write with a completion; fails it if the store is closed.
  private func write(_ completion: IOCompletion, _ body: (inout State) -> Void) -> Durability {
    let isAccepted = self.state.withLock { state in
      guard !state.isClosed else { return false }
      body(&state)
      return true
    }
    guard !isAccepted else { return .flushed }
    completion.failed(Self.closed)
    return .pending
  }

  /// Runs a write without a completion; does nothing if the store is closed.
  private func change(_ body: (inout State) -> Void) {
    self.state.withLock { state in
      guard !state.isClosed else { return }
      body(&state)
    }
  }
}
