import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftTesting
import TestServers
import Testing

@testable import Raft
@testable import RaftService

/// Ways out of the faults of a disk.
enum DiskWays {
  private struct MissingResource: Error {}

  /// The note of the entry that is corrupted.
  private static let note: String = "to be corrupted"

  static let failed: [WayOut] = [
    WayOut("the disk of a server", following: "Remove the cause, and restart") { drill in
      try await RegisterServers.withOne { cluster in
        try cluster.disk(3).failNext(.sync, with: .ioError)
        try await cluster.add(2, at: 1)
        try await drill.expectProblem(at: cluster[3], in: cluster)
        await #expect(throws: NodeFailure.self) { try await cluster.stop(3) }
        try await cluster.start(3)
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    },
    WayOut("the machine of a group", following: "Remove the cause, and restart") { drill in
      let isMissing = Guarded(true)
      try await TestCluster.runHosts { replica in
        let isThird: Bool = replica.directory.contains("/3/groups/")
        return Worker(work: { _ in
          if isThird, isMissing.withLock({ $0 }) { throw MissingResource() }
        })
      } body: { hosts in
        try await hosts[1].createGroup("a")
        try await hosts[1].group("a").transferLeadership(to: 1)
        try await hosts[1].group("a").write(1)
        #expect(try await drill.expectProblem(at: hosts[3], in: hosts).contains("group 'a'"))
        isMissing.withLock { $0 = false }
        try await hosts.stopAndStart(3)
        try await drill.expectRecovery(of: hosts, with: [1])
      }
    },
  ]

  static let filesMissing: [WayOut] = [
    WayOut("the only copy was moved", following: "with the files put back") { drill in
      try await TestCluster.run(Register(), servers: 1) {
        $1.allowsOperators = true
      } body: { cluster in
        try await cluster.add(1, at: 1)
        try cluster.disk(1).renameDirectory("/data/log", to: "/data/elsewhere")
        try await drill.expectProblem(at: cluster[1], in: cluster)
        try await cluster.backUpLocally(at: 1)
        try await cluster.stop(1)
        try cluster.disk(1).renameDirectory("/data/elsewhere", to: "/data/log")
        try await cluster.start(1)
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("the only copy was deleted", following: "restore that backup") { drill in
      try await TestCluster.run(Register(), servers: 1) {
        $1.allowsOperators = true
      } body: { cluster in
        try await cluster.add(1, at: 1)
        try cluster.disk(1).removeAll("/data/log")
        try await drill.expectProblem(at: cluster[1], in: cluster)
        let backup: String = try await cluster.backUpLocally(at: 1)
        try await cluster.stop(1, losingDisk: true)
        try await cluster.start(1) { $0.restore = backup }
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("one copy was deleted", following: "restart it with an empty directory") { drill in
      try await RegisterServers.withOne { cluster in
        try cluster.disk(3).removeAll("/data/log")
        try await drill.expectProblem(at: cluster[3], in: cluster)
        try await cluster.stopAndStart(3, emptied: true)
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
  ]

  static let stalled: [WayOut] = [
    WayOut("it responds again", following: "the server goes on when it responds") { drill in
      try await RegisterServers.withOne { cluster in
        cluster.hangDisk(of: 3, limit: .seconds(1))
        defer { cluster.hangDisk(of: nil) }
        try await cluster.add(2, at: 1)
        try await drill.expectProblem(at: cluster[3], in: cluster)
        cluster.hangDisk(of: nil)
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    }
  ]

  static let corrupt: [WayOut] = [
    WayOut("the others are down", following: "Start the other servers") { drill in
      try await RegisterServers.withOne { cluster in
        try await cluster.add(2, at: 3, note: Self.note)
        for id in cluster.ids { try await cluster.stopWithoutSnapshot(id) }
        try Self.corruptEntry(on: cluster.disk(3))
        try await drill.expectProblem(at: cluster.start(3), in: cluster)
        for number in 1...2 { try await cluster.start(number) }
        try await cluster.waitUntilReady()
        // What remains is the notice of the repair, which has a remedy of its own.
        #expect(try await cluster[3].printedProblems.map(\.kind) == ["repaired"])
        try await cluster.stopAndStart(3)
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    }
  ]

  static let repaired: [WayOut] = [
    WayOut("the disk is kept", following: "A restart ends this notice") { drill in
      try await Self.repair(for: drill, replacesDisk: false)
    },
    WayOut("the disk is replaced", following: "replace it if this recurs") { drill in
      try await Self.repair(for: drill, replacesDisk: true)
    },
  ]

  private static func repair(for drill: Drill, replacesDisk: Bool) async throws {
    try await RegisterServers.withOne { cluster in
      try await cluster.add(2, at: 3, note: Self.note)
      try await cluster.stop(3)
      try Self.corruptEntry(on: cluster.disk(3))
      try await cluster.start(3).waitUntilReady()
      try await drill.expectProblem(at: cluster[3], in: cluster)
      try await cluster.stopAndStart(3, emptied: replacesDisk)
      try await drill.expectRecovery(of: cluster, with: [1, 2])
    }
  }

  /// Changes a byte of the note, so that only a peer can repair it.
  private static func corruptEntry(on disk: SimulatedFileSystem) throws {
    let paths: [String] = try disk.names(in: "/data/log").map { "/data/log/\($0)" }
    for path in paths where path.hasSuffix(".log") {
      guard let range = try disk.readFile(at: path).firstRange(of: Self.note.utf8) else { continue }
      try disk.removeParity(of: path)
      let file = try disk.open(path, .readWrite)
      defer { file.close() }
      try file.write([0], at: range.lowerBound)
      return try file.sync()
    }
    Issue.record("no file has the note")
  }

  static let snapshotFailing: [WayOut] = [
    WayOut("a file cannot be renamed", following: "until a later snapshot succeeds") { drill in
      try await RegisterServers.withOne {
        $1.configuration.snapshotAfter = 20
      } body: { cluster in
        try cluster.disk(3).failNext(.rename, with: .noSpace)
        var last: Int = 1
        while last < 30, try await drill.problem(at: cluster[3]) == nil {
          last += 1
          try await cluster.add(last, at: 3)
        }
        for number in last + 1...60 { try await cluster.add(number, at: 3) }
        try await drill.expectRecovery(of: cluster, with: Array(1...60))
      }
    },
    WayOut("the server is idle", following: "'raftctl backup --local FILE ADDR'") { drill in
      try await RegisterServers.withOne { cluster in
        try cluster.disk(3).failNext(.rename, with: .noSpace)
        try cluster[3].node.triggers.buildSnapshot()
        try await drill.expectProblem(at: cluster[3], in: cluster)
        try await cluster.backUpLocally(at: 3)
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("a group is idle", following: "'raftctl backup --local FILE ADDR'") { drill in
      try await RegisterHosts.withOne { hosts in
        try hosts.disk(3).failNext(.rename, with: .noSpace)
        try await hosts[3].group("a").node.triggers.buildSnapshot()
        #expect(try await drill.expectProblem(at: hosts[3], in: hosts).contains("group 'a'"))
        try await hosts.backUpLocally(at: 3)
        try await drill.expectRecovery(of: hosts, with: [1])
      }
    },
  ]
}
