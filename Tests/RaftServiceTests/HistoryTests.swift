import RaftFileStore
import TestServers
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService
@testable import RaftTesting

/// What differs between two builds of the box office, neither of which has a version.
private protocol Rule: Sendable { static var seatsMax: Int { get } }
private enum Former: Rule { static let seatsMax: Int = 8 }
private enum Changed: Rule { static let seatsMax: Int = 4 }

private struct Office<Build: Rule>: ReplicatedState {
  struct Sell: ReplicatedOperation {
    var seats: Int

    func apply(to office: inout Office, in step: Step<Office>) {
      if self.seats <= Build.seatsMax { office.sales.append(Sale(seats: self.seats)) }
    }
  }

  /// Is not deterministic.
  struct Issue: ReplicatedOperation {
    func apply(to office: inout Office, in step: Step<Office>) -> Int {
      office.coupon = .random(in: 1 ... .max)
      return office.coupon
    }
  }

  struct Sale: Codable { var seats: Int }

  static var operations: Operations<Office> { ["sell": Sell.self, "issue": Issue.self] }

  var sales: [Sale] = []
  var coupon: Int = 0

  var sold: Int { self.sales.reduce(0) { $0 + $1.seats } }
}

/// A later build with further fields, which its operations fill, and with a wrapper in place of a number.
private struct WiderOffice<Build: Rule>: ReplicatedState {
  struct Sell: ReplicatedOperation {
    var seats: Int

    func apply(to office: inout WiderOffice, in step: Step<WiderOffice>) {
      office.requestCount += 1
      if self.seats <= Build.seatsMax {
        office.sales.append(Sale(seats: self.seats, time: step.now))
      }
    }
  }

  struct Sale: Codable {
    var seats: Int
    var time: Timestamp?
  }

  struct Coupon: RawRepresentable, Codable { var rawValue: Int }

  static var operations: Operations<WiderOffice> { ["sell": Sell.self] }

  var sales: [Sale] = []
  var coupon = Coupon(rawValue: 0)
  var requestCount: Int = 0
  /// Its name also occurs in a sale.
  var seats: Int = 100
}

/// A later build that has renamed its array as the guide says.
private struct RenamedOffice: ReplicatedState {
  struct Sell: ReplicatedOperation {
    var seats: Int

    func apply(to office: inout RenamedOffice, in step: Step<RenamedOffice>) {
      office.orders.append(.init(seats: self.seats))
    }
  }

  enum CodingKeys: String, CodingKey {
    case orders = "sales"
    case coupon
  }

  static let operations: Operations<RenamedOffice> = ["sell": Sell.self]

  var orders: [Office<Former>.Sale] = []
  var coupon: Int = 0
}

@Suite("Neither a restart nor a new build changes the history silently", .timeLimit(.minutes(30)))
struct HistoryTests {
  private typealias Old = Office<Former>
  private typealias Cluster = TestCluster<RaftServer<Old>>

  /// Runs a test after sales of six and two seats, which the log has a digest for.
  private static func afterSales(servers: Int = 3, _ body: @Sendable (Cluster) async throws -> Void)
    async throws
  {
    try await Cluster.run(Old(), servers: servers) { cluster in
      for seats in [6, 2] { try await cluster.leader.write(Old.Sell(seats: seats)) }
      try await cluster.advance(by: .seconds(3))
      try await body(cluster)
    }
  }

  /// Starts a build on servers that are down.
  private static func start<New: StateMachine>(
    _ machine: New, on ids: [NodeID], of cluster: TestCluster<some Any>
  )
    async throws -> TestCluster<RaftServer<New>>
  {
    let program: Site.Program = try Site.program(Site.copies(of: machine), nil, nil)
    for id in ids { try await cluster.site.start(id, with: program) }
    try await cluster.advance(by: .seconds(10))
    return TestCluster<RaftServer<New>>(site: cluster.site, program: program)
  }

