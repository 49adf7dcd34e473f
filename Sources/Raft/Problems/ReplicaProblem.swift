/// Something that a replica knows to be wrong with itself.
///
/// ``RaftNode/problems`` lists them, and ``Kind/withheld`` says what each keeps the replica from.
package struct ReplicaProblem: Error, Hashable, Sendable, Codable, CustomStringConvertible {
  /// What a healthy replica does.
  package struct Duties: OptionSet, Sendable {
    /// It passes the readiness probe.
    package static let readiness = Duties(rawValue: 1 << 0)
    /// It stays the leader; otherwise it campaigns late, and hands over as soon as it can.
    package static let leading = Duties(rawValue: 1 << 1)
    /// It campaigns, votes, and acknowledges the entries and heartbeats of a leader.
    package static let consensus = Duties(rawValue: 1 << 2)
    /// It takes writes and confirmed reads.
    package static let requests = Duties(rawValue: 1 << 3)
    /// It serves subscribers and observers, who take silence to mean that nothing has changed.
    package static let subscribers = Duties(rawValue: 1 << 4)
    /// It gives out its state at all: in local reads, backups, snapshots and repairs.
    package static let state = Duties(rawValue: 1 << 5)
    static let all = Duties(rawValue: .max)

    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }
  }

  /// The kinds, the worst first; their names are stored, and label a gauge.
  package enum Kind: String, CaseIterable, Sendable, Codable {
    case failed
    case filesMissing = "files_missing"
    case rivalCluster = "rival_cluster"
    case diverged
    case paused
    case unfitMachine = "unfit_machine"
    case unfitCertificate = "unfit_certificate"
    case migrationFailed = "migration_failed"
    case copy
    case leftBehind = "left_behind"
    case removed
    case diskStalled = "disk_stalled"
    case rolledBack = "rolled_back"
    case corrupt
    case diskFull = "disk_full"

    /// What the replica does not do meanwhile.
    ///
    /// A replica that is merely behind needs few restrictions, since its requests succeed only
    /// through a leader. The engine keeps it out of elections by the rules of the protocol.
    package var withheld: Duties {
      switch self {
      case .failed: .all
      // It may hold the last copy of some writes, which an operator must be able to save.
      case .filesMissing, .rivalCluster: Duties.all.subtracting(.state)
      // Its log is right, and the others may need it for their majority.
      case .diverged, .paused: Duties.all.subtracting(.consensus)
      case .unfitMachine, .unfitCertificate, .diskStalled: [.readiness, .leading]
      case .leftBehind, .removed: [.readiness, .subscribers]
      case .copy, .rolledBack: .readiness
      case .diskFull, .migrationFailed: .leading
      case .corrupt: []
      }
    }
  }

  /// What a replica must remember in order to tell when a problem is over.
  package enum Evidence: Hashable, Sendable, Codable {
    case rival(cluster: ClusterID, addresses: [String])
    case differs(after: LogIndex)
    case lost(through: LogID)
  }

  package let kind: Kind
  /// What is wrong, and what to do.
  package let description: String
  /// Set if only other servers can show the problem; it is then stored, to outlast a restart.
  package var evidence: Evidence?

  package init(_ kind: Kind, _ description: String, evidence: Evidence? = nil) {
    (self.kind, self.description, self.evidence) = (kind, description, evidence)
  }
}

extension [ReplicaProblem] {
  /// The problem of this kind.
  package subscript(kind: ReplicaProblem.Kind) -> ReplicaProblem? {
    self.first { $0.kind == kind }
  }

  /// The worst problem that keeps the replica from one of these duties.
  package func withholding(_ duties: ReplicaProblem.Duties) -> ReplicaProblem? {
    self.first { !$0.kind.withheld.isDisjoint(with: duties) }
  }

  /// The first problem of each kind, the worst first.
  var ranked: [ReplicaProblem] {
    self.count < 2 ? self : ReplicaProblem.Kind.allCases.compactMap { self[$0] }
  }
}
