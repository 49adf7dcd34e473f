#if SQLite
import RaftSQLite
import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("The options of effects and timers on SQLite")
struct JobTests {
  private enum Jobs: SQLiteApplication {
    typealias Effect = Int

    static let operations: Operations<Jobs> = ["act": Act.self]
    static let migrations: SQLiteMigrations = ["CREATE TABLE log (line)"]
  }

  private enum Act: SQLiteOperation {
    case ask(attempts: Int)
    case end, createTable, cancel

    func apply(to database: SQLiteDatabase, in step: Step<Jobs>) throws {
      switch self {
      case .ask(let attempts):
        try database.execute("INSERT INTO log VALUES ('asked')")
        step.perform(0, name: "job", retries: EffectRetries(attempts: attempts), then: Act.end)
      case .end:
        try database.execute(
          "INSERT INTO log VALUES (\(step.effectOutcome?.failure)); DELETE FROM later")
      case .createTable: try database.execute("CREATE TABLE later (a)")
      case .cancel: step.cancelEffect("job", keepingCompletion: false)
      }
    }
  }

  private static func run(
    _ body: @Sendable (TestCluster<RaftServer<Jobs.Machine>>) async throws -> Void
  )
    async throws
  {
    try await TestCluster.run(
      machine: { Jobs.Machine(in: $0) },
      alongside: { try await $0.performEffects { _, _ in throw EffectFailure.giveUp("gone") } },
      body: body)
  }

  @Test(
    "An effect stays until its completion has succeeded, or it is cancelled",
    arguments: [false, true])
  func failingCompletion(cancels: Bool) async throws {
    try await Self.run { cluster in
      try await cluster[1].write(Act.ask(attempts: 1))
      try await cluster.advance(by: .seconds(5))
      try await cluster.restart(cluster.crash(.leader))
      #expect(try await cluster[2].pendingEffects().map(\.hasEnded) == [true])
      _ = try await cluster[1].write(contentsOf: (cancels ? [Act.cancel] : []) + [.createTable])
      try await cluster.advance(by: .seconds(70))
      let lines: [String] = try await cluster[3].query("SELECT line FROM log")
      #expect(lines == (cancels ? ["asked"] : ["asked", "gone"]))
      #expect(try await cluster[2].pendingEffects().isEmpty)
    }
  }

  @Test("An operation with a policy has no effect beside release 0.5.0")
  func rejections() async throws {
    try await Self.run { cluster in
      cluster.allowMistakes()
      try cluster[3].forwarding.versions[3] = 5
      try await cluster.stop(1)
      try await cluster.restart(1)
      try await cluster[1].transferLeadership(to: 1)
      let early = await #expect(throws: SQLiteError.self) {
        try await cluster[1].write(Act.ask(attempts: 1))
      }
      #expect(early?.message.hasSuffix("finish the upgrade") == true)
      #expect(try await cluster[1].queryFirst("SELECT count(*) FROM log") == 0)
    }
  }
}
#endif
