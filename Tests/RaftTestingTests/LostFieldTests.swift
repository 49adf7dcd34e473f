import RaftTesting
import Testing

/// Has a property that its keys lack.
private struct Parcel: Codable, Equatable {
  enum CodingKeys: CodingKey { case name }
  var name = "a"
  var weight = 1
}

private struct Depot: ReplicatedState {
  typealias Event = Parcel
  typealias Effect = Parcel

  struct Store: ReplicatedOperation {
    var parcel: Parcel

    func apply(to depot: inout Depot, in step: Step<Depot>) { depot.parcels.append(self.parcel) }
  }

  /// Creates a parcel while it is applied.
  struct Make: ReplicatedOperation {
    enum Use: Codable { case event, effect, timer, state }
    var use: Use

    func apply(to depot: inout Depot, in step: Step<Depot>) {
      let parcel = Parcel(weight: 5)
      switch self.use {
      case .event: step.publish(parcel)
      case .effect: step.perform(parcel)
      case .timer: step.schedule(Store(parcel: parcel), at: step.now)
      case .state: depot.parcels.append(parcel)
      }
    }
  }

  struct Fetch: ReplicatedOperation {
    var weight: Int

    func apply(to depot: inout Depot, in step: Step<Depot>) -> Parcel {
      Parcel(weight: self.weight)
    }
  }

  struct Find: ReplicatedQuery {
    var weight: Int

    func run(on depot: Depot) -> Parcel { Parcel(weight: self.weight) }
  }

  static let operations: Operations<Depot> = [
    "store": Store.self, "make": Make.self, "fetch": Fetch.self, "find": Find.self,
  ]
  var parcels: [Parcel] = []
}

@Suite("A server names the field that it would lose")
struct LostFieldTests {
  private static func expectLoss(_ write: () async throws -> Void) async {
    let error = await #expect(throws: ClusterError.self) { try await write() }
    #expect(String(describing: error).contains("\"weight\" of Parcel"))
  }

  @Test("It rejects such an operation, and so does a client")
  func operation() async throws {
    try await TestCluster.run(Depot()) { cluster in
      let lossy = Depot.Store(parcel: Parcel(weight: 5))
      try await cluster.leader.write(Depot.Store(parcel: Parcel()))
      await Self.expectLoss { try await cluster.follower.write(lossy) }
      await Self.expectLoss { try await cluster.leader.write(lossy, key: "k") }
      await Self.expectLoss { try await cluster.client().write(lossy) }
      #expect(try await cluster.leader.read { $0.parcels } == [Parcel()])
    }
  }

  @Test("It sends no such response to a client")
  func response() async throws {
    try await TestCluster.run(Depot()) { cluster in
      cluster.isCheckedAtEnd = false
      let client = cluster.client()
      let fetched: Parcel = try await client.write(Depot.Fetch(weight: 1))
      let found: Parcel = try await client.read(Depot.Find(weight: 1))
      #expect(fetched == Parcel() && found == Parcel())
      await Self.expectLoss { _ = try await client.write(Depot.Fetch(weight: 5)) }
      await Self.expectLoss { _ = try await client.read(Depot.Find(weight: 5)) }
    }
  }

  @Test("It rejects such an action", arguments: [Depot.Make.Use.event, .effect, .timer])
  private func action(use: Depot.Make.Use) async throws {
    try await TestCluster.run(Depot()) { cluster in
      cluster.isCheckedAtEnd = false
      await Self.expectLoss { try await cluster.leader.write(Depot.Make(use: use)) }
    }
  }

  @Test("It abandons such a snapshot, reports that, and keeps its log")
  func snapshot() async throws {
    try await TestCluster.run(Depot(), servers: 1) { cluster in
      cluster.isCheckedAtEnd = false
      try await cluster[1].write(Depot.Make(use: .state))
      try cluster[1].node.triggers.buildSnapshot()
      try await cluster.wait { try cluster[1].node.snapshotFailure?.contains("weight") == true }
      #expect(cluster.logRecords.contains { $0.level == .error && "\($0)".contains("weight") })
      try await cluster.stop(NodeID(1))
      try await cluster.restart(1)
      #expect(try await cluster[1].read { $0.parcels } == [Parcel(weight: 5)])
    }
  }
}
