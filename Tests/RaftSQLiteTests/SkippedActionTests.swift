#if SQLite
import Testing

@testable import RaftSQLite

@Suite("A migration that turns foreign keys on")
struct SkippedActionTests {
  private static let tables: String = """
    CREATE TABLE Customers (id INTEGER PRIMARY KEY, name TEXT);
    CREATE TABLE orders (item TEXT, customer REFERENCES customers ON UPDATE CASCADE ON DELETE CASCADE);
    CREATE TABLE shelves (label, aisle, number, PRIMARY KEY (number, aisle)) WITHOUT ROWID;
    CREATE TABLE boxes (aisle, number TEXT, id PRIMARY KEY,
      FOREIGN KEY (number, aisle) REFERENCES shelves ON UPDATE SET NULL) WITHOUT ROWID;
    CREATE TABLE tree (id INTEGER PRIMARY KEY, parent TEXT REFERENCES tree (id) ON UPDATE CASCADE);
    """
  private static let customers: String =
    "INSERT INTO customers (id, name) VALUES (1, 'north'), (2, 'south'), (3, 'idle');"
  private static let orders: String = "INSERT INTO orders VALUES ('coat', 1), ('hat', 2);"
  private static let rows: String = """
    \(Self.customers) \(Self.orders) INSERT INTO tree VALUES (1, NULL), (2, NULL), (3, 2);
    INSERT INTO shelves VALUES ('top', 'a', '1'); INSERT INTO boxes VALUES ('a', 1, 7);
    """
  private static let swap: String =
    "UPDATE customers SET id = id + 10 WHERE id < 3; UPDATE customers SET id = 13 - id WHERE id > 10;"
  private static let swapOrders: String = "UPDATE orders SET customer = 3 - customer;"
  private static let rebuild: String = """
    CREATE TABLE copy (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO copy SELECT * FROM customers;
    DROP TABLE customers; ALTER TABLE copy RENAME TO customers;
    """
  /// Steps that leave no orphans, but give rows another parent.
  private static let dependent: [String] = [
    Self.swap, "UPDATE customers SET rowid = rowid - 1",
    "DELETE FROM customers WHERE id = 1; INSERT INTO customers VALUES (1, 'east')",
    "DELETE FROM customers; INSERT INTO customers (name) VALUES ('east'), ('west')",
    "BEGIN; \(Self.swap) COMMIT; PRAGMA foreign_keys = OFF", "\(Self.swap) VACUUM; SELECT 1",
    "\(Self.swap) ALTER TABLE orders RENAME TO sales; ALTER TABLE sales RENAME customer TO buyer",
    "\(Self.swap) ALTER TABLE customers RENAME TO buyers; ALTER TABLE orders DROP item",
    "\(Self.swap) UPDATE orders SET item = upper(item)",
    "\(Self.swap) UPDATE orders SET customer = 2 WHERE item = 'coat'",
    "UPDATE shelves SET aisle = 'b'; INSERT INTO shelves VALUES ('low', 'a', '1')",
    "UPDATE tree SET id = 9 WHERE id = 2; UPDATE tree SET id = 2 WHERE id = 1",
  ]

  private static func migrate(_ steps: [String], in log: ChangeLog) throws -> SQLiteError? {
    let response: SQLiteResponse<[SQLResult]> = try log.run(SQLCommand([], migrations: steps))
    for part in try log.takeParts() { try log.append(.part(part)) }
    guard case .failure(let error) = response else { return nil }
    return error
  }

  @Test("It fails if rows would get another parent", arguments: Self.dependent)
  func rejected(step: String) async throws {
    let log = try ChangeLog()
    let first: String = Self.tables + Self.rows
    let error: SQLiteError? = try Self.migrate(
      [first, "PRAGMA foreign_keys = ON; \(step)"], in: log)
    #expect(error?.constraint == .foreignKey)
    #expect(error?.message.hasPrefix("migration 2: ") == true, "\(String(describing: error))")
    #expect(error?.message.contains("PRAGMA foreign_keys = ON") == true)
    #expect(try await log.rows("SELECT 1 FROM sqlite_master WHERE name = 'orders'") == [])
    // Without the pragma, the step has not asked for actions.
    #expect(try Self.migrate([first, step], in: log) == nil)
  }

  @Test("It also fails for rows that the same step has inserted")
  func sameStep() throws {
    let step: String = "PRAGMA foreign_keys = ON;" + Self.tables + Self.rows + Self.swap
    #expect(try Self.migrate([step], in: ChangeLog())?.constraint == .foreignKey)
  }

