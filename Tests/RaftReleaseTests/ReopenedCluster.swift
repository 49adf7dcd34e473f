import RaftService
import RaftTesting
import TestServers
import Testing

@testable import raft_freeze

/// A cluster of today's build on the data of a release, with what it must hold.
struct ReopenedCluster<Kind: Journal, Holder: TestedHolder<Kind.Machine>>: Sendable {
  let cluster: TestCluster<Holder>
  let release: Release
  /// Whether it is a new cluster from a backup, instead of the old one on its directories.
  let isRestored: Bool
  /// The release's own report, and the lines that the test has added since.
  var expected: Report

  /// Compares every replica, and then retries each idempotency key at every replica.
  ///
  /// The first comparison precedes all writes. On data of 0.3.0, a write makes the leader copy its
  /// database to the others, which would hide a wrong replay.
  func compare(_ stage: Comment) async throws {
    try await self.compareReplicas(stage)
    for group in Holder.groups {
      let lines: [Line] = try self.report(of: group).contents.lines
      for replica in try await self.cluster.replicas(of: group) {
        for round in self.expected.rounds {
          let (note, failure) = (round.note, round.failure)
          let number = try #require(lines.firstIndex { $0.name == note.name }) + 1
          #expect(try await Kind.write(note, key: note.name, at: replica) == number, stage)
          // A failure that ran again could leave no trace, so first show that its key is still known.
          await expectError(.keyReused) {
            try await Kind.write(note, key: failure.name, at: replica)
          }
          #expect(try await Kind.write(failure, key: failure.name, at: replica) == nil, stage)
        }
      }
    }
    try await self.compareReplicas(stage)
  }

  /// Adds a line to each group, which must follow the old ones under the same version or a later one.
  mutating func write() async throws {
    for group in Holder.groups {
      let replica = try await self.cluster[3].replica(of: group)
      let old: Contents = try self.report(of: group).contents
      let number = try await Kind.write(Entry("new note", .note(.sample)), key: "new", at: replica)
      #expect(number == old.lines.count + 1)
      let new = try await Kind.contents(at: replica)
      #expect(new.lines.dropLast() == old.lines[...] && new.extras.starts(with: old.extras))
      let (last, added) = try (#require(old.lines.last), #require(new.lines.last))
      #expect(added.name == "new note" && added.remark == Details.sample.description)
      #expect(added.time > last.time && added.version >= last.version)
      self.expected.replicas[group]?.contents = new
    }
  }

  func report(of group: String) throws -> ReplicaReport {
    try #require(self.expected.replicas[group])
  }

  private func compareReplicas(_ stage: Comment) async throws {
    for group in Holder.groups {
      let expected = try self.report(of: group)
      for replica in try await self.cluster.replicas(of: group) {
        let found = try await ReplicaReport(of: Kind.self, at: replica)
        let location: Comment = "\(stage): \(group) on server \(replica.node.id)"
        try #require(found.contents == expected.contents, location)
        try #require(found.effects == expected.effects, location)
        try #require(found == expected, location)
      }
    }
    try await self.compareRegistries(stage)
  }

  private func compareRegistries(_ stage: Comment) async throws {
    let newest: [String] = self.expected.rounds.contains(.middle) ? [Report.newestGroup] : []
    for id in self.cluster.ids {
      guard let host = try self.cluster[id] as? RaftHost<Kind.Machine> else { return }
      #expect(try await host.groupNames() == Holder.groups + newest, stage)
      for group in Holder.groups + newest {
        let servers: [NodeID] = try await host.servers(of: group).map(\.id).sorted()
        // A restore places each group anew.
        let keepsServers: Bool = group == Report.newestGroup && !self.isRestored
        #expect(servers == (keepsServers ? Report.newestGroupServers : self.cluster.ids), stage)
        guard group == Report.newestGroup, servers.contains(id) else { continue }
        #expect(try await Kind.contents(at: host.group(group)).lines.map(\.name) == [group], stage)
      }
    }
  }
}
