import Raft

/// Another transport, with a function of the test between nodes and the leaders that they ask for
/// their reads.
struct WatchedReads: Transport {
  /// Carries a request over the base connection, or not.
  typealias Carrier =
    @Sendable (() async throws(TransportError) -> ReadBarrierResponse) async throws(TransportError)
    -> ReadBarrierResponse

  let base: any Transport
  let carry: Carrier

  func connection(to member: Member) -> any PeerConnection {
    WatchedReadConnection(base: self.base.connection(to: member), carry: self.carry)
  }
}

private struct WatchedReadConnection: ForwardingConnection {
  let base: any PeerConnection
  let carry: WatchedReads.Carrier

  func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse {
    try await self.carry { () async throws(TransportError) in
      try await self.base.readBarrier(request, contact: contact, within: limit)
    }
  }
}
