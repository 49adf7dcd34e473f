import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftTesting
import TestPace
import Testing

@testable import RaftService
@testable import RaftServing

@Suite("The dashboard", .timeLimit(.minutes(30)))
struct DashboardTests {
  private struct Sum: SynchronousStateMachine, Codable {
    var value = 0

    mutating func apply(_ number: Int, in context: ApplyContext) { self.value += number }
  }

  private typealias Cluster = TestCluster<RaftServer<Sum>>

  /// A dashboard of a cluster, whose calls a test can redirect, hold or make those of release 0.4.0.
  private final class Observer: Sendable {
    let routes = Guarded<[String: RaftServer<Sum>]>([:])
    let hanging = Guarded<Set<String>>([])
    let former = Guarded<Set<NodeID>>([])
    let calls = Guarded<[String]>([])

    func watch(
      _ cluster: Cluster, from seeds: [String],
      _ body: (_ state: () throws -> JSON) async throws -> Void
    ) async throws {
      let watch = ClusterWatch(seeds, clock: cluster.clock) { address in
        OperatorClient(of: address, timeout: .seconds(30)) {
          name, _, limit throws(TransportError) in
          try await self.respond(to: name, at: address, within: limit, in: cluster)
        }
      }
      let task = cluster.task { await watch.run() }
      defer { task.cancel() }
      try await cluster.advance(by: .seconds(3))
      try await body { try JSON(parsing: watch.state().jsonBytes()) }
    }

    private func respond(
      to name: String, at address: String, within limit: Duration, in cluster: Cluster
    ) async throws(TransportError) -> [UInt8] {
      self.calls.withLock { $0.append(name) }
      if self.hanging.withLock({ $0.contains(address) }) {
        await cluster.clock.sleep(for: limit)
        throw .unreachable("\(address) is silent")
      }
      let server =
        self.routes.withLock { $0[address] }
        ?? cluster.running.compactMap { try? cluster[$0] }.first { $0.member.address == address }
      guard let server else { throw .unreachable("\(address) is down") }
      if name == OperatorCall.top.name, !self.former.withLock({ $0.contains(server.node.id) }) {
        return [UInt8](encoding: server.callReport())
      }
      guard name == OperatorCall.status.name else { throw .unsupported(name) }
      var status = await server.status
      if self.former.withLock({ $0.contains(server.node.id) }) { status.health = nil }
      return [UInt8](encoding: status)
    }
  }

  private static func column(_ name: String, of list: JSON?) -> [JSON] {
    guard case .array(let rows)? = list else { return [] }
    return rows.map { $0[name] ?? .null }
  }

  private static func problems(_ state: JSON) -> String {
    Self.column("text", of: state["problems"]).map { $0.text() }.joined(separator: "\n")
  }

  private static func rates(_ state: JSON) -> [Double] {
    Self.column("rate", of: state["samples"]).compactMap { Double($0[0]?.text() ?? "") }
  }

  @Test(
    "It learns the members, and goes on when the only given server dies", arguments: [false, true])
  func failover(isFormerRelease: Bool) async throws {
    try await Cluster.run(Sum()) { id, options in
      options.zone = "zone-\(id)"
    } body: { cluster in
      let (observer, old) = (Observer(), try await cluster.leader.member)
      observer.former.withLock { $0 = isFormerRelease ? [1, 2, 3] : [] }
      try await observer.watch(cluster, from: [old.address]) { state in
        #expect(try Self.column("zone", of: state()["members"]) == ["zone-1", "zone-2", "zone-3"])
        #expect(try Self.column("lag", of: state()["members"]) == [0, 0, 0])
        #expect(try state()["failures_tolerated"] == 1 && Self.problems(state()) == "")
        #expect(try (state()["backup"] == .null) == isFormerRelease)

        try await cluster.crash(old.id)
        let new = try await cluster.leader
        try await cluster.advance(by: .seconds(8))
        #expect(try state()["leader"] == .string("\(new.node.id)") && state()["live"] == true)
        #expect(try state()["failures_tolerated"] == 0)
        #expect(try Self.problems(state()).contains("node \(old.id) does not respond"))
        for _ in 0..<40 {
          try await new.write(1)
          try await cluster.advance(by: .milliseconds(100))
        }
        #expect(try (7...12).contains(#require(Self.rates(state()).last)))

        try await cluster.restart(old.id)
        try await cluster.advance(by: .seconds(8))
        #expect(try Self.problems(state()) == "")
        #expect(try Self.rates(state()).allSatisfy { (0...20).contains($0) })
      }
    }
  }

