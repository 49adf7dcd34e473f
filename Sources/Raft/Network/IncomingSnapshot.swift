import RaftConcurrency

/// A snapshot that arrives in pieces while the node reads it.
///
/// It buffers at most one unread piece, which slows the sender to the speed of the node's store.
final class IncomingSnapshot: SnapshotReader {
  private struct State {
    /// How many bytes of the content have arrived.
    var offset: UInt64 = 0
    /// The piece that the node has not read yet.
    var piece: [UInt8]?
    /// The result of the reception.
    var result: Result<SnapshotResponse, RequestError>?
    /// The tasks that wait for a change.
    var waiters: [UInt64: CheckedContinuation<Void, Never>] = [:]
    var nextWaiter: UInt64 = 0

    mutating func change() -> [CheckedContinuation<Void, Never>] {
      defer { self.waiters = [:] }
      return Array(self.waiters.values)
    }
  }

  private let byteCount: UInt64
  private let state = Guarded(State())

  init(_ snapshot: SnapshotMeta) {
    self.byteCount = snapshot.byteCount
  }

  /// Whether the reception has ended.
  var isOver: Bool { self.state.withLock { $0.result != nil } }

  /// Ends the reception with this result.
  func end(_ result: Result<SnapshotResponse, RequestError>) {
    self.change { state in
      state.result = result
      state.piece = nil
    }
  }

  /// Accepts a piece if it is the next one; returns the response for the sender.
  func take(_ piece: PieceBody) async throws(RequestError) -> PieceResponse {
    while !Task.isCancelled {
      let response = self.change { state -> Result<PieceResponse, RequestError>? in
        if let result = state.result { return result.map { .done($0) } }
        if state.offset != piece.offset {
          // The last piece may arrive again while the snapshot is being installed.
          let isAwaited = piece.isLast && state.offset == piece.end
          return isAwaited ? nil : .success(.awaiting(offset: state.offset))
        }
        guard state.piece == nil else { return nil }
        // The first piece of an empty snapshot is also its last one, and empty.
        if !piece.content.isEmpty { state.piece = piece.content }
        state.offset = piece.end
        return piece.isLast ? nil : .success(.awaiting(offset: piece.end))
      }
      if let response { return try response.get() }
      await self.waitForChange { state in
        state.result == nil && (state.offset == self.byteCount || state.piece != nil)
      }
    }
    throw .busy
  }

  func next() async throws(StorageError) -> [UInt8]? {
    while !Task.isCancelled {
      let (piece, isEnd) = self.change { state in
        defer { state.piece = nil }
        return (state.piece, state.offset == self.byteCount)
      }
      if let piece { return piece }
      if isEnd { return nil }
      await self.waitForChange { $0.piece == nil && $0.offset < self.byteCount }
    }
    throw StorageError(.closed, "the reception of the snapshot was given up")
  }

  /// Changes the state and resumes the waiting tasks.
  private func change<Value>(_ body: (inout State) -> Value) -> Value {
    let (value, waiters) = self.state.withLock { state in
      let before = (state.offset, state.piece == nil, state.result == nil)
      let value = body(&state)
      let after = (state.offset, state.piece == nil, state.result == nil)
      return (value, before == after ? [] : state.change())
    }
    for waiter in waiters { waiter.resume() }
    return value
  }

  /// Waits for the next change or the cancellation of the task; returns at once if
  /// `isNeededAsCandidate` is false.
  private func waitForChange(while isNeeded: (State) -> Bool) async {
    let number = self.state.withLock { state in
      state.nextWaiter += 1
      return state.nextWaiter
    }
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isOver = self.state.withLock { state in
          // Cancellation may have come before the wait began.
          guard !Task.isCancelled, isNeeded(state) else { return true }
          state.waiters[number] = continuation
          return false
        }
        if isOver { continuation.resume() }
      }
    } onCancel: {
      let waiter = self.state.withLock { $0.waiters.removeValue(forKey: number) }
      waiter?.resume()
    }
  }
}
