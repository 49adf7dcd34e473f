import Raft
import RaftConcurrency

/// Fetches entries from other servers, for one round of the archiver.
///
/// A leader that has installed a snapshot lacks the entries before it. The other replicas keep
/// those until they are archived, so fetching them avoids a gap in the archive.
struct PeerLogs: Sendable {
  private static let limit: Duration = .seconds(5)

  private let ask: @Sendable (ArchiveCall.Entries, NodeID) async -> ArchiveCall.Response?
  /// The servers that have failed in this round, which are skipped so that they do not delay every
  /// group.
  private let silent = Guarded<Set<NodeID>>([])

  init(of server: RaftServer<some StateMachine>) {
    self.ask = { wanted, id in
      let peers: [Member] = server.archivingPeers.filter { $0.id == id }
      return await server.askArchivers(of: peers, within: Self.limit) { _ in .entries(wanted) }[id]
    }
  }

  /// Returns a prefix of the requested entries, or `nil` if the server lacks them or does not
  /// respond.
  func entries(_ wanted: ArchiveCall.Entries, of server: NodeID) async -> [EntrySlice]? {
    guard !self.silent.withLock({ $0.contains(server) }) else { return nil }
    guard let response = await self.ask(wanted, server) else {
      self.silent.withLock { _ = $0.insert(server) }
      return nil
    }
    guard case .entries(let chunk) = response else { return nil }
    return [EntrySlice](chunk: chunk, within: wanted.first..<wanted.last.next)
  }
}
