import RaftCluster
import RaftConcurrency
import RaftService

/// A transport whose snapshots take long on the test's clock; `snapshotBytesPerSecondMax` needs real time.
struct SlowSnapshots: ServerTransport {
  private struct Connection: PeerConnection {
    let base: any PeerConnection
    let delay: @Sendable () async -> Void

    func installSnapshot(_ request: SnapshotRequest, within limit: Duration)
      async throws(TransportError) -> SnapshotResponse
    {
      await self.delay()
      return try await self.base.installSnapshot(request, within: limit)
    }

    func append(_ request: AppendRequest, within limit: Duration) async throws(TransportError)
      -> AppendResponse
    {
      try await self.base.append(request, within: limit)
    }

    func vote(_ request: VoteRequest, contact: Contact, within limit: Duration)
      async throws(TransportError) -> VoteResponse
    {
      try await self.base.vote(request, contact: contact, within: limit)
    }

    func preVote(_ request: VoteRequest, contact: Contact, within limit: Duration)
      async throws(TransportError) -> VoteResponse
    {
      try await self.base.preVote(request, contact: contact, within: limit)
    }

    func transferLeadership(_ request: TransferRequest, contact: Contact, within limit: Duration)
      async throws(TransportError) -> TransferResponse
    {
      try await self.base.transferLeadership(request, contact: contact, within: limit)
    }

    func readBarrier(_ request: ReadBarrierRequest, contact: Contact, within limit: Duration)
      async throws(TransportError) -> ReadBarrierResponse
    {
      try await self.base.readBarrier(request, contact: contact, within: limit)
    }

    func close() { self.base.close() }
  }

  let base: any ServerTransport
  let delay: @Sendable () async -> Void

  var executor: any TaskExecutor { self.base.executor }

  func connection(to member: Member) -> any PeerConnection {
    Connection(base: self.base.connection(to: member), delay: self.delay)
  }

  func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String {
    try await self.base.serve(endpoint, at: address)
  }

  func close() async { await self.base.close() }

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    try await self.base.call(name, body, at: address, member: member, within: limit)
  }
}
