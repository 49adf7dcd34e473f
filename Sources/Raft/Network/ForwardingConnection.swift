/// A connection that forwards to another one all calls that it does not implement itself.
package protocol ForwardingConnection: PeerConnection {
  /// The other connection.
  var base: any PeerConnection { get }

  /// Runs before each forwarded request, to delay or fail it; does nothing by default.
  func willSend() async throws(TransportError)
}

extension ForwardingConnection {
  package func willSend() async throws(TransportError) {}

  package func append(
    _ request: AppendRequest, within limit: Duration
  ) async throws(TransportError) -> AppendResponse {
    try await self.willSend()
    return try await self.base.append(request, within: limit)
  }

  package func vote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    try await self.willSend()
    return try await self.base.vote(request, contact: contact, within: limit)
  }

  package func preVote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    try await self.willSend()
    return try await self.base.preVote(request, contact: contact, within: limit)
  }

  package func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration
  ) async throws(TransportError) -> SnapshotResponse {
    try await self.willSend()
    return try await self.base.installSnapshot(request, within: limit)
  }

  package func transferLeadership(
    _ request: TransferRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> TransferResponse {
    try await self.willSend()
    return try await self.base.transferLeadership(request, contact: contact, within: limit)
  }

  package func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse {
    try await self.willSend()
    return try await self.base.readBarrier(request, contact: contact, within: limit)
  }

  package func close() { self.base.close() }
}
