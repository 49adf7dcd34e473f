#if SQLite
import RaftSQLite
import Testing

@Suite("The codes of SQLite's errors", .timeLimit(.minutes(30)))
struct ErrorCodeTests {
  @Test("A program can tell which constraint has failed")
  func constraints() throws {
    let replica = try Replica()
    try replica.run(
      """
      CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1);
      CREATE TABLE u (mail UNIQUE NOT NULL, p REFERENCES p ON DELETE RESTRICT, age CHECK (age > 0));
      CREATE TRIGGER t BEFORE DELETE ON u BEGIN SELECT RAISE(ABORT, 'kept'); END;
      CREATE TABLE d (p REFERENCES p DEFERRABLE INITIALLY DEFERRED);
      INSERT INTO u VALUES ('a', 1, 1)
      """)
    let cases: [(SQL, Int32, SQLiteError.Constraint?)] = [
      ("INSERT INTO p VALUES (1)", 1555, .unique),
      ("INSERT INTO u VALUES ('a', 1, 1)", 2067, .unique),
      ("INSERT INTO u (rowid, mail) VALUES (1, 'b')", 2579, .unique),
      ("INSERT INTO u VALUES ('b', 9, 1)", 787, .foreignKey), ("DELETE FROM p", 1811, .foreignKey),
      ("INSERT INTO u VALUES (NULL, 1, 1)", 1299, .notNull), ("DELETE FROM u", 1811, .trigger),
      ("INSERT INTO u VALUES ('b', 1, 0)", 275, .check), ("SELEKT", 1, nil),
      ("INSERT INTO d VALUES (9)", 787, .foreignKey),
    ]
    for (sql, code, constraint) in cases {
      let error = try replica.error(sql)
      #expect(error?.extendedCode == code && error?.constraint == constraint, "\(sql.text)")
    }
    let error = #expect(throws: SQLiteError.self) {
      try replica.apply(SQLCommand([], migrations: ["INSERT INTO p VALUES (1)"])).get()
    }
    #expect(error?.constraint == .unique)
  }

  @Test("Release 0.3.0 and this one read each other's responses, and the code is not compared")
  func released() throws {
    struct OldError: Codable, Equatable {
      var kind = SQLiteError.Kind.constraint
      var message = "m"
    }
    func convert<Value: Decodable>(_ value: some Encodable, to type: Value.Type) throws -> Value {
      var writer = PayloadWriter()
      writer.encode(value)
      var reader = PayloadReader(writer.bytes)
      return try reader.decode(type)
    }
    let error = SQLiteError(.constraint, "m", extendedCode: 275)
    let old = try convert(OldError(), to: SQLiteError.self)
    #expect(old.extendedCode == nil && Set([old, error]).count == 1)
    #expect(try convert(error, to: OldError.self) == OldError())
    #expect(try convert(error, to: SQLiteError.self).constraint == .check)
  }
}
#endif
