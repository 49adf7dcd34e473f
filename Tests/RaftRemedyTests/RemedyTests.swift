import TestPace
import Testing

@testable import Raft
@testable import RaftService

/// One row for each kind of problem, with a way out for each alternative of its remedies.
///
/// The switches have no default, so a new kind does not compile without its row.
@Suite("Each problem of the status ends by its printed remedy", .timeLimit(.minutes(30)))
struct RemedyTests {
  private static func row(of kind: ServerHealth.Kind) -> [WayOut] {
    switch kind {
    case .quota: DatabaseWays.quota
    case .placement: ClusterWays.placement
    case .clock: ClusterWays.clock
    case .repaired: DiskWays.repaired
    case .application: MachineWays.application
    case .certificate: CertificateWays.rejected
    case .notReady: ClusterWays.notReady
    case .certificateExpiring: CertificateWays.expiring
    case .writesFailing: WriteWays.failing + CallWays.failingWrites
    case .diskFilling: SpaceWays.filling
    case .slowDisk: WriteWays.slowDisk
    case .slowCommits: WriteWays.slowCommits
    case .slowMachine: WriteWays.slowMachine
    case .slowCalls: CallWays.slow
    case .statesDiffer: MachineWays.statesDiffer
    case .timersFailing: DatabaseWays.timersFailing
    case .effectsFailing: WriteWays.effectsFailing
    case .effectsHeld: WriteWays.effectsHeld
    case .snapshotFailing: DiskWays.snapshotFailing
    case .backupFailing: BackupWays.failing
    case .archiveBehind: BackupWays.archiveBehind
    case .groupsUnavailable: GroupWays.unavailable
    case .groupsTroubled: GroupWays.troubled
    }
  }

  private static func row(of kind: ReplicaProblem.Kind) -> [WayOut] {
    switch kind {
    case .failed: DiskWays.failed
    case .filesMissing: DiskWays.filesMissing
    case .rivalCluster: IdentityWays.rival
    case .diverged: MachineWays.diverged
    case .paused: MachineWays.paused
    case .unfitMachine: DatabaseWays.unfitMachine
    case .unfitCertificate: CertificateWays.unfit
    case .migrationFailed: DatabaseWays.migrationFailed
    case .copy: IdentityWays.copy
    case .leftBehind: IdentityWays.leftBehind
    case .removed: IdentityWays.removed
    case .diskStalled: DiskWays.stalled
    case .rolledBack: IdentityWays.rolledBack
    case .corrupt: DiskWays.corrupt
    case .diskFull: SpaceWays.full
    }
  }

  private static let rows: [(kind: String, ways: [WayOut])] =
    ServerHealth.Kind.allCases.map { ($0.rawValue, Self.row(of: $0)) }
    + ReplicaProblem.Kind.allCases.map { ($0.rawValue, Self.row(of: $0)) }

  static let drills: [Drill] = Self.rows.flatMap { kind, ways in
    ways.map { Drill(kind, $0) }
  }

  @Test("Only a row that needs a missing trait is empty")
  func completeness() {
    let empty: [String] = Self.rows.filter(\.ways.isEmpty).map(\.kind)
    #expect(Set(empty) == Set(DatabaseWays.omittedKinds + CertificateWays.omittedKinds))
  }

  @Test("On the virtual clock", arguments: Self.drills.filter { !$0.way.needsRealTime })
  func follow(_ drill: Drill) async throws { try await drill.run() }

  @Suite("With real ports", .realTime)
  struct PortRemedyTests {
    @Test(arguments: RemedyTests.drills.filter(\.way.needsRealTime))
    func follow(_ drill: Drill) async throws { try await drill.run() }
  }
}
