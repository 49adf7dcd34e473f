internal import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftSockets

/// The connections to one peer; confined to their loop.
final class PeerLanes {
  /// For votes, transfers and heartbeats, which never wait behind entries.
  let control: Lane
  let entries: Lane
  /// Connected only while a snapshot is being sent.
  let snapshots: Lane
  /// For the service calls of a host's groups, whose responses wait for entries.
  private(set) lazy var calls = Lane(to: self.peer, quiescenceMax: nil)
  /// The longest body of a frame that the peer accepts.
  var frameBytesMax: Int { self.peer.frameBytesMax }
  private let peer: PeerContext
  private let json: JSONAppends
  /// The bytes of long appends without a response, if groups share the lanes; in all, and by group.
  private let budget = Budget(32 << 20)
  private var held: [UInt64: Int] = [:]

  init(to peer: PeerContext, or json: any PeerConnection) {
    self.peer = peer
    self.json = JSONAppends(over: json)
    self.control = Lane(to: peer)
    self.entries = Lane(to: peer)
    // The peer responds to the last piece only when it has installed the snapshot.
    self.snapshots = Lane(to: peer, quiescenceMax: nil)
  }

  func close() {
    self.control.close()
    self.entries.close()
    self.snapshots.close()
    if self.peer.isShared { self.calls.close() }
  }

  /// Sends an append, as JSON if the peer does not support frames.
  func stream(_ request: AppendRequest, _ reply: AppendReply) {
    if !reply.isWanted, self.control.notify(request) { return }
    let lane = request.entries.isEmpty ? self.control : self.entries
    let size = self.peer.isShared ? request.entries.reduce(0) { $0 + $1.byteCount } & ~4095 : 0
    guard size == 0 || self.held[request.contact.group] ?? 0 < self.budget.free else {
      return reply(.failure(.remote("other entries take all bandwidth to the peer")))
    }
    self.hold(size, of: request.contact.group)
    lane.ask(
      PendingRequest(contact: request.contact, content: .append(request)) { result in
        self.hold(-size, of: request.contact.group)
        switch result {
        case .success(.appendReply(let response)): reply(.success(response.response))
        case .success(.refusal(let rejection)): reply(.failure(TransportError(rejection)))
        case .success(let other):
          reply(.failure(.malformed("an unexpected response of the kind \(other.kind)")))
        case .failure(.failed(let error)): reply(.failure(error))
        case .failure(.speaksJSON): self.json.send(request, reply.withoutOverlap)
        }
      })
  }

  @inline(__always)
  private func hold(_ size: Int, of group: UInt64) {
    guard size != 0 else { return }
    self.budget.add(size)
    let held = (self.held[group] ?? 0) + size
    self.held[group] = held == 0 ? nil : held
  }
}

extension LoopConfined<PeerLanes> {
  /// Sends a message over one of the lanes and waits for the response; `nil` if the peer does not
  /// support frames.
  func ask(
    _ content: PendingRequest.Content, _ contact: Contact,
    _ lane: @escaping @Sendable (PeerLanes) -> Lane,
    within limit: Duration
  ) async throws(TransportError) -> WireMessage? {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<WireMessage, LaneFailure>, Never>) in
      let posting = self.loop.post {
        let lane = lane(self.onLoop)
        let response = TimedResponse(continuation, within: limit, on: self.loop)
        response.exchange = lane.ask(
          PendingRequest(contact: contact, content: content) { response.resume($0) })
        response.giveUp = { [weak lane] in lane?.cancel($0) }
      }
      if case .stopped = posting {
        continuation.resume(
          returning: .failure(.failed(.unreachable("the transport is closed"))))
      }
    }
    switch result {
    case .success(let response): return response
    case .failure(.speaksJSON): return nil
    case .failure(.failed(let error)): throw error
    }
  }
}
