package import RaftConcurrency

/// An unfinished snapshot in a store.
///
/// All of it blocks, and runs on the store's thread, except ``add(_:)`` and ``isFull``.
package protocol SnapshotDraftProtocol: Sendable {
  /// Keeps bytes in memory.
  mutating func add(_ bytes: [UInt8])
  /// Whether there is a whole piece to write.
  var isFull: Bool { get }
  /// Writes the whole pieces.
  mutating func writePieces() throws(StorageError)
  /// Removes what was written.
  func remove()
}

/// Writes a snapshot piece by piece.
///
/// Small writes are collected in memory. The store's thread writes whole pieces while the caller
/// waits.
package final class DraftSnapshotWriter<Draft: SnapshotDraftProtocol>: SnapshotWriter {
  package typealias Finalizer = @Sendable (inout Draft) throws(StorageError) -> any StoredSnapshot

  private let thread: WorkerThread
  private let finalize: Finalizer
  /// The unfinished snapshot; `nil` once it is committed, abandoned or failed.
  private let draft: Monitor<Draft?>

  /// A writer of this draft.
  ///
  /// - Parameters:
  ///   - thread: The store's thread.
  ///   - keep: Makes a stored snapshot of the finished draft, durably.
  package init(_ draft: Draft, on thread: WorkerThread, keep: @escaping Finalizer) {
    self.thread = thread
    self.finalize = keep
    self.draft = Monitor(draft)
  }

  deinit {
    // A writer that is released without a commit is abandoned.
    guard let draft = self.draft.withLock({ $0 }) else { return }
    _ = self.thread.submit { draft.remove() }
  }

  package func write(_ bytes: [UInt8]) async throws(StorageError) {
    let isFull = try self.draft.withLock { (draft) throws(StorageError) in
      guard draft != nil else { throw Self.ended }
      draft?.add(bytes)
      return draft?.isFull ?? false
    }
    guard isFull else { return }
    try await self.onThread { (draft) throws(StorageError) in try draft.writePieces() }
  }

  package func commit() async throws(StorageError) -> any StoredSnapshot {
    let snapshot = try await self.onThread(self.finalize)
    self.draft.withLock { $0 = nil }
    return snapshot
  }

  package func abandon() async {
    let draft = self.draft.withLock { draft in
      defer { draft = nil }
      return draft
    }
    guard let draft else { return }
    try? await self.thread.run { () throws(StorageError) in draft.remove() }
  }

  /// Runs the body with the draft on the store's thread; if the body fails, removes the draft.
  private func onThread<Value: Sendable>(
    _ body: @escaping @Sendable (inout Draft) throws(StorageError) -> Value
  ) async throws(StorageError) -> Value {
    let draft = self.draft
    return try await self.thread.run { () throws(StorageError) in
      try draft.withLock { (draft) throws(StorageError) in
        guard var open = draft else { throw Self.ended }
        // With a single reference, the buffers are not copied.
        draft = nil
        do throws(StorageError) {
          let value = try body(&open)
          draft = open
          return value
        } catch {
          open.remove()
          throw error
        }
      }
    }
  }

  private static var ended: StorageError {
    StorageError(.closed, "the snapshot is committed, abandoned or failed: begin another one")
  }
}
