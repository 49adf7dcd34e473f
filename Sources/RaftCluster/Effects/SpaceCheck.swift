import Raft
import RaftConcurrency

/// Keeps a large effect out of the log until a majority has room for it.
///
/// Entries that no majority can store would hold up all later writes.
struct SpaceCheck {
  typealias Start = @Sendable (_ byteCount: Int, _ result: Promise<WriteError?>) -> Void

  /// The reserves of the logs cover so much.
  private static let uncheckedMax = 16 << 20

  private var hasBegun = false
  private var pending: Promise<WriteError?>?

  /// The reason to reject the effect, if there is one; `nil` while the peers are asked.
  mutating func result(for effect: (any Effect)?, _ start: Start) -> WriteError?? {
    if !exchange(&self.hasBegun, with: true), let space = effect?.space, space > Self.uncheckedMax {
      let result = Promise<WriteError?>()
      self.pending = result
      start(space, result)
    }
    guard let pending else { return .some(nil) }
    return pending.current
  }

  /// Asks the other voters until a majority has room; one that cannot tell, as an older release, counts.
  static func ask(
    for byteCount: Int, peersOf node: RaftNode<some StateMachine>, by caller: any ServiceCaller,
    _ result: (WriteError?) -> Void
  ) async {
    guard let membership = node.metrics.effectiveMembership.membership else {
      return result(.noQuorum)
    }
    await withTaskGroup(of: (id: NodeID, free: Int?)?.self) { group in
      defer { group.cancelAll() }
      let peers = membership.members.filter { $0.id != node.id && membership.isVoter($0.id) }
      for peer in peers {
        group.addTask {
          let free = await caller.freeBytes(of: peer, within: .seconds(5))
          return (peer.id, free)
        }
      }
      var roomy: Set<NodeID> = [node.id]
      var full: [(id: NodeID, free: Int)] = []
      var open = peers.count
      while !membership.isQuorum(where: { roomy.contains($0) }) {
        defer { open -= 1 }
        guard open > 0, let (id, free) = await group.next() ?? nil else {
          for peer in full { node.logLackOfSpace(at: peer.id, needed: byteCount, free: peer.free) }
          return result(full.isEmpty ? .noQuorum : .storageFull)
        }
        guard let free else { continue }
        guard free < byteCount else {
          roomy.insert(id)
          continue
        }
        full.append((id, free))
        // All writes wait meanwhile, so a silent voter gets little more time.
        group.addTask {
          await node.clock.sleep(for: node.configuration.electionTimeoutMin / 2)
          return nil
        }
      }
      result(nil)
    }
  }
}

extension ServiceCaller {
  /// `nil` if the peer does not respond.
  fileprivate func freeBytes(of peer: Member, within limit: Duration) async -> Int? {
    do {
      return try await self.call(
        Calls.space, with: peer.id, at: peer.address, member: peer.id, within: limit) ?? .max
    } catch {
      return if case .unsupported = error { .max } else { nil }
    }
  }
}
