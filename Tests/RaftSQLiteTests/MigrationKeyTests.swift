#if SQLite
import Testing

@testable import RaftSQLite

@Suite("Foreign keys in a migration")
struct MigrationKeyTests {
  private static let shop: String = """
    CREATE TABLE Customers (id INTEGER PRIMARY KEY, name TEXT);
    CREATE TABLE orders (item TEXT, customer REFERENCES customers ON UPDATE CASCADE ON DELETE CASCADE);
    CREATE TABLE unused (x);
    INSERT INTO customers VALUES (1, 'ann'), (2, 'bob'); INSERT INTO orders VALUES ('coat', 1), ('hat', 2);
    """
  /// The guest gets the rowid that bob had.
  private static let replaceBob: String =
    "DELETE FROM customers WHERE name = 'bob'; INSERT INTO customers (name) VALUES ('guest');"
  private static let swap: String =
    "UPDATE customers SET id = id + 10; UPDATE customers SET id = 13 - id;"
  private static let rebuild: String = """
    CREATE TABLE copy (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO copy SELECT * FROM customers;
    DROP TABLE customers; ALTER TABLE copy RENAME TO customers;
    """

  private let log: ChangeLog

  init() throws { self.log = try ChangeLog() }

  /// Creates the shop and runs these steps, all in one command.
  private func migrate(_ steps: String...) throws {
    let response = try self.log.run(SQLCommand([], migrations: [Self.shop] + steps))
    for part in try self.log.takeParts() { try self.log.append(.part(part)) }
    _ = try response.get()
  }

  /// Each order with the name of its customer.
  private func orders() async throws -> [String?] {
    try await self.log.rows(
      "SELECT item || ' ' || name FROM orders LEFT JOIN customers ON id = customer ORDER BY item"
    ).map { $0[0].text }
  }

  @Test(
    "A deletion cascades, whatever else the step does",
    arguments: [
      Self.replaceBob, "PRAGMA foreign_keys = ON; \(Self.replaceBob)",
      "REPLACE INTO customers VALUES (2, 'guest')",
      "/* DROP TABLE */ SELECT 'RENAME TO'; REPLACE INTO customers VALUES (2, 'guest')",
      "ALTER TABLE unused RENAME x TO y; REPLACE INTO customers VALUES (2, 'guest')",
      "DROP TABLE unused; \(Self.replaceBob)", Self.replaceBob + Self.rebuild,
      Self.rebuild + Self.replaceBob,
      "PRAGMA foreign_keys = OFF; \(Self.rebuild) PRAGMA foreign_keys = ON; \(Self.replaceBob)",
      """
      CREATE TRIGGER t AFTER INSERT ON unused BEGIN \(Self.replaceBob) END;
      INSERT INTO unused VALUES (1); DROP TABLE unused
      """,
    ])
  func deletion(step: String) async throws {
    try self.migrate(step)
    #expect(try await self.orders() == ["coat ann"])
  }

  @Test(
    "Each order keeps its customer",
    arguments: [
      Self.swap, Self.swap + Self.rebuild, Self.rebuild + Self.swap, Self.rebuild,
      "PRAGMA foreign_keys = ON; \(Self.rebuild)",
      "PRAGMA foreign_keys = OFF; BEGIN; PRAGMA foreign_keys = ON; \(Self.rebuild) COMMIT",
      """
      CREATE TABLE copy AS SELECT * FROM customers; drop /* it */ table customers;
      CREATE TABLE customers (id INTEGER PRIMARY KEY, name); INSERT INTO customers SELECT * FROM copy
      """,
      """
      CREATE TABLE people (code TEXT PRIMARY KEY, id, name);
      CREATE TABLE sales (item, customer, code REFERENCES customers (code));
      INSERT INTO sales SELECT item, customer, NULL FROM orders; UPDATE sales SET code = 'c' || customer;
      INSERT INTO people SELECT 'c' || id, id, name FROM customers; DROP TABLE customers; DROP TABLE orders;
      ALTER TABLE people RENAME TO customers; ALTER TABLE sales RENAME TO orders
      """,
      """
      PRAGMA foreign_keys = OFF; DELETE FROM customers;
      INSERT INTO customers VALUES (1, 'ann'), (2, 'bob')
      """,
      "ALTER TABLE orders ADD seller REFERENCES customers DEFAULT 1",
    ])
  func keeping(step: String) async throws {
    try self.migrate(step)
    #expect(try await self.orders() == ["coat ann", "hat bob"])
  }

  @Test("A key without an action protects its parent", arguments: ["", "DROP TABLE unused;"])
  func restriction(start: String) {
    let bills: String =
      "CREATE TABLE bills (payer REFERENCES customers); INSERT INTO bills VALUES (2)"
    let error = #expect(throws: SQLiteError.self) {
      try self.migrate(bills, start + Self.replaceBob)
    }
    #expect(error?.constraint == .foreignKey)
  }

  @Test("A step that drops a table can make up for a deferred violation")
  func deferredKey() async throws {
    try self.migrate(
      "CREATE TABLE bills (payer REFERENCES customers DEFERRABLE INITIALLY DEFERRED)",
      "INSERT INTO bills VALUES (2)", "DROP TABLE unused; \(Self.replaceBob)")
    #expect(try await self.orders() == ["coat ann"])
  }

  @Test(
    "No step may leave a row without its parent",
    arguments: ["DROP TABLE customers", "PRAGMA foreign_keys = OFF; DELETE FROM customers"])
  func orphans(step: String) {
    #expect(#expect(throws: SQLiteError.self) { try self.migrate(step) }?.constraint == .foreignKey)
  }

  @Test("A pragma ends with its step, and is rejected if it was meant for the next one")
  func scope() async throws {
    let error = #expect(throws: SQLiteError.self) {
      try self.migrate("PRAGMA foreign_keys = OFF", Self.replaceBob)
    }
    #expect(error?.message.contains("lasts only for its command or migration") == true)
    #expect(throws: SQLiteError.self) {
      try self.migrate(
        "PRAGMA defer_foreign_keys = ON; DELETE FROM unused",
        "INSERT INTO orders VALUES ('cap', 3); INSERT INTO customers VALUES (3, 'eve')")
    }
    try self.migrate("PRAGMA foreign_keys = OFF; DELETE FROM unused", Self.replaceBob)
    #expect(try await self.orders() == ["coat ann"])
  }

  @Test("Where every replica runs the SQL, logged migrations still have no actions")
  func everyReplica() async throws {
    let replica = try Replica()
    _ = try replica.apply(SQLCommand([], migrations: [Self.shop, Self.replaceBob])).get()
    #expect(try replica.run("SELECT count(*) FROM orders").rows == [[.integer(2)]])
  }
}
#endif
