import RaftService
import RaftTesting
import TestServers
import Testing

@testable import raft_freeze

/// The ways to make a running cluster of today's build from an unpacked fixture.
struct Reopening<Kind: Journal, Holder: TestedHolder<Kind.Machine>>: Sendable {
  typealias Body = @Sendable (inout ReopenedCluster<Kind, Holder>) async throws -> Void

  let release: Release
  let layout: Layout

  /// Starts the servers on their stopped directories.
  func openDirectories(_ body: Body) async throws {
    try await self.run(expecting: self.layout.report, isRestored: false, body) { cluster in
      try await cluster.start(from: self.layout)
    }
  }

  /// Forms a new cluster from the backup.
  func restoreBackup(_ body: Body) async throws {
    try await self.run(expecting: self.layout.backupReport, isRestored: true, body) { cluster in
      guard !self.release.hasOperations, Holder.self == RaftHost<Kind.Machine>.self else {
        return try await Self.form(cluster, restoring: self.layout.backup)
      }
      try await Self.form(cluster, restoring: nil)
      let host = try #require(try cluster[1] as? RaftHost<Kind.Machine>)
      for group in Holder.groups {
        try await host.createGroup(group, restoring: self.layout.backup(of: group))
      }
    }
  }

  /// Forms a new cluster from the last point of the archived log.
  func replayArchive(_ body: Body) async throws {
    let backup = "\(self.layout.root)/replayed"
    _ = try await LogArchive.replay(self.layout.archive, until: .end, to: backup) { replica in
      Kind.makeMachine(in: replica.directory)
    }
    try await self.run(expecting: self.layout.report, isRestored: true, body) { cluster in
      try await Self.form(cluster, restoring: backup)
    }
  }

  private static func form(_ cluster: TestCluster<Holder>, restoring backup: String?) async throws {
    for number in 1...3 { try await cluster.start(number) { $0.restore = backup } }
    try await cluster.waitUntilReady()
  }

  private func run(
    expecting path: String, isRestored: Bool, _ body: Body,
    start: @Sendable (TestCluster<Holder>) async throws -> Void
  ) async throws {
    let report = try Layout.load(Report.self, from: path)
    try await Holder.stage { directory in
      Kind.makeMachine(in: directory)
    } body: { cluster in
      cluster.setClocks(soonAfter: report.time)
      // The old entries include an effect with an invalid policy, which they have dropped.
      cluster.allowMistakes { $0.contains("an effect was dropped") }
      try await start(cluster)
      var reopened = ReopenedCluster<Kind, Holder>(
        cluster: cluster, release: self.release, isRestored: isRestored, expected: report)
      try await body(&reopened)
    }
  }
}
