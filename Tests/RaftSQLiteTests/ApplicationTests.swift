#if SQLite
import RaftConcurrency
import RaftSQLite
import RaftTesting
import Testing

@Suite("Operations, timers, effects and events on SQLite")
struct ApplicationTests {
  private enum Orders: SQLiteApplication {
    typealias Event = String
    typealias Effect = String
    static let migrations: SQLiteMigrations = []
    static let operations: Operations<Orders> = [
      "place": Submit.self, "pay": Pay.self, "expire": Expire.self,
    ]
  }

  private struct Submit: SQLiteOperation {
    enum Failure: Error, Codable { case soldOut }

    var item: String
    var milliseconds = 600_000

    func apply(to database: SQLiteDatabase, in step: Step<Orders>) throws -> Int {
      try database.migrate(["CREATE TABLE orders (item TEXT PRIMARY KEY, state TEXT)"])
      step.publish("placed \(self.item)")
      step.schedule(
        Expire(item: self.item), at: step.now + .milliseconds(self.milliseconds), id: self.item)
      try database.execute("INSERT INTO orders VALUES (\(self.item), 'open')")
      guard self.item != "gold" else { throw Failure.soldOut }
      return try database.query("SELECT count(*) FROM orders", as: Int.self)[0]
    }
  }

  private struct Pay: SQLiteOperation {
    var item: String

    func apply(to database: SQLiteDatabase, in step: Step<Orders>) throws {
      step.cancelTimer(self.item)
      try database.execute("UPDATE orders SET state = state || ' paid' WHERE item = \(self.item)")
    }
  }

  private struct Expire: SQLiteOperation {
    var item: String

    func apply(to database: SQLiteDatabase, in step: Step<Orders>) throws {
      step.publish("expired \(self.item)")
      step.perform(self.item)
      try database.execute(
        "UPDATE orders SET state = state || ' expired' WHERE item = \(self.item)")
    }
  }

  @Test("Actions of commands that succeed outlast crashes; the first ran on every replica")
  func crashes() async throws {
    let performed = Guarded<[String]>([])
    let work: @Sendable (RaftServer<Orders.Machine>) async throws -> Void = { server in
      try await server.performEffects { effect, _ in performed.withLock { $0.append(effect) } }
    }
    try await TestCluster.run(
      machine: { Orders.Machine(in: $0) }, alongside: work,
      body: { cluster in
        for (count, item) in zip(1..., ["tea", "milk", "rice"]) {
          #expect(try await cluster.follower.write(Submit(item: item)) == count)
        }
        try await cluster.leader.write(Pay(item: "milk"))
        for id in cluster.ids {
          await #expect(throws: Submit.Failure.soldOut) {
            try await cluster[id].write(Submit(item: "gold"), key: "k")
          }
        }
        await #expect(throws: SQLiteError.self) { try await cluster[1].write(Submit(item: "milk")) }
        for id in cluster.ids { try await cluster.crash(id) }
        for id in cluster.ids { try await cluster.restart(id) }
        try await cluster.empty(try await cluster.follower.node.id)
        try await cluster.advance(by: .seconds(3600))

        #expect(performed.withLock { $0.sorted() } == ["rice", "tea"])
        for id in cluster.ids {
          let states = try await cluster[id].query(
            "SELECT state FROM orders ORDER BY item", as: String.self)
          #expect(states == ["open paid", "open expired", "open expired"])
          var events: [String] = []
          for try await (event, _) in try cluster[id].events(after: .start).prefix(5) {
            events.append(event)
          }
          #expect(
            events == ["placed tea", "placed milk", "placed rice", "expired tea", "expired rice"])
        }
      })
  }

  @Test("A full backlog holds back only the operations that ask for effects")
  func backlog() async throws {
    try await TestCluster.run {
      Orders.Machine(in: $0)
    } configure: {
      $1.effectCountMax = 2
    } body: { cluster in
      let client = cluster.client()
      try await client.write(Submit(item: "tea"))
      for _ in 1...2 { try await client.write(Expire(item: "tea")) }
      let error = await #expect(throws: ClusterError.self) {
        try await client.write(Expire(item: "tea"))
      }
      #expect(error?.kind == .overloaded)
      #expect(try await client.write(Submit(item: "milk")) == 2)
    }
  }

  @Test("At the limit of timers, all servers reject only the operations that set more")
  func timerLimit() async throws {
    try await TestCluster.run {
      Orders.Machine(in: $0)
    } configure: {
      $1.timerCountMax = 2
    } body: { cluster in
      for item in ["tea", "milk"] { try await cluster.follower.write(Submit(item: item)) }
      for id in cluster.ids {
        let error: ClusterError? = await #expect(throws: ClusterError.self) {
          try await cluster[id].write(Submit(item: "rice"))
        }
        #expect(error?.kind == .overloaded)
        #expect(error?.message.contains("timerCountMax") == true)
      }
      try await cluster.follower.write(Pay(item: "tea"))
      #expect(try await cluster.follower.write(Submit(item: "rice")) == 3)
    }
  }

  @Test("Each operation of one call gets its own response or error")
  func batch() async throws {
    try await TestCluster.run {
      Orders.Machine(in: $0)
    } body: { cluster in
      for (round, id) in cluster.ids.enumerated() {
        let orders = ["tea \(id)", "gold", "rice \(id)"].map { Submit(item: $0) }
        let results = try await cluster[id].write(contentsOf: orders)
        #expect(results.map { try? $0.get() } == [2 * round + 1, nil, 2 * round + 2])
        #expect(throws: Submit.Failure.soldOut) { try results[1].get() }
      }
    }
  }

  @Test("A timer does not fire behind a cancellation that is still in flight")
  func cancellationInFlight() async throws {
    try await TestCluster.run {
      Orders.Machine(in: $0)
    } body: { cluster in
      let leader = try await cluster.leader
      for item in ["first", "second"] { try await leader.write(Submit(item: item)) }
      try await leader.write(Submit(item: "tea", milliseconds: 50))
      for id in cluster.ids where id != leader.node.id { try await cluster.isolate(id) }
      async let payment: Void = leader.write(Pay(item: "tea"))
      try await cluster.advance(by: .milliseconds(100))
      try await cluster.heal()
      try await payment
      try await cluster.advance(by: .seconds(10))
      let state = try await leader.query(
        "SELECT state FROM orders WHERE item = 'tea'", as: String.self)
      #expect(state == ["open paid"])
    }
  }
}
#endif
