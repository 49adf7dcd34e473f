internal import Raft
internal import RaftCodec
internal import RaftSockets

/// The connections to one peer; confined to their loop.
final class PeerLanes {
  /// For votes, transfers and heartbeats, which never wait behind entries.
  let signals: Lane
  let entries: Lane
  /// Connected only while a snapshot is being sent.
  let snapshots: Lane
  /// The longest body of a frame that the peer accepts.
  var frameBytesMax: Int { self.peer.frameBytesMax }
  private let peer: PeerFacts
  private let json: JSONAppends

  init(to peer: PeerFacts, or json: any PeerConnection) {
    self.peer = peer
    self.json = JSONAppends(over: json)
    self.signals = Lane(to: peer)
    self.entries = Lane(to: peer)
    // The last piece is answered only when the peer has installed the snapshot.
    self.snapshots = Lane(to: peer, silenceMax: nil)
  }

  func close() {
    self.signals.close()
    self.entries.close()
    self.snapshots.close()
  }

  /// Sends an append, as JSON if the peer does not support frames.
  func stream(_ request: AppendRequest, _ reply: AppendReply) {
    let lane = request.entries.isEmpty ? self.signals : self.entries
    lane.ask(
      Question(contact: request.contact, content: .append(request)) { result in
        switch result {
        case .success(.appendReply(let answer)): reply(.success(answer.response))
        case .success(.refusal(let refusal)): reply(.failure(TransportError(refusal)))
        case .success(let other):
          reply(.failure(.malformed("an unexpected response of the kind \(other.kind)")))
        case .failure(.failed(let error)): reply(.failure(error))
        case .failure(.speaksJSON): self.json.send(request, reply.withoutOverlap)
        }
      })
  }
}

extension LoopConfined<PeerLanes> {
  /// Sends a message over one of the lanes and waits for the answer; `nil` if the peer does not
  /// support frames.
  func ask(
    _ content: Question.Content, _ contact: Contact,
    _ lane: @escaping @Sendable (PeerLanes) -> Lane,
    within limit: Duration
  ) async throws(TransportError) -> WireMessage? {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<WireMessage, LaneFailure>, Never>) in
      let posting = self.loop.post {
        let lane = lane(self.onLoop)
        let answer = TimedAnswer(continuation, within: limit, on: self.loop)
        answer.exchange = lane.ask(
          Question(contact: contact, content: content) { answer.give($0) })
        answer.giveUp = { [weak lane] in lane?.giveUp($0) }
      }
      if case .stopped = posting {
        continuation.resume(
          returning: .failure(.failed(.unreachable("the transport is closed"))))
      }
    }
    switch result {
    case .success(let answer): return answer
    case .failure(.speaksJSON): return nil
    case .failure(.failed(let error)): throw error
    }
  }
}
