#if SQLite
import Foundation
import TestPace
import Testing

@testable import RaftSQLite

@Suite("A Decimal as a parameter")
struct DecimalTests {
  @Test("It compares as a number, also where no column converts it")
  func comparison() async throws {
    let log = try ChangeLog()
    try log.execute(
      "CREATE TABLE orders (amount DECIMAL(10, 2)); INSERT INTO orders VALUES (250.5), (9.99)")
    for text in ["100", "99.95", "10"] {
      let limit: Decimal = try #require(Decimal(string: text))
      let rows = try await log.rows(
        "SELECT amount FROM orders GROUP BY rowid HAVING sum(amount) > \(limit)")
      #expect(rows == [[.real(250.5)]])
    }
    let list: [Decimal?] = [Decimal(string: "9.99"), nil]
    #expect(try await log.rows("SELECT 9.99 IN (\(each: list))") == [[.integer(1)]])
  }

  @Test(
    "It comes back exactly from a column of any type, and is found there",
    arguments: ["TEXT", "NUMERIC", "REAL", "INTEGER", ""])
  func columns(type: String) async throws {
    var random = SeededGenerator(seed: 1)
    let numbers: [Decimal] = try (0..<400).map { index in
      let digits = Int.random(in: -999_999_999_999_999...999_999_999_999_999, using: &random)
      let exponent = Int.random(in: index < 300 ? -18...5 : -128...127, using: &random)
      return try #require(Decimal(string: "\(digits >> (index % 4 * 12))e\(exponent)"))
    }
    let log = try ChangeLog()
    try log.execute(SQL(text: "CREATE TABLE t (x \(type))"))
    _ = try log.run(numbers.map { "INSERT INTO t VALUES (\($0))" }).get()
    #expect(try log.execute("SELECT x FROM t ORDER BY rowid").decode() == numbers)
    // SQLite compares integers with reals exactly, and those from 2^53 on are seldom equal.
    let wanted: [Decimal] = numbers.filter { type != "REAL" || abs($0) < Decimal(1 << 53) }
    let found = try await log.rows("SELECT count(*) FROM t WHERE x IN (\(each: wanted))")
    #expect(found == [[wanted.count.sqlValue]])
  }

  @Test(
    "A TEXT column gets its usual digits",
    arguments: ["100", "0", "-19.99", "0.0001", "1545427199192.64", "9223372036854775807"])
  func text(digits: String) throws {
    let result: SQLResult = try ChangeLog().execute(
      "CREATE TABLE t (x TEXT); INSERT INTO t VALUES (\(Decimal(string: digits))); SELECT x FROM t")
    #expect(result.rows == [[.text(digits)]])
  }

  @Test(
    "One that no number of SQLite holds is rejected, and can be bound as a text",
    arguments: ["0.1234567890123456", "9223372036854775808", "12345678901234567890.123456789"])
  func tooLong(digits: String) throws {
    let number: Decimal = try #require(Decimal(string: digits))
    for sql in ["SELECT \(number)", "SELECT \(each: [number])"] as [SQL] {
      let error = #expect(throws: SQLiteError.self) { try sql.validate() }
      #expect(error?.message.contains("description") == true)
    }
    #expect(try SQLValue(encoding: number) == .text(digits))
    #expect(try ChangeLog().execute("SELECT \(number.description)").decode() == [number])
  }

  @Test("Where every replica runs a command, it stays the text that logged commands have bound")
  func everyReplica() throws {
    try SQLValue.$isLenient.withValue(true) {
      let sql: SQL = "\(Decimal(100)) \(Decimal(string: "0.1234567890123456"))"
      try sql.validate()
      #expect(sql.parameters == [.text("100"), .text("0.1234567890123456")])
    }
  }
}
#endif
