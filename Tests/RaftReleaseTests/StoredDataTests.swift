import RaftTesting
import Testing

@testable import raft_freeze

@Suite("The data that servers and hosts of each release have stored")
struct StoredDataTests {
  @Test(
    "Stopped directories open whole, take writes, restart, and finish their pending work",
    arguments: Fixture.all)
  func directories(of fixture: Fixture) async throws {
    struct Check: FixtureCheck {
      func run<Kind, Holder>(_ reopening: Reopening<Kind, Holder>) async throws {
        try await reopening.openDirectories { reopened in
          try await reopened.compare("after the first start")
          #expect(reopened.cluster.unexpectedErrors == [])
          try await reopened.cluster.empty(3)
          try await reopened.compare("after a server was refilled")
          try await StoredDataTests.goOn(with: &reopened)
        }
      }
    }
    try await fixture.run(Check())
  }

  @Test("A backup restores whole, and its cluster goes on", arguments: Fixture.all)
  func backup(of fixture: Fixture) async throws {
    struct Check: FixtureCheck {
      func run<Kind, Holder>(_ reopening: Reopening<Kind, Holder>) async throws {
        try await reopening.restoreBackup { reopened in
          try await reopened.compare("after the restore")
          try await StoredDataTests.goOn(with: &reopened)
        }
      }
    }
    try await fixture.run(Check())
  }

  @Test(
    "An archived log replays to the last state, and its cluster goes on",
    arguments: Fixture.all.filter(\.release.hasOptions))
  func archive(of fixture: Fixture) async throws {
    struct Check: FixtureCheck {
      func run<Kind, Holder>(_ reopening: Reopening<Kind, Holder>) async throws {
        try await reopening.replayArchive { reopened in
          try await reopened.compare("after the replay")
          try await StoredDataTests.goOn(with: &reopened)
        }
      }
    }
    try await fixture.run(Check())
  }

  /// Takes old data through new entries, restarts and today's snapshots, while its work is pending.
  private static func goOn<Kind, Holder>(with reopened: inout ReopenedCluster<Kind, Holder>)
    async throws
  {
    try await reopened.write()
    try await reopened.cluster.restartAll(crashing: true)
    try await reopened.compare("after a crash")
    try await reopened.cluster.buildSnapshots()
    try await reopened.cluster.restartAll(crashing: false)
    try await reopened.compare("after a restart from new snapshots")
    try await PendingWork(reopened: reopened).finish()
  }
}
