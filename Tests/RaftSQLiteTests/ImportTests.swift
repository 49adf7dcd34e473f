#if SQLite
import RaftFiles
import RaftSQLite
import RaftTesting
import Testing

@Suite("An import takes the place of empty tables")
struct ImportTests {
  private enum Build: UsersBuild {
    static let migrations: SQLiteMigrations = [
      "CREATE TABLE users (mail)",
      """
      ALTER TABLE users ADD note DEFAULT 'migrated'; CREATE VIRTUAL TABLE texts USING fts5(body);
      CREATE TABLE texts_seen (x); CREATE VIEW constant AS SELECT 1;
      CREATE TABLE jobs (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO jobs SELECT 1 WHERE 0
      """,
    ]
  }

  /// Runs the body with a cluster whose first query has created the tables.
  private static func withTables(
    _ body: @Sendable (Users.Servers<Build>) async throws -> Void
  ) async throws {
    try await TestCluster.run(
      machine: { Build.Machine(in: $0) },
      body: { cluster in
        #expect(try await cluster[1].users("mail") == [])
        try await body(cluster)
      })
  }

  private static func importUser(into cluster: Users.Servers<Build>) async throws -> Bool {
    let path: String = try cluster.directory + "/dump.sql"
    let dump: String = "CREATE TABLE users (mail);\nINSERT INTO users VALUES ('ann');\n"
    try SystemFileSystem().replaceFile(at: path, with: Array(dump.utf8))
    let task = cluster.task { try await cluster[2].importDatabase(from: path, migratedThrough: 1) }
    return try await cluster.wait(for: task)
  }

  @Test("The rows are imported after a query, and the later migrations run on them")
  func afterQuery() async throws {
    try await Self.withTables { cluster in
      let isImported: Bool = try await Self.importUser(into: cluster)
      #expect(isImported)
      for id in cluster.ids { #expect(try await cluster[id].users("note") == ["migrated"]) }
    }
  }

  @Test(
    "A row in any table prevents it",
    arguments: ["users (mail)", "texts", "texts_seen"])
  func rows(table: String) async throws {
    try await Self.withTables { cluster in
      try await cluster[1].apply(sql: "INSERT INTO \(table) VALUES ('x')")
      #expect(try await !Self.importUser(into: cluster))
    }
  }

  @Test("So does a counter of AUTOINCREMENT whose rows are gone")
  func emptiedQueue() async throws {
    try await Self.withTables { cluster in
      try await cluster[1].apply(sql: "INSERT INTO jobs DEFAULT VALUES")
      try await cluster[1].apply(sql: "DELETE FROM jobs")
      #expect(try await !Self.importUser(into: cluster))
    }
  }

  @Test("A program that imports at each start does not bring deleted rows back")
  func once() async throws {
    try await Self.withTables { cluster in
      #expect(try await Self.importUser(into: cluster))
      try await cluster[1].apply(sql: "DELETE FROM users")
      #expect(try await !Self.importUser(into: cluster))
      #expect(try await cluster[1].users("mail") == [])
    }
  }
}
#endif
