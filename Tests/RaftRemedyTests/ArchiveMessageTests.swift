import RaftTesting
import TestServers
import Testing

@testable import RaftService

@Suite("The log lines about the archive are true, and name their group")
struct ArchiveMessageTests {
  private static let recovery: String = "log is archived again"

  private let disk: BackupDisk

  init() throws { self.disk = try BackupDisk() }

  @Test("A server that sees the volume again says nothing while no leader archives")
  func withoutLeader() async throws {
    try await RegisterServers.withOne {
      $1.backups = self.disk.schedule()
    } body: { cluster in
      try await cluster.advance(by: .seconds(3))
      try self.disk.unmount()
      try await cluster.add(2, at: 1)
      try await cluster.wait { cluster.count(ofMessage: "log is not archived") == 3 }
      for id: NodeID in [1, 2] { try await cluster.crash(id) }
      try self.disk.mount()
      await cluster.clock.sleep(for: .seconds(10))
      #expect(cluster.count(ofMessage: Self.recovery) == 0)
      for number in 1...2 { try await cluster.start(number) }
      try await cluster.wait { cluster.count(ofMessage: Self.recovery) > 0 }
      #expect(try await self.disk.restoredNumbers() == [1, 2])
      try await cluster.advance(by: .seconds(10))
      #expect(cluster.count(ofMessage: Self.recovery) == 1)
    }
  }

  @Test("After a gap, a host first takes the base of that group, and names it")
  func gap() async throws {
    try await TestCluster.runHosts(
      machine: { _ in Register() }, servers: 1,
      configure: { _, options in
        options.server.backups = self.disk.schedule()
        options.configuration.snapshotAfter = 10
        options.configuration.entriesKept = 0
        options.configuration.entriesKeptForPeers = 10
      },
      body: { hosts in
        try await hosts[1].createGroup("a")
        try await hosts.advance(by: .seconds(5))
        try self.disk.unmount()
        for number in 1...70 {
          try await hosts[1].group("a").write(Register.Add(number: number))
          try await hosts.advance(by: .seconds(1))
        }
        let start: Int = hosts.logRecords.count
        try self.disk.mount()
        try await hosts.wait { hosts.count(ofMessage: Self.recovery) > 0 }
        let before = hosts.logRecords.dropFirst(start).prefix { $0.message != Self.recovery }
        let bases = before.filter { $0.message == "base of the log archive taken" }
        #expect(bases.contains { $0.fields["group"] == "a" })
      })
  }
}
