import Synchronization

/// New addresses for a cluster whose members have all moved, so that it can elect a leader again.
///
/// Addresses are part of the membership. Only a leader can change them, and a leader must reach a
/// majority. So stopped nodes are given the new addresses directly. A node uses them while the
/// membership has the old ones, and changes the membership when it leads.
///
/// ```swift
/// let relocation = try await Relocation.plan(
///   for: 1, to: members, logStore: store.log, snapshotStore: store.snapshots)
/// // keep relocation.moves beside the data, and from the next start on:
/// let node = try RaftNode(
///   id: 1, machine: machine, logStore: store.log, snapshotStore: store.snapshots,
///   transport: relocation.transport(over: transport))
/// // beside node.run():
/// try await relocation.settle(in: node)  // then moves are needed no more
/// ```
///
/// Give the new addresses to all servers, since only one with the newest log can be elected. A
/// wrong address does no harm: each message names cluster, sender and receiver, so the wrong
/// receiver rejects it. Members with host names need no relocation; change the names' addresses
/// instead.
public struct Relocation: Hashable, Sendable {
  /// A member that moved.
  public struct Move: Hashable, Sendable {
    /// The member's address in the membership.
    public let from: String
    /// The member with its new address; its metadata is merged into that of the membership.
    public let to: Member

    /// Creates a move.
    public init(from: String, to: Member) {
      self.from = from
      self.to = to
    }
  }

  /// The metadata key of a member's last relocation.
  ///
  /// The value is the time in nanoseconds since 1970, a space, and the former address.
  public static let recordKey = "raft.relocation"

  /// The members that moved.
  public let moves: [Move]
  private let end = End()

  /// Restores a relocation that was planned earlier.
  public init(_ moves: [Move]) {
    self.moves = moves
  }

  /// Compares the membership in a stopped node's stores with the present addresses.
  ///
  /// It writes only what a start of the node would repair. Close the log store afterwards.
  ///
  /// - Parameters:
  ///   - node: The node to which the stores belong.
  ///   - members: Members with their present addresses; members that did not move can be left out.
  ///   - logStore: The node's log store.
  ///   - snapshotStore: The node's snapshot store.
  /// - Throws: ``RelocationError``.
  public static func plan(
    for node: NodeID, to members: [Member], logStore: any LogStore,
    snapshotStore: any SnapshotStore
  ) async throws(RelocationError) -> Relocation {
    let recovery: Recovery
    do throws(StorageError) {
      recovery = try await Recovery(logStore: logStore, snapshotStore: snapshotStore, role: nil)
      try recovery.checkVoteAndMembership()
    } catch {
      throw .storage(error)
    }
    guard let membership = recovery.engine.membership.effective.membership else {
      throw .noMembership(node)
    }
    var moves: [Move] = []
    for member in members {
      guard let known = membership.member(member.id) else {
        throw .notMember(member.id, membership)
      }
      guard known.address != member.address else { continue }
      moves.append(Move(from: known.address, to: member))
    }
    return Relocation(moves)
  }

  /// A transport that uses the new addresses while the membership has the old ones, until
  /// ``settle(in:)`` has returned.
  public func transport(over transport: any Transport) -> any Transport {
    RelocatedTransport(transport: transport, relocation: self)
  }

  /// Waits until the committed membership has the new addresses, and changes them if this node
  /// leads.
  ///
  /// - Throws: `CancellationError` if the task is cancelled.
  public func settle<Machine>(in node: RaftNode<Machine>) async throws {
    while true {
      let standing = node.metrics.relocationStanding
      guard standing.committed.membership == nil || self.applies(to: standing.committed) else {
        // The transport stops translating addresses, since a member may later return to its old
        // one.
        self.end.isReached.store(true, ordering: .releasing)
        return
      }
      if standing.hasQuorum, let change = self.change(of: standing.effective) {
        _ = try? await node.changeMembership(change, if: standing.effective.logID)
      }
      // A rejected change is retried after the timeout, even if nothing else changes.
      do throws(WaitError) {
        try await node.watch(\.relocationStanding).wait(
          until: "another membership or leadership", within: Self.retryInterval
        ) { $0 != standing }
      } catch {
        switch error {
        case .timedOut: continue
        case .cancelled: throw CancellationError()
        case .stopped: return
        }
      }
    }
  }

  private static let retryInterval = Duration.seconds(1)

  private func applies(to membership: LoggedMembership) -> Bool {
    membership.membership?.members.contains { self.relocated($0) != nil } ?? false
  }

  /// The change that gives the members their new addresses; `nil` if they have them.
  private func change(of membership: LoggedMembership) -> MembershipChange? {
    let now = String(SystemClock().timestamp().nanoseconds)
    let members = (membership.membership?.members ?? []).compactMap { member -> Member? in
      guard var moved = self.relocated(member) else { return nil }
      moved.metadata[Self.recordKey] = "\(now) \(member.address)"
      return moved
    }
    return members.isEmpty ? nil : .updateMembers(members)
  }

  /// The member with its new address; `nil` if its address is not the old one.
  package func relocated(_ member: Member) -> Member? {
    guard
      let move = self.moves.first(where: { $0.to.id == member.id && $0.from == member.address })
    else { return nil }
    var moved = member
    moved.address = move.to.address
    moved.metadata.merge(move.to.metadata) { _, new in new }
    return moved
  }
}

/// The parts of the metrics on which the end of a relocation depends.
struct RelocationStanding: Hashable, Sendable {
  let effective: LoggedMembership
  let committed: LoggedMembership
  let hasQuorum: Bool
}

extension Metrics {
  var relocationStanding: RelocationStanding {
    RelocationStanding(
      effective: self.effectiveMembership, committed: self.committedMembership,
      hasQuorum: self.state == .leader && self.hasQuorumContact)
  }
}

extension Relocation {
  /// Two relocations are equal if they have the same moves.
  public static func == (left: Relocation, right: Relocation) -> Bool { left.moves == right.moves }

  /// Hashes the moves.
  public func hash(into hasher: inout Hasher) { hasher.combine(self.moves) }

  /// Whether the membership has had the new addresses; shared by all copies.
  fileprivate final class End: Sendable {
    let isReached = Atomic(false)
  }

  fileprivate struct RelocatedTransport: Transport {
    let transport: any Transport
    let relocation: Relocation

    var commandBytesMax: Int? { self.transport.commandBytesMax }

    func connection(to member: Member) -> any PeerConnection {
      let isOver = self.relocation.end.isReached.load(ordering: .acquiring)
      return self.transport.connection(
        to: isOver ? member : self.relocation.relocated(member) ?? member)
    }
  }
}
