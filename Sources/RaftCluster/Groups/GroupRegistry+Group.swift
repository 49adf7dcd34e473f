package import Raft
import RaftCollections

extension GroupRegistry {
  /// The assignment of one replica of a group to a server.
  package struct ReplicaAssignment: Hashable, Sendable, Codable {
    package let server: NodeID
    /// The raw value of the replica's incarnation.
    let number: UInt64

    package var incarnation: Incarnation { Incarnation(self.number) }
  }

  /// The registry's record of one group.
  package struct Group: Hashable, Sendable, Codable {
    /// The number that identifies the group in messages and in the shared log; it is never reused.
    package let number: UInt64
    /// The replicas that should be the voters; empty while the group is being removed.
    package var assignments: [ReplicaAssignment]
    /// The replicas that are no longer assigned, and stay until the membership has dropped them.
    package var leaving: [ReplicaAssignment] = []
    /// The initial voters, any of which may bootstrap; empty if the group is restored from a
    /// backup.
    package var founders: [ReplicaAssignment]
    /// The revision of the registry that last changed the assignments.
    package var revision: UInt64
    /// The number of replicas that are too few to commit anything; `nil` unless the group is being
    /// removed.
    ///
    /// The removal is complete once at most this many replicas are left.
    var harmlessCount: Int?
    /// The servers whose replicas were lost, until the replacements of those are voters.
    package var lost: [NodeID] = []
    /// The servers that moves have given a replica since the group last settled; those may still be
    /// empty.
    package var arriving: [NodeID] = []
    /// The version to which the group's state machine should be raised.
    package var machineVersion: Int?
    /// The ``lineage`` of the group that this one replaces; `nil` if it replaces none.
    var inheritedLineage: UInt64?

    /// The number of the group with which this name was created.
    ///
    /// It survives replacements, but not the removal of the name.
    package var lineage: UInt64 { self.inheritedLineage ?? self.number }
    package var isBeingRemoved: Bool { self.harmlessCount != nil }
    /// The servers of the assigned replicas.
    package var servers: [NodeID] { self.assignments.map(\.server) }
    /// Whether the assigned replicas that were not lost are no majority, and so cannot refill the
    /// others.
    package var hasLostMajority: Bool {
      !Redundancy(of: self.servers) { !self.lost.contains($0) }.works()
    }

    /// Returns the group's servers with the avoided ones last.
    ///
    /// A successor's replicas are assigned in this order, and the first is filled from the backup.
    package func servers(preferringAllBut avoided: [NodeID]) -> [NodeID] {
      self.servers.filter { !avoided.contains($0) } + self.servers.filter(avoided.contains)
    }

    private enum CodingKeys: String, CodingKey {
      case number, leaving, founders, revision, harmlessCount, lost, arriving, machineVersion
      case assignments = "seats"
      case inheritedLineage
    }
  }

  /// Returns the group that is being filled in order to take over this name, if any.
  package func successor(of name: String) -> Group? {
    self.allCounterparts[name].flatMap { $0.isBeingRemoved ? nil : $0 }
  }

  /// Returns the group that has lost this name to a successor, for as long as it could still serve.
  package func predecessor(of name: String) -> Group? {
    self.allCounterparts[name].flatMap { $0.isBeingRemoved ? $0 : nil }
  }

  /// Returns the group, successor or predecessor that has this name and number.
  package func group(_ name: String, number: UInt64) -> Group? {
    [self.groups[name], self.allCounterparts[name]].compactMap(\.self).first { $0.number == number }
  }
}
