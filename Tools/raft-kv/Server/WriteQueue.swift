import RaftConcurrency

/// Limits the bytes of long writes that are processed at once; the others wait in order.
///
/// A waiting write takes the memory of its body. One that is parsed, encoded, logged and sent takes
/// several times as much. The port's limit on bodies bounds the queue, and each write ends in time.
final class WriteQueue: Sendable {
  private struct State {
    var used = 0
    var waiting: [(bytes: Int, turn: CheckedContinuation<Void, Never>)] = []
  }

  /// Shorter writes do not wait.
  static let freeBytes = 64 << 10
  /// A longer write is processed alone.
  private static let bytesMax = 16 << 20

  private let state = Guarded(State())

  /// Calls `body` when there is room for a write of this size.
  func withRoom<Value>(for bytes: Int, _ body: () async -> Value) async -> Value {
    await withCheckedContinuation { turn in self.update { $0.waiting.append((bytes, turn)) } }
    defer { self.update { $0.used -= bytes } }
    return await body()
  }

  private func update(_ change: (inout State) -> Void) {
    let admitted = self.state.withLock { state in
      change(&state)
      var admitted: [CheckedContinuation<Void, Never>] = []
      while let next = state.waiting.first,
        state.used == 0 || state.used + next.bytes <= Self.bytesMax
      {
        state.used += next.bytes
        admitted.append(state.waiting.removeFirst().turn)
      }
      return admitted
    }
    for turn in admitted { turn.resume() }
  }
}
