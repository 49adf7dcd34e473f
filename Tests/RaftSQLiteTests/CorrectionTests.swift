#if SQLite
import RaftSQLite
import TestPace
import Testing

@Suite("Counts, statistics and deferred keys in commands", .longRun)
struct CorrectionTests {
  @Test("changes() is SQLite's under version 2, and as in 0.3.0 before", arguments: 1...2)
  func changes(version: Int) throws {
    let replica = try Replica()
    replica.version = version
    try replica.run(
      """
      CREATE TABLE t (x); CREATE TABLE seen (count);
      CREATE TRIGGER watch AFTER INSERT ON t WHEN new.x = 9 BEGIN
        UPDATE t SET x = x; INSERT INTO seen VALUES (changes()); END
      """)
    func value(_ sql: SQL) throws -> [Int] { try replica.run(sql).decode() }
    #expect(try value("INSERT INTO t VALUES (1), (2); SELECT changes()") == [2])
    #expect(try value("SELECT changes()") == [0])
    let afterNone = try value("UPDATE t SET x = x; DELETE FROM t WHERE x = 7; SELECT changes()")
    let inTrigger = try value("INSERT INTO t VALUES (9); SELECT count FROM seen")
    #expect(afterNone + inTrigger == (version == 1 ? [2, 0] : [0, 3]))
  }

  @Test(
    "A second ANALYZE works under version 2, and queries use its statistics",
    arguments: ["ANALYZE", "ANALYZE t", "ANALYZE main"])
  func analyze(text: String) async throws {
    let replica = try Replica()
    try replica.run(
      """
      CREATE TABLE t (a, b); CREATE INDEX by_a ON t (a); CREATE INDEX by_b ON t (b);
      INSERT INTO t VALUES (0, 0); ANALYZE
      """)
    let plan: SQL = "EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1 AND b = 1"
    #expect(try await !replica.query(plan, as: Step.self)[0].detail.contains("by_a"))
    try replica.run(
      """
      WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 500)
      INSERT INTO t SELECT x, 1 FROM n
      """)
    #expect(try replica.error(SQL(text: text))?.kind == .rejected)
    replica.version = 2
    try replica.run(SQL(text: text))
    #expect(try await replica.query(plan, as: Step.self)[0].detail.contains("by_a"))
    #expect(try replica.error("UPDATE sqlite_stat1 SET stat = '1'")?.kind == .rejected)
  }

  @Test("Plans and names of columns follow the schema")
  func schema() async throws {
    let replica = try Replica()
    try replica.run("CREATE TABLE t (a)")
    let plan: SQL = "EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1"
    #expect(try await replica.query(plan, as: Step.self)[0].detail.contains("SCAN"))
    try replica.run("CREATE INDEX by_a ON t (a)")
    #expect(try await replica.query(plan, as: Step.self)[0].detail.contains("by_a"))
    for (old, new) in [("a", "b"), ("b", "c")] {
      try replica.run(SQL(text: "ALTER TABLE t RENAME \(old) TO \(new)"))
      try replica.commit()
      let result = try await replica.machine.store.query(within: .generous) {
        try $0.execute("SELECT * FROM t")
      }
      #expect(result.columns == [new])
    }
  }

  @Test("Rows without a parent hide no violation of a later command", arguments: [true, false])
  func orphans(isOneBatch: Bool) throws {
    let replica = try Replica()
    try replica.run(
      """
      CREATE TABLE p (code); CREATE UNIQUE INDEX codes ON p (code); INSERT INTO p VALUES (1), (2);
      CREATE TABLE c (code REFERENCES p (code) DEFERRABLE INITIALLY DEFERRED);
      INSERT INTO c SELECT code FROM p
      """)
    try replica.run("DROP INDEX codes; DROP TABLE p; CREATE TABLE p (code UNIQUE)")
    for code in 1...2 {
      try replica.run("INSERT INTO c VALUES (\(code)); INSERT INTO p VALUES (\(code))")
      if !isOneBatch { try replica.commit() }
      #expect(try replica.error("INSERT INTO c VALUES ('nobody')")?.kind == .constraint)
      try replica.reopen()
    }
  }

  private struct Step: Decodable {
    let detail: String
  }
}
#endif