  @Test("A server that hangs delays no other, and the data is stale when all do")
  func hanging() async throws {
    try await Cluster.run(Sum()) { cluster in
      let (observer, follower) = (Observer(), try await cluster.follower.member)
      try await observer.watch(cluster, from: [follower.address]) { state in
        observer.hanging.withLock { $0 = [follower.address] }
        try await cluster.advance(by: .seconds(7))
        #expect(try Self.problems(state()).contains("node \(follower.id) does not respond"))
        #expect(try #require(Double(state()["age"]?.text() ?? "")) <= 1)
        #expect(try state()["problems"]?[0]?["remedy"]?.text().contains("still running") == true)

        let all = try cluster.running.map { try cluster[$0].member.address }
        observer.hanging.withLock { $0 = Set(all) }
        try await cluster.advance(by: .seconds(7))
        #expect(try state()["live"] == false && state()["leader"] == .null)
        #expect(try Self.problems(state()).contains("no server responds"))
        #expect(try state()["problems"]?[0]?["remedy"]?.text().contains("still running") == true)
        #expect(try Self.column("silent", of: state()["members"]) == [true, true, true])

        observer.hanging.withLock { $0 = [] }
        try await cluster.advance(by: .seconds(32))
        #expect(try state()["live"] == true && Self.problems(state()) == "")
      }
    }
  }

