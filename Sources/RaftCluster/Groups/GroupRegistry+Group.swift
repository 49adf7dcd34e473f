package import Raft
import RaftCollections

extension GroupRegistry {
  /// A replica of a group.
  package struct ReplicaAssignment: Hashable, Sendable, Codable {
    package let server: NodeID
    let number: UInt64

    package var incarnation: Incarnation { Incarnation(self.number) }
  }

  package struct Group: Hashable, Sendable, Codable {
    /// The number in messages and in the log; it is never used again.
    package let number: UInt64
    /// The replicas that shall vote; none while the group is being removed.
    package var assignments: [ReplicaAssignment]
    /// The replicas that stay until the group's membership has only the assigned ones.
    package var leaving: [ReplicaAssignment] = []
    /// The first voters, any of which may bootstrap; none if the group is restored from a backup.
    package var founders: [ReplicaAssignment]
    /// The revision of the registry that last changed the assignments.
    package var revision: UInt64
    /// While the group is being removed: how many replicas could not commit any more.
    var harmlessCount: Int?
    /// The servers whose replicas were lost, until their successors vote.
    package var lost: [NodeID] = []
    /// The servers that moves have given a replica since the group was settled; it may still be
    /// empty.
    package var arriving: [NodeID] = []
    /// The version to which its machine is raised.
    package var machineVersion: Int?
    /// The ``lineage`` of the group that it replaces; `nil` if it was created.
    var inheritedLineage: UInt64?

    /// The number with which the name was created; a replacement keeps it, and a removal ends it.
    package var lineage: UInt64 { self.inheritedLineage ?? self.number }
    package var isBeingRemoved: Bool { self.harmlessCount != nil }
    package var servers: [NodeID] { self.assignments.map(\.server) }
    /// Whether the assigned replicas that were not lost are too few to refill the others.
    package var hasLostMajority: Bool {
      !Redundancy(of: self.servers) { !self.lost.contains($0) }.works()
    }

    /// The servers in the order of a successor's replicas, the first of which is filled from the backup.
    package func servers(preferringAllBut avoided: [NodeID]) -> [NodeID] {
      self.servers.filter { !avoided.contains($0) } + self.servers.filter(avoided.contains)
    }

    private enum CodingKeys: String, CodingKey {
      case number, leaving, founders, revision, harmlessCount, lost, arriving, machineVersion
      case assignments = "seats"
      case inheritedLineage
    }
  }

  /// The group that is being filled in order to take over this name.
  package func successor(of name: String) -> Group? {
    self.allCounterparts[name].flatMap { $0.isBeingRemoved ? nil : $0 }
  }

  /// The group that has lost this name, for as long as it may still serve.
  package func predecessor(of name: String) -> Group? {
    self.allCounterparts[name].flatMap { $0.isBeingRemoved ? $0 : nil }
  }

  /// The group, the successor or the predecessor with this name and number.
  package func group(_ name: String, number: UInt64) -> Group? {
    [self.groups[name], self.allCounterparts[name]].compactMap(\.self).first { $0.number == number }
  }
}
