import RaftTesting
import Testing

#if SQLite
import RaftSQLite
#endif

@Suite("A recurring timer that is set again keeps its turn")
struct RecurrenceTests {
  /// Timer `a` sets the recurring `r` again, shortly before that and `t` are due.
  private static func schedule<Operation: WriteOperation>(
    after name: String, in step: Step<Operation.State>, _ operation: (String) -> Operation
  ) {
    if name == "start" {
      step.schedule(operation("a"), after: .seconds(90))
      step.schedule(operation("t"), after: .seconds(110))
    }
    if name == "start" || name == "a" {
      step.schedule(operation("r"), every: .seconds(100), id: "r")
    }
  }

  private static func sleepThroughTimers<Server>(in cluster: TestCluster<Server>) async throws {
    try await cluster.stop(1)
    try await cluster.advance(by: .seconds(120))
    try await cluster.restart(1)
    try await cluster.advance(by: .seconds(10))
  }

  private struct Diary: ReplicatedState {
    struct Note: ReplicatedOperation {
      var name: String

      func apply(to diary: inout Diary, in step: Step<Diary>) {
        diary.names.append(self.name)
        RecurrenceTests.schedule(after: self.name, in: step) { Note(name: $0) }
      }
    }

    static let operations: Operations<Diary> = ["note": Note.self]
    var names: [String] = []
  }

  @Test("In memory")
  func memory() async throws {
    try await TestCluster.run(Diary(), servers: 1) { cluster in
      try await cluster[1].write(Diary.Note(name: "start"))
      try await Self.sleepThroughTimers(in: cluster)
      let names = try await cluster[1].read { $0.names }
      #expect(names == ["start", "a", "r", "t"])
    }
  }

  #if SQLite
  private enum Table: SQLiteApplication {
    struct Note: SQLiteOperation {
      var name: String

      func apply(to database: SQLiteDatabase, in step: Step<Table>) throws {
        try database.execute("INSERT INTO notes VALUES (\(self.name))")
        RecurrenceTests.schedule(after: self.name, in: step) { Note(name: $0) }
      }
    }

    struct Names: SQLiteQuery {
      typealias State = Table

      func run(on database: SQLiteDatabase) throws -> String? {
        try database.queryFirst("SELECT group_concat(name) FROM notes")
      }
    }

    static let operations: Operations<Table> = ["note": Note.self, "names": Names.self]
    static let migrations: SQLiteMigrations = ["CREATE TABLE notes (name TEXT)"]
  }

  @Test("On SQLite")
  func sqlite() async throws {
    let machine: @Sendable (String) throws -> Table.Machine = { Table.Machine(in: $0) }
    try await TestCluster.run(machine: machine, servers: 1) { cluster in
      try await cluster[1].write(Table.Note(name: "start"))
      try await Self.sleepThroughTimers(in: cluster)
      let names = try await cluster[1].read(Table.Names())
      #expect(names == "start,a,r,t")
    }
  }
  #endif
}
