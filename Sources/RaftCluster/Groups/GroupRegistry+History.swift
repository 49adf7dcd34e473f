package import Raft
import RaftCollections

extension GroupRegistry {
  /// A replica on a server's disk; corruption may have destroyed its identity.
  package typealias StoredReplica = (
    number: UInt64, identity: (name: String, incarnation: Incarnation)?
  )

  /// Returns the numbers of a server's replicas that this registry cannot account for.
  ///
  /// The registry accounts for a replica if it assigns it now, or provably assigned it earlier and
  /// then gave it up. Any other replica may come from a history that the registry has lost.
  ///
  /// - Parameters:
  ///   - stored: The replicas on the server's disk.
  ///   - server: The server.
  ///   - store: The incarnation of the server's store.
  ///   - isContinuous: Whether the server's copy of the registry is the one that it last followed,
  ///     in the same generation. That copy may still have been rolled back.
  package func unknownReplicas(
    among stored: [StoredReplica], of server: NodeID, in store: Incarnation, isContinuous: Bool
  ) -> [UInt64] {
    var names = Dictionary(self.changes.map { ($0.number, $0.name) }) { $1 }
    for (name, group) in self.groups { names[group.number] = name }
    for (name, group) in self.allCounterparts { names[group.number] = name }
    var unknown: [UInt64] = []
    // Replicas that are not assigned now. Each was given up if the registry assigned it before the
    // revision that is stored with it.
    var unproven: [Incarnation: (number: UInt64, revision: UInt64)] = [:]
    for (number, identity) in stored {
      guard number <= self.lastNumber,
        identity == nil || names[number] ?? identity?.name == identity?.name
      else {
        unknown.append(number)
        continue
      }
      let group: Group? = names[number].flatMap { self.group($0, number: number) }
      let isAssigned = (group.map { $0.assignments + $0.leaving } ?? []).contains {
        $0.server == server && $0.incarnation == identity?.incarnation ?? $0.incarnation
      }
      guard !isAssigned else { continue }
      if !isContinuous {
        unknown.append(number)
      } else if let identity {
        unproven[identity.incarnation] = (number, group?.revision ?? self.revision)
      }
    }
    // An incarnation is a hash of the store and the revision, so try the earlier revisions.
    for count in (0..<self.revision % (1 << 32)).reversed() {
      guard !unproven.isEmpty else { break }
      for recoveries in 0...self.revision >> 32 {
        let revision = recoveries << 32 + count
        let assigned = Incarnation(Self.assignmentNumber(in: store.rawValue, at: revision))
        if revision < unproven[assigned]?.revision ?? 0 { unproven[assigned] = nil }
      }
    }
    return (unknown + unproven.values.map(\.number)).sorted()
  }
}
