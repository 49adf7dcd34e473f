package import Raft

extension GroupRegistry {
  /// A change of the registry.
  ///
  /// `avoiding` lists servers that placement should not choose if it has an alternative.
  package enum Command: Hashable, Sendable, Codable {
    /// Registers a server with the incarnation of its store; if it had another, its replicas are
    /// lost.
    case register(NodeID, store: UInt64)
    /// Creates a group on the given servers, and on the best others until it has `count` replicas.
    case create(String, on: [NodeID], count: Int, avoiding: [NodeID], isRestored: Bool)
    /// Assigns a group to these servers.
    case move(String, to: [NodeID])
    /// Starts to remove a group; with a number, only if the name still belongs to that group.
    case remove(String, number: UInt64?)
    /// Starts or stops draining a server, which moves all its replicas to other servers.
    case drain(NodeID, isDraining: Bool, avoiding: [NodeID])
    /// Forgets a server that has no replicas.
    case forget(NodeID)
    /// Replaces a corrupt replica with an empty one.
    case renew(String, ReplicaAssignment)
    /// Reports that the group's committed membership matches the assignments of this revision.
    case settle(String, revision: UInt64)
    /// Reports that a server has deleted its replica of a group that is being removed.
    case leave(String, ReplicaAssignment)
    /// Reports that the replacements for all replicas lost up to this revision are voters.
    case rebuilt(String, revision: UInt64)
    /// Sets a server's profile; if that excludes the server, its replicas are moved away where
    /// possible.
    case describe(NodeID, Profile, avoiding: [NodeID])
    /// Raises the state machine version for new groups, and optionally for the existing ones.
    case raise(Int, includesExisting: Bool)
    /// Gives a group an empty successor on the same servers, and discards an earlier one.
    ///
    /// With `after`, it is rejected if the name has a group or a successor with a higher number.
    case stage(String, after: UInt64?, avoiding: [NodeID])
    /// Gives the name to the successor with this number, and starts to remove the former group.
    case swap(String, number: UInt64)
    /// Removes the successor with this number.
    case discard(String, number: UInt64)
  }

  /// What placement knows about a server; it can be set before the server has registered.
  package struct Profile: Hashable, Sendable, Codable {
    package var zone: String?
    /// Whether the server takes no replicas, because it is a permanent learner or was removed as
    /// dead.
    package var isExcluded = false

    package init(zone: String? = nil, isExcluded: Bool = false) {
      self.zone = zone
      self.isExcluded = isExcluded
    }
  }

  package enum Response: Hashable, Sendable {
    case done
    /// A group or a successor was created with this number.
    case created(UInt64)
    /// The command changed nothing, for example because the group already exists.
    case unchanged
    case rejected(ClusterError)
  }

  package static var version: Int { 3 }

  /// Returns whether a command is accepted on full disks, which holds unless it creates a group.
  ///
  /// The other commands are rare and short, and an operator needs them to remove or move a group.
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

  /// The error for a server that has not registered.
  package static func hasNotJoined(_ server: NodeID) -> ClusterError {
    ClusterError(.invalid, "server \(server) has not joined")
  }

  /// The error for a name whose former group is still being removed.
  package static func isBeingRemoved(_ name: String) -> ClusterError {
    ClusterError(
      .unavailable,
      "the group '\(name)' is being removed, and waits for its servers: start or remove those that are down"
    )
  }
}
