#if SQLite
import Foundation
import Testing

@testable import RaftSQLite

/// The value that a column with this content decodes as, both alone and as a property.
func decoded<Value: Decodable>(_ value: SQLValue, as type: Value.Type = Value.self) throws -> Value
{
  _ = try SQLResult(columns: ["value"], rows: [[value]]).decode(as: type)
  return try SQLResult(columns: ["value"], rows: [[value]]).decode(as: Holder<Value>.self)[0].value
}

private struct Holder<Value: Decodable>: Decodable {
  let value: Value
}

// Many cases are mistakes that users of GRDB, SQLite.swift and rqlite have reported.
@Suite("Swift's types in SQL", .timeLimit(.minutes(30)))
struct TypeTests {
  private struct Address: Codable, Hashable {
    var city: String
    var floor: Int?
  }

  private struct Record: Codable, Equatable {
    var date = Date(timeIntervalSinceReferenceDate: 800_000_000.25)
    var id = UUID(uuidString: "6F9619FF-8B86-D011-B42D-00C04FC964FF")
    var data = Data([0, 255])
    var url = URL(string: "https://example.com/a%20b?c=d#e")
    var price = Decimal(string: "12345678901234567890.123456789")
    var ratio: Float = 0.1
    var address: Address? = Address(city: "Ulm")
    var tags = ["a", "b"]
    var missing: Date?
  }

  private func rejects<Value: Decodable>(_ value: SQLValue, as type: Value.Type) -> String? {
    do { _ = try decoded(value, as: type) } catch let error as DecodingError {
      return "\(error)"
    } catch {}
    return nil
  }

  @Test("Foundation's types and nested values come back from a table as they were")
  func record() async throws {
    let (replica, row) = (try Replica(), Record())
    try replica.run(
      """
      CREATE TABLE t (date DATETIME, id TEXT, data BLOB, url TEXT, price TEXT, ratio REAL, address, tags, missing);
      INSERT INTO t VALUES (\(row.date), \(row.id), \(row.data), \(row.url), \(row.price?.description),
        \(row.ratio), \(row.address), \(row.tags), \(row.missing))
      """)
    #expect(try await replica.query("SELECT * FROM t", as: Record.self) == [row])
    #expect(
      try replica.run("SELECT * FROM t WHERE id IN (\(each: [UUID(), row.id]))").rows == [
        [
          .text("2026-05-09 06:13:20.250"), .text("6F9619FF-8B86-D011-B42D-00C04FC964FF"),
          .blob([0, 255]), .text("https://example.com/a%20b?c=d#e"),
          .text("12345678901234567890.123456789"), .real(Double(row.ratio)),
          .text(#"{"city":"Ulm"}"#), .text(#"["a","b"]"#), .null,
        ]
      ])
    let empty = try replica.run("SELECT \(Data()), \("a b".prefix(1)), \(Int128(7))")
    #expect(empty.rows == [[.blob([]), .text("a"), .integer(7)]])
  }

  @Test("Within JSON, they have forms that SQLite's functions understand")
  func nested() throws {
    let replica = try Replica()
    #expect(try replica.run("SELECT \(Record())").decode() == [Record()])
    let parts = try replica.run(
      """
      SELECT date(json_extract(j, '$.date')), json_extract(j, '$.data'), json_type(j, '$.price'),
        json_extract(j, '$.ratio') FROM (SELECT \(Record()) AS j)
      """)
    #expect(parts.rows == [[.text("2026-05-09"), .text("AP8="), .text("real"), .real(0.1)]])
    let flags = try replica.run("SELECT json_array(1 = 1, 1 = 2)").decode(as: [Bool].self)
    #expect(flags == [[true, false]])
    #expect(try decoded(.text("[2.0, 1e3, -0.0]")) == [2, 1000, 0])
  }

  @Test("Equal values have the same JSON")
  func order() throws {
    #expect(try SQLValue(encoding: Set(1...9)) == .text("[1,2,3,4,5,6,7,8,9]"))
    #expect(try SQLValue(encoding: ["c": 1, "a": 2, "b": 3]) == .text(#"{"a":2,"b":3,"c":1}"#))
    #expect(try SQLValue(encoding: [2.5: 1, 1.5: 2, 3.5: 0]) == .text("[1.5,2,2.5,1,3.5,0]"))
  }

