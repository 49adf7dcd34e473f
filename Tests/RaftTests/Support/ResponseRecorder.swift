import Raft
import RaftConcurrency

/// The notifications that responders got for submitted commands, in order.
final class ResponseRecorder<Machine: StateMachine>: Sendable where Machine.Response: Equatable {
  struct Record: Equatable, Sendable {
    let name: String
    let committed: LogID?
    let result: Result<Machine.Response, WriteError>?
  }

  private struct State {
    var words: [Record] = []
    var watchers: [(count: Int, continuation: UnsafeContinuation<Void, Never>)] = []
  }

  private let state = Guarded(State())

  var words: [Record] { self.state.withLock { $0.words } }

  /// A responder that records its notifications under this name.
  func responder(
    _ name: String = ""
  ) -> @Sendable (RaftNode<Machine>.WriteProgress) -> Void {
    { progress in
      switch progress {
      case .committed(let logID):
        self.note(Record(name: name, committed: logID, result: nil))
      case .completed(let result):
        self.note(Record(name: name, committed: nil, result: result))
      }
    }
  }

  private func note(_ word: Record) {
    let reached = self.state.withLock { state in
      state.words.append(word)
      let count = state.words.count
      let reached = state.watchers.filter { $0.count <= count }
      state.watchers.removeAll { $0.count <= count }
      return reached
    }
    for watcher in reached { watcher.continuation.resume() }
  }

  /// Waits until so many notifications have arrived, and returns all.
  func words(atLeast count: Int) async -> [Record] {
    await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
      let isReached = self.state.withLock { state in
        guard state.words.count < count else { return true }
        state.watchers.append((count, continuation))
        return false
      }
      if isReached { continuation.resume() }
    }
    return self.words
  }
}

extension ResponseRecorder.Record {
  static func committed(_ logID: LogID, _ name: String = "") -> Self {
    Self(name: name, committed: logID, result: nil)
  }

  static func completed(
    _ result: Result<Machine.Response, WriteError>, _ name: String = ""
  ) -> Self {
    Self(name: name, committed: nil, result: result)
  }
}
