import RaftCluster
import RaftCommandLine
import RaftFiles
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import Raft
@testable import RaftService

@Suite("An entry that ends its servers")
struct SkippingTests {
  private typealias Store = Shop<BuildWithoutMail>
  private typealias Cluster = TestCluster<RaftServer<Store>>

  /// Leaves the marker of a process that has ended twice in this entry.
  ///
  /// - Parameter wasApplied: Whether an earlier process has applied the entry.
  static func crashTwice(
    in index: LogIndex, at path: String, of group: UInt64 = 0, wasApplied: Bool = false
  ) throws {
    if !wasApplied { MarkerFile(path: path)?.remove(group) }
    for _ in 0..<2 {
      try #require(MarkerFile(path: path)?.marker(of: group, through: nil)).mark(index)
      try Self.trap(at: path)
    }
  }

  /// Sets the byte of each marker that the handler of a trap sets.
  private static func trap(at path: String) throws {
    let file = try SystemFileSystem().open(path, .readWrite)
    defer { file.close() }
    for start in stride(from: 0, through: try file.size() - 96, by: 96) {
      try file.write([1], at: start + 33)
    }
  }

  /// Counts once, and lets all servers start after so many kills in that entry.
  private static func run(
    kills count: Int, wasApplied: Bool = false,
    _ body: @escaping @Sendable (Cluster, LogIndex) async throws -> Void
  ) async throws {
    let root = try TemporaryDirectory(prefix: "raft-markers-")
    defer { root.remove() }
    try await TestCluster.run(Store()) {
      $1.configuration.applyMarker = "\(root.path)/\($0)"
    } body: { cluster in
      try await cluster[1].write(Store.Order(name: "a"))
      let index = try await cluster.leader.node.metrics.lastLogID.nextIndex
      try await cluster[1].write(Store.Count())
      for id in cluster.ids { #expect(try await cluster[id].read { $0.count } == 1) }
      for id in cluster.ids { try await cluster.crash(id) }
      for id in 1...3 {
        let path = "\(root.path)/\(id)"
        if !wasApplied { MarkerFile(path: path)?.remove(0) }
        for _ in 0..<count { MarkerFile(path: path)?.marker(of: 0, through: nil)?.mark(index) }
        try await cluster.start(id)
      }
      try await body(cluster, index)
    }
  }

  @Test(
    "Two kills in a new entry delay nothing, nor do many in one that was applied before",
    arguments: [(2, false), (9, true)])
  func kills(count: Int, wasApplied: Bool) async throws {
    try await Self.run(kills: count, wasApplied: wasApplied) { cluster, _ in
      let total = try await cluster[1].read(within: .seconds(8)) { $0.count }
      #expect(total == 1)
    }
  }

  @Test(
    "After more kills the servers wait for a skip, and without one go on",
    arguments: TestDepth.cases([3, 40], sample: [3]))
  func manyKills(count: Int) async throws {
    for skips in [true, false] {
      try await Self.run(kills: count) { cluster, index in
        try await cluster.wait { try cluster[2].problemKinds == [.paused] }
        let readiness = try await cluster[2].readiness.description
        #expect(readiness.contains("raftctl skip \(index) "), "\(readiness)")
        if skips { try await cluster[2].replica.administration.skip(index, within: .seconds(8)) }
        try await cluster.advance(by: .seconds(count == 3 ? 11 : 321))
        for id in cluster.ids {
          #expect(try await cluster[id].read(within: .seconds(1)) { $0.count } == (skips ? 0 : 1))
          #expect(try cluster[id].problemKinds == [])
        }
      }
    }
  }

  /// Writes "a", "bad" and "c", and lets all servers start after two crashes in the second.
  private static func run(
    appliedBy: Int? = nil, replicas: Int = 3,
    _ body: @escaping @Sendable (Cluster, LogIndex) async throws -> Void
  ) async throws {
    let root = try TemporaryDirectory(prefix: "raft-markers-")
    defer { root.remove() }
    try await TestCluster.run(Store()) {
      $1.configuration.applyMarker = "\(root.path)/\($0)"
      if $0.rawValue > replicas, replicas < 3 { $1.configuration.role = .witness }
    } body: { cluster in
      try await cluster[1].write(Store.Count())
      let index = try await cluster.leader.node.metrics.lastLogID.nextIndex
      try await cluster[1].write(Store.Count(), key: "bad")
      try await cluster[1].write(Store.Order(name: "c"))
      // A follower can lag behind the write, but not behind its own read.
      if let appliedBy { #expect(try await cluster[appliedBy].read { $0.count } == 2) }
      for id in cluster.ids.prefix(replicas) { try await cluster.crash(id) }
      for id in 1...replicas {
        try Self.crashTwice(in: index, at: "\(root.path)/\(id)", wasApplied: id == appliedBy)
        try await cluster.start(id)
      }
      try await cluster.wait {
        try (1...replicas).allSatisfy { try cluster[$0].problemKinds == [.paused] }
      }
      try await body(cluster, index)
    }
  }

  @Test(
    "The servers start paused and name it; after a skip they go on, as do restarted and new ones")
  func skip() async throws {
    try await Self.run { cluster, index in
      let readiness = try await cluster[2].readiness.description
      #expect(readiness.contains("entry \(index), the operation 'count'"), "\(readiness)")
      try await cluster.stop(NodeID(3))
      await expectError(.unavailable) {
        try await cluster[2].replica.administration.skip(index, within: .seconds(3))
      }
      // It tries the entry again, and applies it.
      try await cluster.start(3)
      try await cluster.wait { try cluster[3].node.metrics.applied.nextIndex > index }
      await expectError(.invalid) {
        try await cluster[2].replica.administration.skip(index, within: .seconds(3))
      }
      for id in 1...2 { try await cluster.stop(id) }
    }
    try await Self.run { cluster, index in
      for _ in 0..<2 {
        try await cluster[2].replica.administration.skip(index, within: .seconds(20))
      }
      try await cluster.waitUntilReady()
      await expectError(.invalid) { try await cluster[3].write(Store.Count(), key: "bad") }
      try await cluster.restart(cluster.crash(.leader))
      try await cluster.advance(by: .seconds(2))
      try await cluster.add()
      for id in cluster.ids {
        #expect(try await cluster[id].read { $0.count == 1 && $0.orders == ["c"] })
      }
    }
  }

  @Test("A witness, which has passed the entry, stays in service after the skip")
  func witness() async throws {
    try await Self.run(replicas: 2) { cluster, index in
      try await cluster.wait { try cluster[3].node.metrics.applied.nextIndex > index }
      try await cluster[2].replica.administration.skip(index, within: .seconds(20))
      try await cluster[1].waitUntilReady()
      try await cluster[1].write(Store.Count())
      try await cluster.advance(by: .seconds(10))
      #expect(try await cluster[3].readiness.passes)
    }
  }

  @Test("A skip that ends after its proposal has an unknown outcome, and can be repeated")
  func interrupted() async throws {
    try await Self.run { cluster, index in
      let administration = try await cluster.leader.replica.administration
      let follower = try await cluster.id(of: .follower)
      try await administration.perform(.skip(index, isDecided: false), within: .seconds(3))
      try await cluster.isolate(follower)
      await expectError(.outcomeUnknown) {
        try await administration.skip(index, within: .seconds(3))
      }
      try await cluster.heal()
      try await administration.skip(index, within: .seconds(20))
      try await cluster.waitUntilReady()
    }
  }

  @Test("It is not skipped if an earlier process has applied it, and a restart tries it again")
  func applied() async throws {
    try await Self.run(appliedBy: 3) { cluster, index in
      await expectError(.invalid) {
        try await cluster[1].replica.administration.skip(index, within: .seconds(20))
      }
      for id in cluster.ids { try await cluster.crash(id) }
      for id in 1...3 { try await cluster.start(id) }
      #expect(try await cluster[1].read { $0.count } == 2)
    }
  }

  @Test("On hosts the other groups go on")
  func hosts() async throws {
    let root = try TemporaryDirectory(prefix: "raft-markers-")
    defer { root.remove() }
    try await TestCluster.runHosts { _ in
      Store()
    } configure: {
      $1.server.configuration.applyMarker = "\(root.path)/\($0)"
    } body: { hosts in
      for name in ["a", "b"] {
        try await hosts[1].createGroup(name)
        try await hosts[1].group(name).write(Store.Count())
      }
      let node = try await hosts[1].group("a").node
      let (index, group) = (node.metrics.lastLogID.nextIndex, try #require(node.hosting?.group))
      try await hosts[1].group("a").write(Store.Count())
      for id in hosts.ids { try await hosts.crash(id) }
      for id in 1...3 {
        try Self.crashTwice(in: index, at: "\(root.path)/\(id)-GROUPS", of: group)
        try await hosts.start(id)
      }
      try await hosts[2].group("b").write(Store.Count())
      try await hosts.wait { try await hosts[2].group("a").problemKinds == [.paused] }
      try await hosts[2].group("a").replica.administration.skip(index, within: .seconds(20))
      try await hosts.wait { try await hosts[3].group("a").problemKinds.isEmpty }
      #expect(try await hosts[3].group("a").read { $0.count } == 1)
    }
  }

  @Test("The file grows with the groups, and a timer is held back after two crashes")
  func markers() throws {
    let root = try TemporaryDirectory(prefix: "raft-markers-")
    defer { root.remove() }
    let path = "\(root.path)/APPLYING"
    let file = try #require(MarkerFile(path: path))
    for group: UInt64 in 0..<200 { file.marker(of: group, through: nil)?.mark(LogIndex(group)) }
    let reopened = try #require(MarkerFile(path: path))
    for group: UInt64 in 0..<200 {
      let marker = try #require(reopened.marker(of: group, through: 1000))
      #expect(marker.interrupted == LogIndex(group) && marker.held == nil)
      #expect(!marker.mayHaveApplied(LogIndex(group)))
    }
    // A marker without a history knows only the log.
    var marker = try #require(reopened.marker(of: 500, through: 9))
    #expect(marker.mayHaveApplied(9) && !marker.mayHaveApplied(10))
    for count in 1...2 {
      marker = try marker.marking(command: 3, named: "a") {
        try Self.trap(at: path)
        return try #require(MarkerFile(path: path)?.marker(of: 500, through: 9))
      }
      #expect(
        marker.holds(command: 3, named: "a") == (count == 2)
          && !marker.holds(command: 4, named: "a"))
    }
  }

  @Test("An entry stays held back while another group ends the process")
  func twoGroups() throws {
    let root = try TemporaryDirectory(prefix: "raft-markers-")
    defer { root.remove() }
    func start(crashingIn group: UInt64?) throws -> [LogIndex?] {
      let file = try #require(MarkerFile(path: "\(root.path)/APPLYING"))
      let markers = [0, 1].map { file.marker(of: $0, through: nil) }
      if let group {
        markers[Int(group)]?.mark(LogIndex(5 + group))
        try Self.trap(at: "\(root.path)/APPLYING")
      }
      return markers.map { $0?.held }
    }
    let held = try [0, 0, 1, 1, nil, nil].map(start(crashingIn:))
    #expect(held == [[nil, nil], [nil, nil], [5, nil], [5, nil], [5, 6], [nil, nil]])
  }
}
