import RaftService
import RaftTesting

/// The cluster of the ``Episode`` in which an application is careless.
///
/// Its operations throw after a change, one of them is not deterministic, and each start may bring a build with another
/// rule but the same version. The journal of a run cannot have these, since its checker expects that any server can
/// respond to a write.
///
/// All writes go to the leader, and the servers then have time to compare their states. Whatever happens afterwards, each
/// server must read what the leader had then, or else nothing until a server runs its former build again.
struct CarelessCluster {
  private typealias Violation = FaultRun.Violation
  private typealias Cluster = TestCluster<RaftServer<Shop<Generous>>>

  /// A running server of either build.
  private struct Server {
    let isStrict: Bool
    let isLeader: () -> Bool
    let write: (Order) async throws -> Void
    let read: () async throws -> Stock

    init<Rule>(_ server: RaftServer<Shop<Rule>>) {
      self.isStrict = Rule.self == Strict.self
      self.isLeader = { server.node.isLeader }
      self.write = { try await server.write(Shop<Rule>.Apply(order: $0)) }
      self.read = { try await server.read(within: .seconds(2)) { $0.stock } }
    }
  }

  private let cluster: Cluster
  private var servers: [NodeID: Server] = [:]
  private var random: SeededGenerator
  /// What the leader had after the last write.
  private var history = Stock()

  /// Runs the episode, and throws the first broken promise.
  static func run(of plan: FaultRun) async throws {
    try await Cluster.run(Shop<Generous>()) {
      $1.configuration.snapshotAfter = plan.snapshotAfter
    } body: { cluster in
      cluster.allowMistakes()
      var episode = Self(cluster: cluster, random: plan.generator(for: .carelessness))
      for id in cluster.ids { episode.servers[id] = Server(try cluster[id]) }
      for _ in 0..<4 {
        try await episode.write()
        try await episode.restartSome()
      }
    }
  }

  private mutating func write() async throws {
    guard let leader = self.servers.values.first(where: { $0.isLeader() }) else {
      throw Violation("not healthy: the careless cluster has no leader")
    }
    for _ in 0..<self.random.draw(1...6) {
      let order: Order = self.random.pick([
        .deliver(self.random.draw(1...2000)), .sell(2), .sell(6), .sell(9), .draw,
      ])
      do {
        try await leader.write(order)
        self.history = try await leader.read()
      } catch is Rejection {
        guard try await leader.read() == self.history else {
          throw Violation("half an operation: \(order) has thrown, and has changed the state")
        }
      }
    }
    try await self.requireHistory(after: "the writes")
  }

  /// Stops or crashes some servers together, and starts each with a build that may be the other one.
  private mutating func restartSome() async throws {
    let ids: [NodeID] = Array(
      self.cluster.ids.shuffled(using: &self.random).prefix(self.random.draw(1...3)))
    let former: [NodeID: Server] = self.servers
    for id in ids {
      try await self.random.happens(oneIn: 3) ? self.cluster.stop(id) : self.cluster.crash(id)
    }
    for id in ids { try await self.start(id, isStrict: self.random.happens(oneIn: 2)) }
    if try await self.servingCount(after: "the restart of \(ids)") == 0 {
      for id in ids { try await self.cluster.crash(id) }
      for id in ids { try await self.start(id, isStrict: former[id]?.isStrict == true) }
    }
    try await self.requireHistory(after: "the restart of \(ids)")
  }

  private mutating func start(_ id: NodeID, isStrict: Bool) async throws {
    self.servers[id] =
      isStrict
      ? Server(try await self.cluster.upgrade(id, to: Shop<Strict>())[id])
      : Server(try await self.cluster.upgrade(id, to: Shop<Generous>())[id])
  }

  private func requireHistory(after event: String) async throws {
    guard try await self.servingCount(after: event) == self.servers.count else {
      throw Violation("not healthy: a replica that differs has not been replaced after \(event)")
    }
  }

  /// Lets the servers compare their states, and throws if one of them then reads anything but the history.
  private func servingCount(after event: String) async throws -> Int {
    try await self.cluster.advance(by: .seconds(15))
    var count: Int = 0
    for (id, server) in self.servers {
      guard let stock = try? await server.read() else { continue }
      guard stock == self.history else {
        throw Violation(
          "history changed: server \(id) has another state than the leader had, after \(event)")
      }
      count += 1
    }
    return count
  }
}

/// What the two builds differ in.
private protocol SalesRule: Sendable {
  static var countMax: Int { get }
}

private enum Generous: SalesRule { static let countMax: Int = 8 }
private enum Strict: SalesRule { static let countMax: Int = 4 }

private enum Order: Codable {
  /// Adds ten pieces of so many items, which makes the state large.
  case deliver(Int)
  /// Takes pieces of the first item, and only then checks that so many may be sold.
  case sell(Int)
  /// Is not deterministic.
  case draw
}

private struct Stock: Codable, Equatable {
  var counts: [Int: Int] = [:]
  var coupons: [UInt64] = []
}

private struct Shop<Rule: SalesRule>: ReplicatedState {
  struct Apply: ReplicatedOperation {
    let order: Order

    func apply(to shop: inout Shop, in step: Step<Shop>) throws(Rejection) {
      switch self.order {
      case .deliver(let count):
        for item in 0..<count { shop.stock.counts[item, default: 0] += 10 }
      case .sell(let count):
        shop.stock.counts[0, default: 0] -= count
        guard count <= Rule.countMax else { throw Rejection() }
      case .draw: shop.stock.coupons.append(.random(in: .min ... .max))
      }
    }
  }

  static var operations: Operations<Shop> { ["apply": Apply.self] }

  var stock = Stock()
}
