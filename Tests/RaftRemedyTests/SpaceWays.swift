import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftTesting
import TestServers
import Testing

@testable import RaftService

/// Ways out of a lack of space.
enum SpaceWays {
  private static let reserve: Int = 32 << 10
  private static let store = FileStoreConfiguration(
    segmentSize: 32 << 10, segmentAllocation: .asWritten, reserveSize: Self.reserve, sealDelay: nil,
    scrubRate: nil)

  static let filling: [WayOut] = [
    WayOut("the disks grow", following: "Enlarge the disk") { drill in
      try await Self.run(drill) { try Self.enlargeDisks(of: $0) }
    },
    WayOut("data is deleted", following: "for each server, run 'raftctl backup --local") { drill in
      try await Self.run(drill) { cluster in
        try await Self.deleteData(of: cluster)
        for number in 1...3 { try await cluster.backUpLocally(at: number) }
      }
    },
  ]

  static let full: [WayOut] = [
    WayOut("other files are removed", following: "Free some space") { drill in
      try await Self.run(drill) { try Self.enlargeDisks(of: $0) }
    },
    WayOut("data is deleted", following: "delete data") { drill in
      try await Self.run(drill) { try await Self.deleteData(of: $0) }
    },
  ]

  private static func enlargeDisks(of cluster: RegisterServers) throws {
    for number in 1...3 { try cluster.disk(number).capacity? += 64 * Self.reserve }
  }

  private static func deleteData(of cluster: RegisterServers) async throws {
    try await cluster[2].write(Register.DeleteNotes())
  }

  /// Writes long notes, and lets other files grow until all servers have the problem.
  private static func run(
    _ drill: Drill, remedy: @Sendable (RegisterServers) async throws -> Void
  ) async throws {
    try await TestCluster.stage(Register()) { cluster in
      for number in 1...3 {
        try await cluster.start(number, store: Self.store) { $0.allowsOperators = true }
      }
      let note = String(repeating: "a", count: Self.reserve)
      for number in 1...16 { try await cluster.add(number, at: 1, note: note) }
      try await cluster.advance(by: .seconds(3))
      for disk in try (1...3).map(cluster.disk) {
        disk.capacity = 1 << 40
        disk.capacity = try 1 << 40 - disk.availableBytes(at: "/") + 48 * Self.reserve
      }
      // Each disk shrinks until its own server has the problem. All begin with the same free space,
      // but a follower that has lagged has fewer log and parity files, so a purge frees less there.
      for _ in 0..<24 {
        var unaffected: [Int] = []
        for number in 1...3 where try await drill.problem(at: cluster[number]) == nil {
          unaffected.append(number)
        }
        if unaffected.isEmpty { break }
        for number in unaffected { try cluster.disk(number).capacity? -= 2 * Self.reserve }
        try await cluster.advance(by: .seconds(3))
      }
      for number in 1...3 { try await drill.expectProblem(at: cluster[number], in: cluster) }
      try await remedy(cluster)
      // The leader learns of the room of its followers from their next responses.
      try await cluster.advance(by: .seconds(3))
      try await drill.expectRecovery(of: cluster, with: Array(1...16))
    }
  }
}