  @Test("The only column is JSON unless it is a property")
  func onlyColumn() throws {
    struct Loose: Decodable, Equatable { var cityName: String? }
    let json = #"{"cityName":"Ulm"}"#
    for (column, name) in [("address", "Ulm"), ("city_name", json)] {
      let result = SQLResult(columns: [column], rows: [[.text(json)]])
      #expect(try result.decode() == [Loose(cityName: name)])
      #expect(try result.decode(as: Loose?.self) == [Loose(cityName: name)])
      #expect(try result.decode(as: String?.self) == [json])
    }
  }

  @Test("A Timestamp that the compiler cannot see is rejected when its statement runs")
  func hiddenTimestamp() throws {
    func generic(_ value: some Encodable) -> SQL { "\(value)" }
    let time = Timestamp(nanoseconds: 5)
    for sql in [generic(time), generic(Timestamp?.some(time)), "\(each: [time])"] {
      let error = #expect(throws: SQLiteError.self) { try sql.validate() }
      #expect(error?.message.contains("(date: time)") == true)
    }
    #expect(generic(["at": time]).parameters == [.text(#"{"at":5}"#)])
    #expect(SQLValue.$isLenient.withValue(true) { generic(time) }.parameters == [.integer(5)])
  }

  @Test("An optional property needs a column too")
  func missingColumn() throws {
    struct Row<Value: Decodable>: Decodable {
      var first: Value?
      var second: String?
    }
    struct Narrow: Decodable { var first: UInt8? }
    struct Wide: Decodable { var first: Int128? }
    struct Plain: Decodable { var first: Int? }
    let types: [any Decodable.Type] = [Row<Date>.self, Narrow.self, Wide.self, Plain.self]
    // The only column is a property here, although it looks like JSON.
    let partial = SQLResult(columns: ["second"], rows: [[.text("{}")]])
    let misspelled = SQLResult(columns: ["frist", "second"], rows: [[.integer(1), .null]])
    let whole = SQLResult(columns: ["first", "second"], rows: [[.null, .null]])
    #expect(throws: DecodingError.self) { try partial.decode(as: Row<Int>.self) }
    func check<Value: Decodable>(_ type: Value.Type) throws {
      let error = #expect(throws: DecodingError.self) { try misspelled.decode(as: type) }
      #expect("\(error as Any)".contains("there is no column"))
      #expect(try whole.decode(as: type).count == 1)
      // A logged command that every replica runs must keep its result.
      try SQLValue.$isLenient.withValue(true) { _ = try misspelled.decode(as: type) }
    }
    for type in types { try check(type) }
  }

