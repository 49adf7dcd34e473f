import Raft
import RaftConcurrency
import SensorFleetModel

/// What this server lacks for a while: the network to other servers, or room on its disk.
///
/// For tests of faults: a server accepts such requests only if an option allows them.
final class Cuts: Sendable {
  private let ends = Guarded<[ServerID: Duration]>([:])
  private let diskEnd = Guarded(Duration.zero)

  /// Sends nothing to these servers for this time.
  func cut(_ servers: [ServerID], for time: Duration) {
    let end = SteadyClock.now + time
    self.ends.withLock { ends in
      for server in servers { ends[server] = end }
    }
  }

  /// Takes no readings for this time, as if the disk were full.
  func fillDisk(for time: Duration) {
    self.diskEnd.withLock { $0 = SteadyClock.now + time }
  }

  /// Whether the disk counts as full now.
  var isDiskFull: Bool { self.diskEnd.withLock { SteadyClock.now < $0 } }

  /// Whether the connection to this server is cut now.
  func contains(_ server: ServerID) -> Bool {
    self.ends.withLock { $0[server].map { SteadyClock.now < $0 } ?? false }
  }
}

/// A transport whose connections can be cut.
struct CutTransport: Transport {
  let whole: any Transport
  let cuts: Cuts

  var commandBytesMax: Int? { self.whole.commandBytesMax }

  func connection(to member: Member) -> any PeerConnection {
    CutConnection(
      peer: ServerID(member.id.rawValue), whole: self.whole.connection(to: member),
      cuts: self.cuts)
  }
}

/// A connection to one server that can be cut.
private struct CutConnection: PeerConnection {
  let peer: ServerID
  let whole: any PeerConnection
  let cuts: Cuts

  private func check() throws(TransportError) {
    if self.cuts.contains(self.peer) { throw .unreachable("the way to \(self.peer) is cut") }
  }

  func append(
    _ request: AppendRequest, within limit: Duration
  ) async throws(TransportError) -> AppendResponse {
    try self.check()
    return try await self.whole.append(request, within: limit)
  }

  func vote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    try self.check()
    return try await self.whole.vote(request, contact: contact, within: limit)
  }

  func preVote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    try self.check()
    return try await self.whole.preVote(request, contact: contact, within: limit)
  }

  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration
  ) async throws(TransportError) -> SnapshotResponse {
    try self.check()
    return try await self.whole.installSnapshot(request, within: limit)
  }

  func transferLeadership(
    _ request: TransferRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> TransferResponse {
    try self.check()
    return try await self.whole.transferLeadership(request, contact: contact, within: limit)
  }

  func close() {
    self.whole.close()
  }
}
