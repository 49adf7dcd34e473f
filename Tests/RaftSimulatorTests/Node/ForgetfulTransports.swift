import Raft
import RaftConcurrency
import RaftSimulator

/// Transports that ask a leader once for a read of a follower, and then give the same response ten
/// times.
struct ForgetfulTransports: NodeInterposer {
  func transport(_ base: any Transport, of id: NodeID) -> any Transport {
    WrappingTransport(base) { connection, _ in ForgetfulConnection(base: connection) }
  }
}

private final class ForgetfulConnection: ForwardingConnection {
  let base: any PeerConnection
  private let responses = Guarded<[ReadBarrierResponse]>([])

  init(base: any PeerConnection) {
    self.base = base
  }

  func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse {
    if let response = self.responses.withLock({ $0.popLast() }) { return response }
    let response = try await self.base.readBarrier(request, contact: contact, within: limit)
    if case .granted = response {
      self.responses.withLock { $0 = Array(repeating: response, count: 10) }
    }
    return response
  }
}
