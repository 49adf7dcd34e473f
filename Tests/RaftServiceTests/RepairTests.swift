import RaftFiles
import RaftStoreTesting
import TestPace
import TestServers
import Testing

@testable import Raft
@testable import RaftService

@Suite("Servers repair corrupt data from their peers", .realTime, .timeLimit(.minutes(5)))
struct RepairTests {
  fileprivate struct Lines: SynchronousStateMachine, Codable {
    var all: [String] = []

    mutating func apply(_ line: String, in context: ApplyContext) { self.all.append(line) }
  }

  private typealias Cluster = TestCluster<RaftServer<Lines>>
  private static let lines: [String] = ["first line", "second line", "third line"]

  /// Runs a test on three servers that have applied the lines; server 1 leads.
  private static func run(_ body: @Sendable (Cluster) async throws -> Void) async throws {
    try await TestCluster.stage(Lines()) { cluster in
      for id in 1...3 { try await cluster.start(id) }
      try await cluster.waitUntilReady()
      try await cluster[1].transferLeadership(to: 1)
      for line in Self.lines { try await cluster[1].write(line) }
      try await cluster.expect(Self.lines)
      try await body(cluster)
    }
  }

  @Test("One intact copy of each entry is enough, and the repair is durable")
  func oneCopy() async throws {
    try await Self.run { cluster in
      for id in cluster.ids { try await cluster.stopWithoutSnapshot(id) }
      for id in 1...3 {
        for line in Self.lines where line != Self.lines[id - 1] {
          try cluster.corrupt(line, at: id)
        }
      }
      for id in 1...3 { try await cluster.start(id) }
      try await cluster.expect(Self.lines)
      #expect(
        try await cluster[2].status.warnings.first?.contains("its start: 2, the last of entry")
          == true)
      #expect(try await cluster[2].prometheusText.contains("\nraft_repairs_total 2\n"))
      try await cluster.crash(2)
      try await cluster.restart(2)
      #expect(try await cluster[2].status.warnings.isEmpty)
    }
  }

  @Test("Without an intact copy, the servers name the entry and elect no leader")
  func noCopy() async throws {
    try await Self.run { cluster in
      let entry = try #require(cluster[1].node.metrics.lastLogID)
      for id in cluster.ids { try await cluster.stopWithoutSnapshot(id) }
      let intact = try cluster.disk(3).copy()
      for id in 1...3 { try cluster.corrupt(Self.lines[2], at: id) }
      for id in 1...3 { try await cluster.start(id) }
      try await cluster.expect(1, waitsFor: "node 2 has no intact copy, node 3 has no intact copy")
      for id in 1...3 {
        try await cluster.expect(id, waitsFor: "entry \(entry)")
        #expect(try await cluster[id].prometheusText.contains("\nraft_repairs_waiting 1\n"))
        #expect(try cluster[id].liveness.passes)
      }
      let error = await #expect(throws: ClusterError.self) {
        try await cluster[1].read(within: .seconds(1)) { _ in }
      }
      #expect(error?.message.contains("entry \(entry)") == true)
      await #expect(throws: ClusterError.self) {
        try await cluster[1].write("", within: .seconds(1))
      }
      await #expect(throws: ReadError.noQuorum(heard: [])) {
        try await cluster[1].node.withStateMachine { _ in }
      }
      try await cluster.stop(3)
      cluster.install(intact, at: 3)
      try await cluster.start(3)
      try await cluster.expect(Self.lines)
    }
  }

  @Test(
    "A server with a gap waits for the peer that decides whether the entry was committed",
    arguments: [true, false])
  func undecided(isCommitted: Bool) async throws {
    try await Self.run { cluster in
      try await cluster.stop(3)
      if !isCommitted { try await cluster.stop(2) }
      _ = try? await cluster[1].write("last line", within: .milliseconds(300))
      if isCommitted { try await cluster.stopWithoutSnapshot(2) }
      try await cluster.stopWithoutSnapshot(1)
      try cluster.corrupt("last line", at: 1)
      for id in [1, 3] { try await cluster.start(id) }
      try await cluster.expect(1, waitsFor: "node 3 does not have it")
      await #expect(throws: ClusterError.self) { try await cluster[3].read { _ in } }
      try await cluster.start(2)
      try await cluster.expect(Self.lines + (isCommitted ? ["last line"] : []))
    }
  }

  @Test(
    "A peer's snapshot replaces a snapshot or an entry, without a leader",
    arguments: ["snapshots", "log"])
  func peerSnapshot(directory: String) async throws {
    try await Self.run { cluster in
      for id in directory == "log" ? 3...3 : 1...3 {
        try await cluster.snapshot(at: id, purging: true)
      }
      for id in cluster.ids { try await cluster.stopWithoutSnapshot(id) }
      for id in 1...2 { try cluster.corrupt(Self.lines[1], at: id, in: directory) }
      for id in 1...3 { try await cluster.start(id) }
      try await cluster.expect(Self.lines)
    }
  }

  @Test(
    "Log and snapshot replace each other if all copies of one are corrupt",
    arguments: ["snapshots", "log"])
  func ownCopy(directory: String) async throws {
    try await Self.run { cluster in
      for id in 1...3 { try await cluster.snapshot(at: id, purging: false) }
      for id in 1...3 { try await cluster.stop(id) }
      for id in 1...3 { try cluster.corrupt(Self.lines[1], at: id, in: directory) }
      for id in 1...3 { try await cluster.start(id) }
      try await cluster.expect(Self.lines)
      try await cluster.wait { cluster.count(ofMessage: "repaired") == 3 }
    }
  }

  @Test("A leader repairs what it reads for a new member", arguments: ["snapshots", "log"])
  func whileRunning(directory: String) async throws {
    try await Self.run { cluster in
      // After a restart, no entry is in memory.
      try await cluster.stopWithoutSnapshot(1)
      try await cluster.restart(1)
      try await cluster[1].transferLeadership(to: 1)
      if directory == "snapshots" { try await cluster.snapshot(at: 1, purging: true) }
      try cluster.corrupt(Self.lines[1], at: 1, in: directory)
      try await cluster.empty(3)
      try await cluster.expect(Self.lines)
      try await cluster.wait { cluster.count(ofMessage: "repaired") == 1 }
      #expect(try cluster[1].node.isLeader)
    }
  }

  @Test("A snapshot is built again when a full disk has space again")
  func fullDisk() async throws {
    try await Self.run { cluster in
      try await cluster.snapshot(at: 2, purging: true)
      try cluster.corrupt(Self.lines[1], at: 2, in: "snapshots")
      let (disk, node) = try (cluster.disk(2), cluster[2].node)
      disk.capacity = 0
      #expect(try await node.core.isCorrupt(#require(await node.latestSnapshot())))
      try await cluster.wait { cluster.count(ofMessage: "snapshot failed") > 3 }
      #expect(try await cluster[2].status.warnings.contains { $0.contains("free some space") })
      disk.capacity = nil
      try await cluster.wait { cluster.count(ofMessage: "repaired") == 1 }
    }
  }

  @Test("A host repairs one group, and serves the others while it waits")
  func groups() async throws {
    try await Hosts.with { hosts in
      for name in ["a", "b"] { try await hosts[1].createGroup(name) }
      try await hosts.write(1, to: "a", at: 1, key: "to be corrupted")
      for id in 1...3 { _ = try await hosts.read("a", at: id) }
      for id in hosts.ids { try await hosts.stopWithoutSnapshot(id) }
      for id in 2...3 { try hosts.corrupt("to be corrupted", at: id) }
      for id in 2...3 { try await hosts.start(id) }
      try await hosts.write(2, to: "b", at: 3)
      try await hosts.until { $0[0].groups.first?.problem?.contains("intact copy") == true }
      #expect(try await hosts[2].status.groups.map(\.isUnavailable) == [true, false])
      try await hosts.start(1)
      for id in 1...3 { #expect(try await hosts.read("a", at: id) == [1]) }
      try await hosts.untilWellAndQuiescent()
      #expect(hosts.count(ofMessage: "repaired") == 2)
      #expect(hosts.count(ofMessage: "rebuilding after corruption") == 0)
    }
  }

  @Test("A replica asks the servers to which its group has moved while it was down")
  func movedGroup() async throws {
    try await Hosts.with(5) { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      try await hosts.write(1, to: "a", at: 3, key: "to be corrupted")
      try await hosts.stop(3)
      try hosts.corrupt("to be corrupted", at: 3)
      try await hosts[1].moveGroup("a", to: [3, 4, 5])
      try await hosts.until { $0.map(\.replicaCount) == [0, 0, 1, 1] }
      try await hosts.start(3)
      try await hosts.waitUntilReady()
      #expect(try await hosts.read("a", at: 3) == [1] && hosts.count(ofMessage: "repaired") > 0)
    }
  }

  @Test("A response fits into any transport, however many entries are asked for")
  func responseSize() async throws {
    try await Self.run { cluster in
      let node = try cluster[1].node
      let before = try #require(node.metrics.lastLogID)
      for _ in 1...3 { try await cluster[1].write(String(repeating: "x", count: 174_700)) }
      let request = RepairRequest(
        cluster: try #require(node.metrics.cluster), sender: 2, isWitness: false,
        subject: .entries(LogGap(leader: before.leader, first: before.index, last: 1000)))
      let response = try #require(try await node.respond(toRepair: [UInt8](message: request)))
      #expect((174_700...512 << 10).contains(response.count))
    }
  }

  @Test("A response has at most 2,048 entries, however short they are")
  func responseCount() async throws {
    try await Self.run { cluster in
      let node = try cluster[1].node
      let before = try #require(node.metrics.lastLogID)
      try await cluster[1].write(contentsOf: Array(repeating: "", count: 2048))
      let last = try #require(node.metrics.lastLogID)
      let gap = LogGap(leader: before.leader, first: before.index, last: last.index)
      let request = RepairRequest(
        cluster: try #require(node.metrics.cluster), sender: 2, isWitness: false,
        subject: .entries(gap))
      let bytes = try #require(try await node.respond(toRepair: [UInt8](message: request)))
      let response: RepairResponse = try bytes.decoded()
      #expect(response.entries.map(\.count).reduce(0, +) == 2048)
    }
  }

  @Test("Hosts fetch long entries over TCP")
  func longEntry() async throws {
    try await LoopbackCluster<RaftHost<Lines>>.run(addresses: 2) { site in
      let (limit, files) = (LoopbackSite.limit, SystemFileSystem())
      let line = "to be corrupted" + String(repeating: "x", count: 1 << 20)
      let first = try await site.startHosts { _ in Lines() }[0]
      try await first.createGroup("a", on: [1, 2], within: limit)
      try await first.group("a", within: limit).write(line, within: limit)
      await site.stopAll()
      let logs = "\(site.directory)/0/groups/log"
      let path = "\(logs)/\(try #require(files.names(in: logs).min()))"
      try files.removeParity(of: path)
      let file = try files.open(path, .readWrite)
      let text = try #require(file.read(upTo: 1 << 16, at: 0).firstRange(of: line.utf8.prefix(15)))
      try file.write([0, 0], at: text.lowerBound)
      file.close()
      let group = try await site.startHosts { _ in Lines() }[0].group("a", within: limit)
      #expect(try await group.read(within: limit) { $0.all == [line] })
      #expect(site.count(ofMessage: "repaired") == 1)
    }
  }

  @Test("The messages keep their bytes")
  func format() throws {
    let gap = LogGap(leader: LeaderID(term: 2, node: 1), first: 5, last: 6)
    let request = RepairRequest(
      cluster: ClusterID(high: 1, low: 2), sender: 3, isWitness: false, subject: .entries(gap))
    let response = RepairResponse(
      node: 1, incarnation: Incarnation(4), vote: .initial, isLeader: true,
      content: .snapshot(meta: [1], piece: [200, 201]))
    let bytes = [UInt8](encoding: request) + [UInt8](encoding: response)
    let expected = """
      01bf67636c757374657278203030303030303030303030303030303130303030303030303030303030303032\
      6673656e646572036969735769746e657373f4677375626a656374bf67656e7472696573bf625f30bf666c65\
      61646572bf647465726d02646e6f646501ff65666972737405646c61737406ffffffff01bf646e6f6465016b\
      696e6361726e6174696f6e703030303030303030303030303030303464766f7465bf666c6561646572bf6474\
      65726d00646e6f646500ff6b6973436f6d6d6974746564f4ff6869734c6561646572f567636f6e74656e74bf\
      68736e617073686f74bf646d657461410165706965636542c8c9ffffff
      """
    #expect(bytes.map { String(256 + Int($0), radix: 16).dropFirst() }.joined() == expected)
  }
}