  @Test("It names the cluster, believes a follower about its leader, and lists causes first")
  func causes() async throws {
    try await Cluster.run(Sum()) { _, options in
      options.clusterName = "shop"
    } body: { cluster in
      let (observer, leader, follower) = try await (
        Observer(), cluster.leader.member, cluster.follower.member
      )
      observer.hanging.withLock { $0 = [leader.address] }
      try await observer.watch(cluster, from: [follower.address]) { state in
        try await cluster.advance(by: .seconds(7))
        #expect(
          try state()["name"] == "shop" && state()["unreached_leader"] == .string("\(leader.id)"))
        #expect(try Self.column("critical", of: state()["problems"]) == [false])
        #expect(try state()["problems"]?[0]?["remedy"]?.text().contains("route") == true)

        let others = cluster.ids.filter { $0 != follower.id }
        for id in others { try await cluster.crash(id) }
        try await cluster.advance(by: .seconds(10))
        let texts = try Self.problems(state()).split(separator: "\n")
        #expect(texts.prefix(2).allSatisfy { $0.contains("does not respond") }, "\(texts)")
        #expect(texts.dropFirst(2).first?.contains("no leader") == true, "\(texts)")
        #expect(try state()["problems"]?[0]?["remedy"]?.text().contains("remove") == false)
        #expect(
          try state()["problems"]?[3]?["remedy"]?.text().contains("servers that are down") == true)
        for id in others { try await cluster.restart(id) }
      }
    }
  }

  @Test("Members come and go, a second address counts once, and a wrong one is reported")
  func members() async throws {
    try await Cluster.run(Sum()) { cluster in
      let (observer, leader) = (Observer(), try await cluster.leader)
      let leaving = try await cluster.follower.member
      observer.routes.withLock { $0["tunnel:1"] = leader }
      try await observer.watch(cluster, from: ["tunnel:1", "typo:1", leaving.address]) { state in
        try await cluster.add()
        try await leader.removeMember(leaving.id)
        try await cluster.crash(leaving.id)
        for _ in 0..<60 {
          try await leader.write(1)
          try await cluster.advance(by: .milliseconds(100))
        }
        let ids = cluster.running.map { JSON.string("\($0)") }
        #expect(try Self.column("id", of: state()["members"]) == ids && ids.count == 3)
        #expect(try (7...12).contains(#require(Self.rates(state()).last)))
        #expect(try Self.problems(state()) == #""a given address is of no member: typo:1 is down""#)
      }
    }
  }

  @Test("A server of another cluster is not mixed in, but a new cluster replaces a dead one")
  func otherCluster() async throws {
    var statuses: [ServerStatus] = []
    for name in ["first", "second"] {
      let status = try await Cluster.run(Sum(), servers: 1) { _, options in
        options.clusterName = name
      } body: {
        try await $0.leader.status
      }
      statuses.append(status)
    }
    try #require(statuses[0].cluster != statuses[1].cluster)
    var picture = ClusterPicture(seeds: ["a:1", "b:1"], at: Instant(nanoseconds: 0))
    picture.record(statuses[0], from: "a:1")
    picture.record(statuses[1], from: "b:1")
    #expect(picture.cluster == statuses[0].cluster)
    #expect(picture.problems.map { $0.text.contains("b:1 is of another cluster") } == [true])
    picture.record(statuses[1], from: "a:1")
    #expect(picture.cluster == statuses[1].cluster && picture.problems.isEmpty)
  }

  @Test("Without a page, servers are asked only for their status, and the history is bounded")
  func unwatched() async throws {
    try await Cluster.run(Sum(), servers: 1) { cluster in
      let observer = Observer()
      try await observer.watch(cluster, from: [cluster[1].member.address]) { state in
        try await cluster.advance(by: .seconds(10))
        observer.calls.withLock { $0 = [] }
        try await cluster.advance(by: .seconds(300))
        let calls = observer.calls.withLock { $0 }
        #expect(Set(calls) == [OperatorCall.status.name] && calls.count <= 301)
        #expect(try Self.column("age", of: state()["samples"]).count == ClusterPicture.samplesMax)
        try await cluster.advance(by: .seconds(2))
        #expect(observer.calls.withLock { Set($0).count } == 3)
      }
    }
  }

  @Test("The calls of all servers are added, and those of an older release are named as missing")
  func calls() async throws {
    try await Cluster.run(Sum()) { cluster in
      let observer = Observer()
      observer.former.withLock { $0 = [3] }
      for id in cluster.ids { _ = try await cluster[id].read { $0.value } }
      try await observer.watch(cluster, from: [cluster[1].member.address]) { state in
        try await cluster.advance(by: .seconds(2))
        let calls: JSON? = try state()["calls"]
        #expect(Self.column("name", of: calls?["names"]) == ["(closure)"])
        #expect(Self.column("calls", of: calls?["names"]) == [2])
        #expect(calls?["older_nodes"] == ["3"] && calls?["slow"] == [])
      }
    }
  }

  @Test("Of 10,000 groups the page gets a few, the worst report of each, and finds any")
  func groups() throws {
    let now = Instant(nanoseconds: 0)
    let details = [NodeID(1), 2].map { id in
      var groups = (10_000..<20_000).map {
        HostStatus.Group(name: "Tenant-\($0)", servers: [1, 2])
      }
      if id == 2 {
        (groups[7000].problem, groups[9000].problem) = ("its disk is <full>", "it has no leader")
        (groups[9000].isUnavailable, groups[0].leader) = (true, 2)
      }
      let host = HostStatus(
        id: id, readiness: ProbeResult(failure: nil), isDraining: false, present: [1, 2],
        groupCount: 10_000, replicaCount: 0, leaderCount: 0, awakeCount: 0, problemCount: 0,
        groups: groups)
      return ClusterPicture.Details(time: now, host: host)
    }
    var index = GroupIndex()
    #expect(index.page(search: "", offset: 0, at: now) == nil)
    index.merge(details)
    index.merge([])
    func page(_ search: String, from offset: Int = 0) throws -> JSON {
      try JSON(parsing: index.page(search: search, offset: offset, at: now).jsonBytes())
    }
    func names(_ page: JSON) -> [JSON] { Self.column("name", of: page["rows"]) }
    let first = try page("", from: .min)
    #expect(first["count"] == 10_000 && first["problems"] == 2 && first.bytes().count < 4096)
    #expect(names(first).prefix(3) == ["Tenant-19000", "Tenant-17000", "Tenant-10000"])
    #expect(
      Self.column("state", of: first["rows"]).prefix(3) == ["unavailable", "degraded", "active"])
    #expect(first["rows"]?[2]?["leader"] == "2")
    #expect(try names(page("", from: .max)).last == "Tenant-19999")
    #expect(try page("tENANT-123")["matches"] == 100 && names(page("<FULL>")) == ["Tenant-17000"])
    #expect(try page("none", from: 30)["matches"] == 0)
  }

  @Test(
    "Only GET with the name of this machine is served",
    arguments: [
      ("GET /", ["127.0.0.1:8300"], 200), ("GET /state?offset=x", ["LOCALHOST:1"], 200),
      ("GET /dashboard.js", ["[::1]:9"], 200), ("GET /dashboard.css", ["localhost"], 200),
      ("GET /state", ["dashboard.example"], 421), ("GET /", ["localhost.example:8300"], 421),
      ("GET /state", ["127.0.0.1:80@a.example"], 421), ("GET /state", [], 421),
      ("GET /state", ["localhost", "a.example"], 421),
      ("GET http://a.example/", ["localhost"], 421),
      ("POST /state", ["localhost"], 405), ("GET /../Package.swift", ["localhost"], 404),
    ] as [(String, [String], Int)])
  func requests(line: String, hosts: [String], status: Int) {
    let watch = ClusterWatch([], clock: SystemClock()) {
      OperatorClient(of: $0, timeout: .zero) { name, _, _ throws(TransportError) in
        throw .unsupported(name)
      }
    }
    let request = HTTPRequest(
      line.hasPrefix("GET") ? .get : .post, String(line.split(separator: " ")[1]),
      headers: HTTPHeaders(hosts.map { .init(name: "Host", value: $0) }))
    let rejection = Dashboard.portSettings.browserGuard?.rejection(of: request)
    let response = rejection ?? Dashboard.respond(to: request, from: watch)
    #expect(response.status.code == status && !response.body.isEmpty)
    let policy = response.headers["Content-Security-Policy"]
    #expect(rejection != nil || policy?.hasPrefix("default-src 'none'") == true)
    #expect((watch.shown.current != nil) == (status == 200 && line.contains("/state")))
  }
}
