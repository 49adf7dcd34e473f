internal import Raft
internal import RaftConcurrency

/// Sends appends to a peer that does not support frames.
///
/// Appends with entries are sent one after the other: JSON travels over several connections, and
/// the order of entries matters.
final class JSONAppends: Sendable {
  private struct State {
    var waiting: [(request: AppendRequest, reply: AppendReply)] = []
    var isSending = false
  }

  private let json: any PeerConnection
  private let state = Guarded(State())
  /// The time limit of an append, and what each MiB of its entries adds.
  private static let timeout = Duration.seconds(2)

  init(over json: any PeerConnection) {
    self.json = json
  }

  func send(_ request: AppendRequest, _ reply: AppendReply) {
    guard !request.entries.isEmpty else {
      Task(executorPreference: TaskThreads.work) { await self.exchange(request, reply) }
      return
    }
    let isFirst = self.state.withLock { state in
      state.waiting.append((request, reply))
      defer { state.isSending = true }
      return !state.isSending
    }
    if isFirst { Task(executorPreference: TaskThreads.work) { await self.sendAll() } }
  }

  private func sendAll() async {
    while let (request, reply) = self.next() {
      guard await !self.exchange(request, reply) else { continue }
      // Appends after a lost one cannot match the peer's log, so fail them at once instead of after
      // a time limit each.
      let lost = self.state.withLock { state in
        defer { state.waiting = [] }
        return state.waiting
      }
      for (_, reply) in lost { reply(.failure(.connectionLost("the append before it was lost"))) }
    }
  }

  private func next() -> (AppendRequest, AppendReply)? {
    self.state.withLock { state in
      guard !state.waiting.isEmpty else {
        state.isSending = false
        return nil
      }
      return state.waiting.removeFirst()
    }
  }

  /// Sends the request and reports the result; returns whether the peer responded.
  @discardableResult
  private func exchange(_ request: AppendRequest, _ reply: AppendReply) async -> Bool {
    let limit = Self.timeout * (1 + request.entries.reduce(0) { $0 + $1.byteCount } >> 20)
    do throws(TransportError) {
      reply(.success(try await self.json.append(request, within: limit)))
      return true
    } catch {
      reply(.failure(error))
      return false
    }
  }
}