  @Test("After an orderly stop, a changed build runs nothing again", arguments: [1, 3])
  func orderlyStop(servers: Int) async throws {
    try await Self.afterSales(servers: servers) { cluster in
      for id in cluster.ids { try await cluster.stop(id) }
      let new = try await Self.start(Office<Changed>(), on: cluster.ids, of: cluster)
      for id in new.ids { #expect(try await new[id].read { $0.sold } == 8) }
      #expect(cluster.logRecords.allSatisfy { $0.level != .error })
    }
  }

  @Test("A stop stores no further snapshot if no command has been applied since the last one")
  func idleStop() async throws {
    try await Self.afterSales(servers: 1) { cluster in
      var snapshots: Set<LogID?> = []
      for _ in 0..<2 {
        try await cluster.stop(NodeID(1))
        try await cluster.restart(1)
        snapshots.insert(try cluster[1].node.metrics.snapshot)
      }
      #expect(snapshots.count == 1 && snapshots != [nil])
    }
  }

  @Test("The groups of a host run nothing again after an orderly stop")
  func orderlyStopOfHosts() async throws {
    try await TestCluster.runHosts { _ in
      Old()
    } body: { hosts in
      try await hosts[1].createGroup("a")
      try await hosts[1].group("a").write(Old.Sell(seats: 6))
      try await hosts.advance(by: .seconds(1))
      for id in hosts.ids { try await hosts.stop(id) }
      var new: TestCluster<RaftHost<Office<Changed>>>?
      for id in hosts.ids { new = try await hosts.upgrade(id) { _ in Office<Changed>() } }
      for id in hosts.ids { #expect(try await new?[id].group("a").read { $0.sold } == 6) }
    }
  }

  @Test(
    "A replay that gives another state does not serve, until the former build returns",
    arguments: [1, 3])
  func crash(servers: Int) async throws {
    try await Self.afterSales(servers: servers) { cluster in
      cluster.allowMistakes()
      for id in cluster.ids { try await cluster.crash(id) }
      let new = try await Self.start(Office<Changed>(), on: cluster.ids, of: cluster)
      for id in new.ids {
        let error = await #expect(throws: ClusterError.self) { try await new[id].read { $0.sold } }
        #expect(
          error?.message.contains("probably a build has changed what an operation does") == true)
        #expect(try await !new[id].readiness.passes)
        // No snapshot may replace the entries that lead to the right state.
        try new[id].node.triggers.buildSnapshot()
      }
      try await cluster.advance(by: .seconds(1))
      for id in cluster.ids { try await cluster.stop(id) }
      let old = try await Self.start(Old(), on: cluster.ids, of: cluster)
      for id in old.ids { #expect(try await old[id].read { $0.sold } == 8) }
    }
  }

  @Test("An operator accepts the state of one replica, and the others take it, for good")
  func accepted() async throws {
    try await Self.afterSales { cluster in
      cluster.allowMistakes()
      for id in cluster.ids { try await cluster.crash(id) }
      let new = try await Self.start(Office<Changed>(), on: cluster.ids, of: cluster)
      let index: LogIndex = try #require(try new[2].node.metrics.divergences.first).index
      try await cluster.wait(
        for: cluster.task {
          _ = try await new[2].replica.administration.skip(index, within: .seconds(5))
        })
      try await cluster.advance(by: .seconds(10))
      for id in new.ids { #expect(try await new[id].read { $0.sold } == 2) }
      for id in new.ids { try await new.crash(id) }
      for id in new.ids { try await new.restart(id) }
      for id in new.ids { #expect(try await new[id].read { $0.sold } == 2) }
    }
  }

  @Test("A majority with a changed build takes the history from the one server that has it")
  func majority() async throws {
    try await Self.afterSales { cluster in
      cluster.allowMistakes()
      for id: NodeID in [1, 2] { try await cluster.crash(id) }
      let new = try await Self.start(Office<Changed>(), on: [1, 2], of: cluster)
      #expect(try await cluster[3].read { $0.sold } == 8)
      try await cluster.crash(NodeID(3))
      _ = try await Self.start(Office<Changed>(), on: [3], of: cluster)
      for id in new.ids { #expect(try await new[id].read { $0.sold } == 8) }
    }
  }

  @Test("A changed build that catches up takes the result of the writes that it has missed")
  func catchingUp() async throws {
    try await Self.afterSales { cluster in
      cluster.allowMistakes()
      try await cluster.stop(NodeID(3))
      try await cluster[1].write(Old.Sell(seats: 7))
      try await cluster.advance(by: .seconds(3))
      let new = try await Self.start(Office<Changed>(), on: [3], of: cluster)
      #expect(try await new[3].read { $0.sold } == 15)
    }
  }

  @Test("A changed build that is given the leadership takes the result of the last writes")
  func transfer() async throws {
    try await Self.afterSales { cluster in
      cluster.allowMistakes()
      try await cluster[1].transferLeadership(to: 1)
      try await cluster.stop(NodeID(3))
      let new = try await Self.start(Office<Changed>(), on: [3], of: cluster)
      try await cluster[1].write(Old.Sell(seats: 7))
      try await cluster.wait(
        for: cluster.task { try await cluster[1].transferLeadership(to: 3) })
      try await cluster.advance(by: .seconds(10))
      #expect(try await cluster[1].read { $0.sold } == 15)
      #expect(try await new[3].read { $0.sold } == 15)
    }
  }

  @Test("A changed build restores no point in time, unless its state is accepted")
  func archive() async throws {
    let site = try ArchiveSite()
    try await Cluster.run(Old(), servers: 1) {
      $1.backups = site.schedule()
    } body: { cluster in
      try await cluster.advance(by: .seconds(3))
      for seats in [6, 2] { try await cluster[1].write(Old.Sell(seats: seats)) }
      try await cluster.advance(by: .seconds(5))
    }
    func sold<Build>(by office: Office<Build>, acceptsDifferences: Bool = false) async throws -> Int
    {
      let path: String = site.newPath()
      try await LogArchive.replay(
        site.root, until: .end, to: path, acceptsDifferences: acceptsDifferences
      ) { _ in office }
      return try await ArchiveSite.load(office, from: path).sold
    }
    #expect(try await sold(by: Old()) == 8)
    let failure = await #expect(throws: NodeFailure.self) { try await sold(by: Office<Changed>()) }
    #expect(failure?.description.contains("another state than the servers had") == true)
    #expect(try await sold(by: Office<Changed>(), acceptsDifferences: true) == 2)
  }

  @Test("Further fields neither hide a changed rule nor are taken for one")
  func furtherFields() async throws {
    try await Self.afterSales(servers: 1) { cluster in
      try await cluster.crash(NodeID(1))
      let same = try await Self.start(WiderOffice<Former>(), on: [1], of: cluster)
      #expect(try await same[1].read { $0.requestCount } == 2)
    }
    try await Self.afterSales(servers: 1) { cluster in
      try await cluster.crash(NodeID(1))
      let changed = try await Self.start(WiderOffice<Changed>(), on: [1], of: cluster)
      #expect(try changed[1].problemKinds == [.diverged])
      try await cluster.abandon()
    }
  }

  @Test("A renamed array is not taken for a difference")
  func renamedField() async throws {
    try await Self.afterSales(servers: 1) { cluster in
      try await cluster.crash(NodeID(1))
      let renamed = try await Self.start(RenamedOffice(), on: [1], of: cluster)
      #expect(try await renamed[1].read { $0.orders.count } == 2)
    }
  }

  @Test("A replay without a leader, which may not have met the digest, is not stored at a stop")
  func replayWithoutLeader() async throws {
    try await Self.afterSales { cluster in
      cluster.allowMistakes()
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids {
        _ = try await Self.start(Office<Changed>(), on: [id], of: cluster)
        try await cluster.stop(id)
      }
      let old = try await Self.start(Old(), on: cluster.ids, of: cluster)
      for id in old.ids { #expect(try await old[id].read { $0.sold } == 8) }
    }
  }

  @Test("Replicas that have stored different states at a stop become equal without a further write")
  func differingSnapshots() async throws {
    try await Cluster.run(Old()) { cluster in
      cluster.allowMistakes()
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[1].write(Old.Issue())
      for id in cluster.ids.reversed() { try await cluster.stop(id) }
      let new = try await Self.start(Old(), on: cluster.ids, of: cluster)
      var coupons: Set<Int> = []
      for id in new.ids { coupons.insert(try await new[id].read { $0.coupon }) }
      #expect(coupons.count == 1)
    }
  }

  @Test("A stop stores no snapshot if snapshots are turned off")
  func withoutSnapshots() async throws {
    try await Cluster.run(Old(), servers: 1) {
      $1.configuration.snapshotAfter = nil
      $1.configuration.snapshotAfterBytes = nil
    } body: { cluster in
      try await cluster[1].write(Old.Sell(seats: 1))
      try await cluster.stop(NodeID(1))
      try await cluster.restart(1)
      #expect(try cluster[1].node.metrics.snapshot == nil)
    }
  }

  @Test("An unsafe recovery by a build that contradicts the log keeps that log")
  func recovery() async throws {
    try await Self.afterSales { cluster in
      for id in cluster.ids { try await cluster.crash(id) }
      let store = try await FileStore.open(directory: "/data", node: 1, fileSystem: cluster.disk(1))
      let recovery = try await UnsafeRecovery.examine(
        1, logStore: store.log, snapshotStore: store.snapshots)
      try await recovery.perform(
        acknowledging: .everythingAfterMayBeLost(recovery.lastLogID), reason: "test")
      await store.close()
      _ = try await Self.start(Office<Changed>(), on: [1], of: cluster)
      let failure: (any Error)? = try await cluster.site.shutDown(1)
      #expect("\(String(describing: failure))".contains("start the build that wrote the log"))
      let old = try await Self.start(Old(), on: [1], of: cluster)
      #expect(try await old[1].read { $0.sold } == 8)
    }
  }

  @Test("Replicas that all differ take the leader's state, and name the likely cause")
  func notDeterministic() async throws {
    try await Cluster.run(Old()) { cluster in
      cluster.allowMistakes()
      for _ in 0..<3 {
        let coupon: Int = try await cluster.leader.write(Old.Issue())
        try await cluster.advance(by: .seconds(3))
        for id in cluster.ids { #expect(try await cluster[id].read { $0.coupon } == coupon) }
      }
      #expect(cluster.count(ofMessage: "state is replaced") == 6)
      let problem = try await cluster.follower.status.health?.problems.first
      #expect(problem?.kind == "states_differ")
      #expect(problem?.description.contains("probably an operation is not deterministic") == true)
    }
  }

  @Test("A group is compared after a single write, and then becomes quiescent again")
  func notDeterministicGroup() async throws {
    try await TestCluster.runHosts { _ in
      Old()
    } body: { hosts in
      hosts.allowMistakes()
      try await hosts[1].createGroup("a")
      let coupon: Int = try await hosts.leader(of: "a").write(Old.Issue())
      try await hosts.advance(by: .seconds(10))
      for id in hosts.ids {
        #expect(try await hosts[id].group("a").node.hosting?.isQuiescent == true)
      }
      for id in hosts.ids { #expect(try await hosts[id].group("a").read { $0.coupon } == coupon) }
    }
  }

  @Test("A test cluster fails for a difference that has healed")
  func healedInTest() async throws {
    let error = await #expect(throws: TestClusterError.self) {
      try await Cluster.run(Old()) { cluster in
        try await cluster.leader.write(Old.Issue())
        try await cluster.advance(by: .seconds(3))
      }
    }
    #expect(error?.description.contains("not deterministic") == true)
  }

  @Test("An idle log gets no further digests")
  func idle() async throws {
    try await Self.afterSales { cluster in
      let last: LogID? = try cluster[1].node.metrics.lastLogID
      try await cluster.advance(by: .seconds(200))
      #expect(try cluster[1].node.metrics.lastLogID == last)
    }
  }
}
