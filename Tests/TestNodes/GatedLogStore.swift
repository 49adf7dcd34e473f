package import Raft
import RaftConcurrency
package import RaftMemoryStore
import RaftStoreTesting

/// A log store whose disk a test can hold up and let fail.
///
/// While it is held, writes are readable and nothing becomes durable.
package final class GatedLogStore: ForwardingLogStore {
  private struct State {
    var isHeld = false
    var waiting: [IOCompletion] = []
    var loadError: StorageError?
    var readError: StorageError?
    var shortage: StorageError?
    var closeCount = 0
  }

  package let base: any LogStore
  private let state = Guarded(State())

  package init(_ base: MemoryLogStore = MemoryLogStore()) {
    self.base = base
  }

  /// How many writes wait to be reported.
  package var heldCount: Int { self.state.withLock { $0.waiting.count } }

  /// How often the store was closed.
  package var closeCount: Int { self.state.withLock { $0.closeCount } }

  package var shortage: StorageError? { self.state.withLock { $0.shortage } }

  /// The disk is nearly full; with `nil`, it has space again.
  package func setShortage(_ shortage: StorageError?) {
    self.state.withLock { $0.shortage = shortage }
  }

  package func hold() {
    self.state.withLock { $0.isHeld = true }
  }

  /// Everything written is durable, and so is what will be written; one report for all.
  package func release() {
    self.stopHolding().last?.flushed()
  }

  /// Everything that waits has failed.
  package func fail(_ error: StorageError) {
    for completion in self.stopHolding() { completion.failed(error) }
  }

  package func failLoading(with error: StorageError) {
    self.state.withLock { $0.loadError = error }
  }

  /// No entry can be read any more.
  package func failReading(with error: StorageError) {
    self.state.withLock { $0.readError = error }
  }

  private func stopHolding() -> [IOCompletion] {
    self.state.withLock { state in
      state.isHeld = false
      defer { state.waiting = [] }
      return state.waiting
    }
  }

  package func write(_ completion: IOCompletion, _ body: (IOCompletion) -> Durability) -> Durability
  {
    let durability = body(completion)
    return self.state.withLock { state in
      guard durability == .flushed, state.isHeld else { return durability }
      state.waiting.append(completion)
      return .pending
    }
  }

  package func load() async throws(StorageError) -> StoredLog {
    if let error = self.state.withLock({ $0.loadError }) { throw error }
    return try await self.base.load()
  }

  package func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) async throws(StorageError) -> [EntrySlice] {
    if let error = self.state.withLock({ $0.readError }) { throw error }
    return try await self.base.entries(from: first, through: last, byteLimit: byteLimit)
  }

  package func close() async {
    self.state.withLock { $0.closeCount += 1 }
    await self.base.close()
  }
}