  @Test("A type that encodes a single value is that value, and a conformance comes first")
  func wrappers() throws {
    enum Level: String, Codable { case high }
    struct Cents: Codable, SQLBindable {
      var count = 5
      var sqlValue: SQLValue { .integer(Int64(self.count)) }
    }
    func generic(_ value: some Encodable) -> SQL { "\(value)" }
    let sql: SQL = "\(Level.high) \(Cents()) \(Cents?.some(Cents())) \(generic(Cents())) \([1, 2])"
    #expect(
      sql.parameters == [.text("high"), .integer(5), .integer(5), .integer(5), .blob([1, 2])])
    #expect(try decoded(.text("high"), as: Level?.self) == .high)
    #expect(try decoded(.null, as: Address?.self) == nil)
  }

  @Test("A parameter that would change fails its statement before anything runs")
  func rejectedParameters() async throws {
    enum Mask: UInt64, SQLBindable { case all = 0xFFFF_FFFF_FFFF_FFFF }
    final class Cycle: Encodable { var next: Cycle? }
    let cycle = Cycle()
    cycle.next = cycle
    defer { cycle.next = nil }
    let relative = URL(string: "b", relativeTo: URL(string: "https://example.com/a"))
    let parts: [(SQL, String)] = [
      ("\(UInt64(1) << 63)", "Int64"), ("\(Mask.all)", "Int64"), ("\(Int128.min)", "Int64"),
      ("\(Double.nan)", "NaN"), ("\(Float.nan)", "NaN"), ("\(Decimal.nan)", "NaN"),
      ("\(each: [Double.nan])", "NaN"), (SQL(text: "?", parameters: [.real(.nan)]), "NaN"),
      ("\([Double.infinity])", "infinity"), ("\(Date(timeIntervalSince1970: 1e12))", "9999"),
      ("\(Date(timeIntervalSince1970: .nan))", "9999"), ("\(relative)", "absoluteURL"),
      ("1 in ( \([Int(1)]))", "each:"), ("\(SQL?.some("1"))", "unwrap"), ("\(cycle)", "nested"),
    ]
    let replica = try Replica()
    for (part, word) in parts {
      let sql: SQL = "SELECT \(0); SELECT \(part)"
      let error = #expect(throws: SQLiteError.self) { try SQLMachine.validate(SQLCommand([sql])) }
      #expect(error?.kind == .invalid && error?.message.hasPrefix("parameter 2: ") == true)
      #expect(error?.message.contains(word) == true, "\(error as Any)")
      await #expect(throws: error ?? .readOnly) { try await replica.query(sql, as: SQLValue.self) }
      #expect(throws: SQLiteError.self) { try JSONEncoder().encode(sql) }
      var copy = SQL(text: sql.text)
      copy.parameters = sql.parameters
      #expect(throws: SQLiteError.self) { try copy.validate() }
    }
    let fine: SQL = """
      SELECT \(UInt64(Int64.max)), \(-Double.infinity), \("a\0b"), min(\([UInt64.max]), 'z')
      """
    #expect(
      try replica.run(fine).rows == [
        [.integer(.max), .real(-.infinity), .text("a\0b"), .text("[18446744073709551615]")]
      ])
  }

  @Test("A column that could be misread is rejected")
  func rejectedColumns() async throws {
    for number in [SQLValue.integer(1_800_000_000), .real(2_461_000.5), .text("1800000000")] {
      #expect(self.rejects(number, as: Date.self)?.contains("unixepoch") == true)
    }
    #expect(self.rejects(.text("[1800000000]"), as: [Date].self) != nil)
    #expect(self.rejects(.real(0x1p63), as: UInt64.self) != nil)
    #expect(self.rejects(.real(0x1p53), as: Int.self) != nil)
    #expect(self.rejects(.integer(1 << 53 + 1), as: Double.self) != nil)
    #expect(self.rejects(.real(1e300), as: Float.self) != nil)
    #expect(self.rejects(.real(1e-300), as: Float.self) != nil)
    #expect(self.rejects(.real(0.1 + 0.2), as: Decimal.self)?.contains("round()") == true)
    for text in ["12abc", "", "1e200", "1e-129", "0x10", String(repeating: "7", count: 40)] {
      #expect(self.rejects(.text(text), as: Decimal.self) != nil, "\(text)")
    }
    #expect(self.rejects(.text("no URL"), as: URL.self) != nil)
    #expect(self.rejects(.text("[1,2]"), as: Data.self) != nil)
    for text in [#"["AP8"]"#, #"["AP9="]"#, #"["A P8="]"#] {
      #expect(self.rejects(.text(text), as: [Data].self) != nil, "\(text)")
    }
    for text in ["[1.5]", "[1e30]", #"["1"]"#, "[1", "{}", "[null]"] {
      #expect(self.rejects(.text(text), as: [Int].self) != nil, "\(text)")
    }
    #expect(self.rejects(.text("[1e-999]"), as: [Double].self) != nil)
    let latin = try await Replica().query("SELECT CAST(x'E9' AS TEXT)", as: SQLValue.self)
    #expect(latin == [.blob([0xE9])])
    #expect(try decoded(.real(0.1), as: Float.self) == 0.1)
    #expect(try decoded(.real(19.99), as: Decimal.self) == Decimal(string: "19.99"))
    #expect(try decoded(.integer(.min), as: Decimal.self) == Decimal(Int64.min))
  }

  @Test(
    "Valid SQL has the encoding of release 0.3.0, and what that release logged keeps its effect")
  func released() throws {
    struct OldSQL: Codable {
      var text: String
      var parameters: [SQLValue]
    }
    func bytes(_ value: some Encodable) -> [UInt8] {
      var writer = PayloadWriter()
      writer.encode(value)
      return writer.bytes
    }
    #expect(bytes("\(1)" as SQL) == bytes(OldSQL(text: "?", parameters: [.integer(1)])))
    var reader = PayloadReader(bytes(OldSQL(text: "SELECT ?", parameters: [.real(.nan)])))
    #expect(try Replica().run(reader.decode(SQL.self)).rows == [[.null]])
    try SQLValue.$isLenient.withValue(true) {
      let sql: SQL = "\(UInt64.max) \(Double.nan)"
      try sql.validate()
      #expect(sql.parameters[0] == .real(0x1p64))
      #expect(try decoded(.integer(5)) == Date(timeIntervalSinceReferenceDate: 5))
      #expect(try decoded(.real(0x1p63)) == UInt64(1) << 63)
      #expect(try decoded(.real(1e300)) == Float.infinity)
    }
  }
}
#endif
