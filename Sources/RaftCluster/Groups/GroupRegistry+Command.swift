package import Raft

extension GroupRegistry {
  package enum Command: Hashable, Sendable, Codable {
    /// The server's store has this incarnation; if it had another, its replicas are lost.
    case register(NodeID, store: UInt64)
    /// Creates a group on these servers, and on the least used others, up to the count.
    case create(String, on: [NodeID], count: Int, avoiding: [NodeID], isRestored: Bool)
    case move(String, to: [NodeID])
    /// Removes the group; with a number, only if it still is that one.
    case remove(String, number: UInt64?)
    case drain(NodeID, isDraining: Bool, avoiding: [NodeID])
    /// Forgets a server that has no replicas.
    case forget(NodeID)
    /// Replaces a corrupt replica with an empty one.
    case renew(String, ReplicaAssignment)
    /// The group's committed membership matches the assignments of this revision.
    case settle(String, revision: UInt64)
    /// The server has deleted its replica of a group that is being removed.
    case leave(String, ReplicaAssignment)
    /// The successors of the replicas that were lost by this revision vote.
    case rebuilt(String, revision: UInt64)
    /// Notes a server's profile, and moves its replicas away as far as possible if it takes none.
    case describe(NodeID, Profile, avoiding: [NodeID])
    /// Raises the version of the machine for new groups, and perhaps for the existing ones.
    case raise(Int, includesExisting: Bool)
    /// Gives a group an empty successor on the same servers, and discards an earlier one.
    ///
    /// With `after`, it is rejected if the name has a group or a successor with a higher number.
    case stage(String, after: UInt64?, avoiding: [NodeID])
    /// Gives the name to the successor with this number, and begins to remove the former group.
    case swap(String, number: UInt64)
    /// Removes the successor with this number.
    case discard(String, number: UInt64)
  }

  /// What placement knows about a server, also before it has registered.
  package struct Profile: Hashable, Sendable, Codable {
    package var zone: String?
    /// Whether it takes no replicas, as a permanent learner or because it was removed as dead.
    package var isExcluded = false

    package init(zone: String? = nil, isExcluded: Bool = false) {
      (self.zone, self.isExcluded) = (zone, isExcluded)
    }
  }

  package enum Response: Hashable, Sendable {
    case done
    /// The group with this number is new.
    case created(UInt64)
    /// The group exists already, or nothing else was to be done.
    case unchanged
    case rejected(ClusterError)
  }

  package static var version: Int { 3 }

  /// The others are few and short, and an operator needs them to remove or move a group.
  package static func freesSpace(_ command: Command) -> Bool {
    switch command {
    case .create, .stage: false
    default: true
    }
  }

  package static func version(of command: Command) -> Int {
    switch command {
    case .describe, .raise: 2
    case .stage, .swap, .discard: 3
    default: 1
    }
  }

  package static func hasNotJoined(_ server: NodeID) -> ClusterError {
    ClusterError(.invalid, "server \(server) has not joined")
  }

  package static func isBeingRemoved(_ name: String) -> ClusterError {
    ClusterError(
      .unavailable,
      "the group '\(name)' is being removed, and waits for its servers: start or remove those that are down"
    )
  }
}
