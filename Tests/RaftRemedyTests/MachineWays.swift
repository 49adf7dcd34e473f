import RaftCommandLine
import RaftFiles
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import Raft
@testable import RaftService

/// Ways out of the mistakes of an application.
///
/// An upgrade stores no snapshot on servers with an even ID, so only those compute their state again.
enum MachineWays {
  /// Runs a test on three servers, each of which has the machine for its number; the first leads.
  private static func run(
    _ machine: @escaping @Sendable (Int) -> Register,
    body: @Sendable (RegisterServers) async throws -> Void
  ) async throws {
    try await TestCluster.run(
      machine: { machine(Int($0.suffix(1)) ?? 0) }, configure: { $1.allowsOperators = true },
      body: { cluster in
        cluster.allowMistakes()
        try await cluster[1].transferLeadership(to: 1)
        try await body(cluster)
      })
  }

  /// Lets a build that adds another number replay the log on all servers.
  private static func replayWithFlaw(
    _ drill: Drill, then body: @escaping @Sendable (RegisterServers) async throws -> Void
  ) async throws {
    try await Self.run { _ in
      Register()
    } body: { cluster in
      try await cluster.add(1, at: 1)
      try await cluster.advance(by: .seconds(3))
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids {
        try await cluster.upgrade(
          id, to: Register(stateFlaw: 100), configure: { $1.allowsOperators = true })
      }
      try await drill.expectProblem(at: cluster[2], in: cluster)
      try await body(cluster)
    }
  }

  static let diverged: [WayOut] = [
    WayOut("a server has the former build", following: "Wait until it has fetched the state") {
      drill in
      try await Self.replayWithFlaw(drill) { cluster in
        try await cluster.upgrade(1, to: Register())
        try await cluster.wait {
          try cluster.ids.allSatisfy { try cluster[$0].node.problems.isEmpty }
        }
        for id: NodeID in [2, 3] { try await cluster.upgrade(id, to: Register()) }
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("the build was a mistake", following: "return to the former build") { drill in
      try await Self.replayWithFlaw(drill) { cluster in
        for id in cluster.ids { try await cluster.stop(id) }
        for id in cluster.ids { try await cluster.upgrade(id, to: Register()) }
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
    WayOut("the state is to stay", following: "accept this state with 'raftctl skip'") { drill in
      try await Self.replayWithFlaw(drill) { cluster in
        let index: LogIndex = try #require(try cluster[2].node.metrics.divergences.first).index
        #expect(
          try await drill.expectProblem(at: cluster[2], in: cluster).contains(
            "raftctl skip \(index) "))
        _ = try await cluster.operate(at: 2) { try await $0.skip("\(index)", in: nil) }
        try await cluster.wait {
          try cluster.ids.allSatisfy { try cluster[$0].node.problems.isEmpty }
        }
        for id in cluster.ids { try await cluster.upgrade(id, to: Register()) }
        try await drill.expectRecovery(of: cluster, with: [101])
      }
    },
  ]

  static let statesDiffer: [WayOut] = [
    WayOut("no two agree", following: "Then restart the server") { drill in
      try await Self.run {
        Register(stateFlaw: 100 * ($0 - 1))
      } body: { cluster in
        try await cluster.add(1, at: 1)
        for id in 2...3 { try await drill.expectProblem(at: cluster[id], in: cluster) }
        for id in cluster.ids { try await cluster.upgrade(id, to: Register()) }
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    }
  ]

  static let application: [WayOut] = [
    WayOut("a build lacks an operation", following: "return to its former build") { drill in
      try await RegisterServers.withOne { cluster in
        cluster.allowMistakes { $0.contains("cannot decode") }
        try await cluster[1].write(Register.Announce(number: 7, delay: 3600))
        try await cluster.advance(by: .seconds(5))
        let reduced = try await cluster.upgrade(3, to: ReducedRegister())
        try await drill.expectProblem(at: reduced[3], in: reduced)
        try await reduced.upgrade(3, to: Register())
        try await drill.expectRecovery(of: cluster, with: [1])
        #expect(try await cluster[3].pendingTimers().count == 1)
      }
    },
    WayOut("events are not deterministic", following: "'raftctl backup --local FILE ADDR'") {
      drill in
      try await Self.run {
        Register(eventFlaw: $0)
      } body: { cluster in
        try await cluster.add(1, at: 1)
        try await cluster[1].write(Register.Announce(number: 7))
        try await drill.expectProblem(at: cluster[2], in: cluster)
        for id in cluster.ids {
          try await cluster.upgrade(id, to: Register(), configure: { $1.allowsOperators = true })
        }
        try await drill.expectProblem(at: cluster[2], in: cluster)
        try await cluster.backUpLocally(at: 2)
        try await cluster.stopAndStart(2)
        try await drill.expectRecovery(of: cluster, with: [1])
      }
    },
  ]

  static let paused: [WayOut] = [
    WayOut("a build lacks an operation", following: "Deploy a build that can apply") { drill in
      try await RegisterServers.withOne { cluster in
        let reduced = try await cluster.upgrade(3, to: ReducedRegister())
        try await cluster[1].write(Register.DeleteNotes())
        try await cluster.add(2, at: 1)
        try await drill.expectProblem(at: reduced[3], in: reduced)
        try await reduced.upgrade(3, to: Register())
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    },
    WayOut("an operation traps", following: "raftctl skip") { drill in
      let markers = try TemporaryDirectory(prefix: "raft-markers-")
      defer { markers.remove() }
      try await RegisterServers.withOne {
        $1.configuration.applyMarker = "\(markers.path)/\($0)"
      } body: { cluster in
        let index: LogIndex = try cluster[1].node.metrics.lastLogID.nextIndex
        for number in 2...3 { try await cluster.add(number, at: 1) }
        for id in cluster.ids { try await cluster.crash(id) }
        for number in 1...3 {
          try MarkerFile.noteTwoTraps(in: index, at: "\(markers.path)/\(number)")
          try await cluster.start(number)
        }
        for number in 1...3 {
          let text: String = try await drill.expectProblem(at: cluster[number], in: cluster)
          #expect(text.contains("raftctl skip \(index) "))
        }
        _ = try await cluster.operate(at: 2) { try await $0.skip("\(index)", in: nil) }
        try await drill.expectRecovery(of: cluster, with: [1, 3])
      }
    },
  ]
}

extension MarkerFile {
  /// Leaves the marker of two processes that have trapped in an entry, and never got past it.
  fileprivate static func noteTwoTraps(in index: LogIndex, at path: String) throws {
    MarkerFile(path: path)?.remove(0)
    for _ in 0..<2 {
      try #require(MarkerFile(path: path)?.marker(of: 0, through: nil)).mark(index)
      let file = try SystemFileSystem().open(path, .readWrite)
      defer { file.close() }
      // The byte of the first marker that the handler of a trap sets.
      try file.write([1], at: 33)
    }
  }
}