extension TestCluster where Server == RaftServer<RepairTests.Lines> {
  /// Changes a byte of this text in place.
  fileprivate func corrupt(_ text: String, at id: Int, in directory: String = "log") throws {
    let disk = try self.disk(id)
    for path in try disk.names(in: "/data/\(directory)").map({ "/data/\(directory)/\($0)" }) {
      guard let range = try disk.readFile(at: path).firstRange(of: text.utf8) else { continue }
      try disk.removeParity(of: path)
      let file = try disk.open(path, .readWrite)
      defer { file.close() }
      try file.write([0], at: range.lowerBound)
      return try file.sync()
    }
    Issue.record("no file has '\(text)'")
  }

  fileprivate func snapshot(at id: Int, purging: Bool) async throws {
    let node = try self[id].node
    let last = try await node.currentSnapshot().meta.lastLogID
    try await self.wait { node.metrics.snapshot == last }
    guard purging else { return }
    node.triggers.purgeLog(through: last.index)
    try await self.wait { node.metrics.purged == last }
  }

  fileprivate func expect(_ lines: [String]) async throws {
    try await self.waitUntilReady()
    for id in 1...3 { #expect(try await self[id].read { $0.all } == lines) }
  }

  fileprivate func expect(_ id: Int, waitsFor reason: String) async throws {
    try await self.wait { try await self[id].readiness.description.contains(reason) }
  }
}
