import RaftService

@testable import Raft

extension ServerOptions {
  /// Lets appends with entries time out unless the filter passes them; heartbeats always pass.
  mutating func filterAppends(_ passes: @escaping @Sendable (AppendRequest, NodeID) -> Bool) {
    self.wrapTransport = {
      WrappingTransport($0) { base, peer in FilteredConnection(base: base) { passes($0, peer.id) } }
    }
  }
}

private struct FilteredConnection: ForwardingConnection {
  let base: any PeerConnection
  let passes: @Sendable (AppendRequest) -> Bool

  func append(_ request: AppendRequest, within limit: Duration) async throws(TransportError)
    -> AppendResponse
  {
    guard request.entries.isEmpty || self.passes(request) else { throw .timedOut }
    return try await self.base.append(request, within: limit)
  }
}