  @Test("The same steps run on empty tables", arguments: Self.dependent)
  func empty(step: String) throws {
    let steps: [String] = [Self.tables, "PRAGMA foreign_keys = ON; \(step)"]
    #expect(try Self.migrate(steps, in: ChangeLog()) == nil)
  }

  @Test(
    "It runs if each order keeps its customer",
    arguments: [
      "PRAGMA foreign_keys = OFF; BEGIN; \(Self.rebuild) PRAGMA foreign_key_check; COMMIT; PRAGMA foreign_keys = ON",
      Self.rebuild, "UPDATE customers SET id = id, name = trim(name)",
      "UPDATE customers SET id = 4 WHERE id = 3; INSERT INTO customers VALUES (3, 'east')",
      "UPDATE customers SET id = id + 10; UPDATE customers SET id = id - 10",
      "REPLACE INTO customers VALUES (1, 'north')",
      "INSERT INTO customers VALUES (1, 'north') ON CONFLICT DO UPDATE SET id = excluded.id",
      "DELETE FROM customers; \(Self.customers)",
      "ALTER TABLE customers ADD rank DEFAULT 5; DELETE FROM customers; \(Self.customers)",
      "DELETE FROM orders; DELETE FROM customers; \(Self.customers) \(Self.orders)",
      """
      DELETE FROM customers; DELETE FROM orders; INSERT INTO customers VALUES (2, 'north'), (1, 'south');
      INSERT INTO orders VALUES ('coat', 2), ('hat', 1)
      """,
      Self.swap + Self.swapOrders, Self.swapOrders + Self.swap,
      "UPDATE customers SET id = id - 1; UPDATE orders SET customer = customer - 1",
      "\(Self.swap) ALTER TABLE orders ADD note; \(Self.swapOrders)",
      """
      \(Self.swap) CREATE TABLE copy (item TEXT, customer REFERENCES customers ON UPDATE CASCADE);
      INSERT INTO copy SELECT item, 3 - customer FROM orders; DROP TABLE orders; ALTER TABLE copy RENAME TO orders
      """,
      """
      CREATE TABLE copy (item TEXT, customer); INSERT INTO copy SELECT item, 3 - customer FROM orders;
      \(Self.swap) DELETE FROM orders; INSERT INTO orders SELECT * FROM copy
      """,
      """
      CREATE TABLE cache (name); CREATE TRIGGER clear AFTER INSERT ON customers BEGIN DELETE FROM cache; END;
      REPLACE INTO customers VALUES (1, 'North'); UPDATE customers SET name = lower(name)
      """,
      """
      CREATE TABLE copy AS SELECT * FROM orders; DELETE FROM orders;
      INSERT INTO orders SELECT item, 3 - customer FROM copy; \(Self.swap)
      """,
      """
      CREATE TABLE copy (item TEXT, customer REFERENCES customers ON UPDATE CASCADE);
      INSERT INTO copy SELECT item, 3 - customer FROM orders; DROP TABLE orders; ALTER TABLE copy RENAME TO orders;
      \(Self.swap)
      """,
      """
      \(Self.swapOrders) ALTER TABLE orders RENAME TO sales; CREATE INDEX buyers ON sales (customer);
      \(Self.swap) ALTER TABLE sales RENAME TO orders
      """,
      Self.swapOrders + Self.rebuild + Self.swap,
      "SAVEPOINT a; \(Self.swap) ROLLBACK TO a; RELEASE a",
      "UPDATE tree SET id = id - 1, parent = parent - 1",
      """
      UPDATE shelves SET aisle = 'b'; INSERT INTO shelves VALUES ('low', 'a', '1');
      INSERT INTO boxes VALUES ('a', 1, 8); UPDATE boxes SET aisle = 'b' WHERE id = 7
      """,
    ])
  func accepted(step: String) async throws {
    let log = try ChangeLog()
    let steps: [String] = [Self.tables + Self.rows, "PRAGMA foreign_keys = ON; \(step)"]
    #expect(try Self.migrate(steps, in: log) == nil)
    let rows: [[SQLValue]] = try await log.rows(
      "SELECT item || ' ' || name FROM orders JOIN customers ON id = customer ORDER BY item")
    #expect(rows == [[.text("coat north")], [.text("hat south")]])
  }

  @Test("The pragma lasts until it is turned off, or the step ends")
  func scope() throws {
    let steps: [String] = [
      Self.tables + Self.rows, "PRAGMA foreign_keys = ON; PRAGMA foreign_keys = OFF; \(Self.swap)",
      "PRAGMA foreign_keys = ON; REPLACE INTO customers VALUES (1, 'renamed')", Self.swap,
    ]
    #expect(try Self.migrate(steps, in: ChangeLog()) == nil)
  }
}
#endif
