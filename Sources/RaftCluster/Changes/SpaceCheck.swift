import Raft
import RaftConcurrency

/// Keeps a large change out of the log until a majority has room for it.
///
/// Entries that no majority can store would hold up all later writes.
struct SpaceCheck {
  enum Verdict: Sendable {
    /// The peers are being asked.
    case pending
    case granted
    case rejected(WriteError)
  }

  private enum Event {
    /// The free bytes of a peer; `nil` if it does not respond.
    case response(NodeID, free: Int?)
    case timeout
  }

  typealias Start = @Sendable (_ byteCount: Int, _ result: Promise<Verdict>) -> Void

  /// The reserves of the logs cover so much.
  private static let uncheckedMax = 16 << 20

  private enum Phase {
    case unchecked
    case small
    case asked(Promise<Verdict>)
  }

  private var phase = Phase.unchecked

  /// Begins the check, or says how it stands.
  mutating func verdict(on change: (any StateChange)?, _ start: Start) -> Verdict {
    switch self.phase {
    case .small: return .granted
    case .asked(let result): return result.current ?? .pending
    case .unchecked:
      guard let space = change?.space, space > Self.uncheckedMax else {
        self.phase = .small
        return .granted
      }
      let result = Promise<Verdict>()
      self.phase = .asked(result)
      start(space, result)
      return result.current ?? .pending
    }
  }

  /// Asks the other voters until a majority has room; one that cannot tell, as an older release, counts.
  static func ask(
    for byteCount: Int, peersOf node: RaftNode<some StateMachine>, by caller: any ServiceCaller,
    _ result: (Verdict) -> Void
  ) async {
    guard let membership = node.metrics.effectiveMembership.membership else {
      return result(.rejected(.noQuorum))
    }
    await withTaskGroup(of: Event.self) { group in
      defer { group.cancelAll() }
      let peers = membership.members.filter { $0.id != node.id && membership.isVoter($0.id) }
      for peer in peers {
        group.addTask {
          .response(peer.id, free: await caller.freeBytes(of: peer, within: .seconds(5)))
        }
      }
      var roomy: Set<NodeID> = [node.id]
      var full: [(id: NodeID, free: Int)] = []
      var open = peers.count
      while !membership.isQuorum(where: { roomy.contains($0) }) {
        defer { open -= 1 }
        guard open > 0, case .response(let id, let free) = await group.next() else {
          for peer in full { node.logLackOfSpace(at: peer.id, needed: byteCount, free: peer.free) }
          return result(.rejected(full.isEmpty ? .noQuorum : .storageFull))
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
          return .timeout
        }
      }
      result(.granted)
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
