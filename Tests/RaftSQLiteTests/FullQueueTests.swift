#if SQLite
import RaftSQLite
import RaftTesting
import TestServers
import Testing

@Suite("A full queue of effects on SQLite")
struct FullQueueTests {
  private enum Post: SQLiteApplication {
    typealias Effect = String

    static let operations: Operations<Post> = ["send": Send.self]
    static let migrations: SQLiteMigrations = ["CREATE TABLE mails (queue)"]
  }

  private struct Send: SQLiteOperation {
    var queue: String
    var isLater: Bool = false

    func apply(to database: SQLiteDatabase, in step: Step<Post>) throws {
      guard !self.isLater else { return step.schedule(Send(queue: self.queue), after: .seconds(1)) }
      try database.execute("INSERT INTO mails VALUES (\(self.queue))")
      step.perform(self.queue, queue: EffectQueue(self.queue))
    }
  }

  private static func machine(in directory: String) -> Post.Machine { Post.Machine(in: directory) }

  @Test("Only the writes and timers that add to it are rolled back, until there is room")
  func rollback() async throws {
    try await TestCluster.run(machine: Self.machine) {
      $1.effectCountMax = 4
    } alongside: { server in
      try await server.performEffects { queue, _ in
        if queue == "dead" { throw EffectFailure.giveUp("down") }
      }
    } body: { cluster in
      func count(of queue: String) async throws -> Int? {
        try await cluster.leader.queryFirst("SELECT count(*) FROM mails WHERE queue = \(queue)")
      }
      for _ in 0..<100 { try await cluster.leader.write(Send(queue: "dead")) }
      for id in cluster.ids {
        await expectError(.overloaded) { try await cluster[id].write(Send(queue: "dead")) }
        try await cluster[id].write(Send(queue: "other"))
      }
      for queue in ["dead", "other"] {
        try await cluster.follower.write(Send(queue: queue, isLater: true))
      }
      try await cluster.advance(by: .seconds(30))
      #expect(try await [count(of: "dead"), count(of: "other")] == [100, 4])

      #expect(try await cluster.leader.removeGivenUpEffects() == 100)
      try await cluster.advance(by: .seconds(120))
      #expect(try await count(of: "dead") == 101)
    }
  }
}
#endif
