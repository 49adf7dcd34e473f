#if SQLite
import Foundation
import RaftConcurrency
import TestPace
import Testing

@testable import RaftSQLite

@Suite("Dates, decimals and JSON in SQL", .longRun)
struct TypePropertyTests {
  private indirect enum Tree: Codable, Hashable {
    case leaf
    case numbers(Int64, UInt64, Double, Float, Bool)
    case foundation(Date, Data, Decimal)
    case text(String?)
    case list([Tree?])
    case set(Set<Tree>)
    case map([String: Tree])
  }

  @Test("Commands and responses have the bytes that Codable gives them", arguments: [false, true])
  func directCoding(isCanonical: Bool) throws {
    var random = SeededGenerator(seed: 1)
    func values() -> [SQLValue] {
      (0..<Int.random(in: 0...4, using: &random)).map { _ in
        let number = Int64(bitPattern: random.next()) >> Int.random(in: 0..<64, using: &random)
        let count = [0, 23, 24, 256][Int(number & 3)]
        let choices: [SQLValue] = [
          .null, .integer(number), .real(Double(number) / 4), .real(.infinity),
          .text(String(repeating: "é\0", count: count)), .blob(Array(repeating: 255, count: count)),
        ]
        return choices.randomElement(using: &random) ?? .null
      }
    }
    func general(_ value: some Encodable) -> [UInt8] {
      var writer = PayloadWriter()
      writer.isCanonical = isCanonical
      writer.encode(value)
      return writer.bytes
    }
    for number in -50..<50 {
      let rows = (0..<number & 3).map { _ in values() }
      let command = SQLCommand(rows.map { SQL(text: "\($0)", parameters: $0) }, workLimit: number)
      let results = rows.map {
        SQLResult(columns: $0.map { "\($0)" }, rows: rows, changes: number, lastInsertedRowID: .min)
      }
      let bytes = (general(command), general(SQLiteResponse.success(results)))
      #expect(DirectCoding.bytes(of: command) == bytes.0)
      #expect(DirectCoding.bytes(of: results) == bytes.1)
      #expect(DirectCoding.command(from: bytes.0) == command)
      #expect(DirectCoding.results(from: bytes.1) == results)
      #expect(DirectCoding.command(from: bytes.0.dropLast(number & 15 + 1)) == nil)
      let result = OperationResult(encoded: Array(bytes.0.prefix(number & 511)))
      let response = general(SQLiteResponse.success(result))
      #expect(DirectCoding.bytes(of: result) == response)
      #expect(try DirectCoding.operationResult(from: response)?.bytes() == result.bytes())
      #expect(DirectCoding.operationResult(from: response.dropLast(number & 3 + 1)) == nil)
    }
  }

  private static func date(_ random: inout SeededGenerator) -> Date {
    let range = [-6.3e10...2.5e11, -1e9...1e9, -2...2].randomElement(using: &random) ?? 0...0
    let seconds = Double.random(in: range, using: &random)
    let choices = [seconds, seconds.rounded(), (seconds * 10).rounded() / 10]
    return Date(timeIntervalSinceReferenceDate: choices.randomElement(using: &random) ?? 0)
  }

  private static func decimal(_ random: inout SeededGenerator, digits: Int = 38) -> Decimal {
    let count = Int.random(in: 1...digits, using: &random)
    let text = (0..<count).map { _ in "\(Int.random(in: 0...9, using: &random))" }.joined()
    let sign = Bool.random(using: &random) ? "-" : ""
    return Decimal(string: "\(sign)\(text)e\(Int.random(in: -90...85, using: &random))") ?? .nan
  }

  private static func tree(_ random: inout SeededGenerator, depth: Int = 0) -> Tree {
    let count = Int.random(in: 0...4, using: &random)
    let word = ["", "\"\\", "\0\n", "é\u{1F98A}", "null"][count]
    func children() -> [Tree] { (0..<count).map { _ in Self.tree(&random, depth: depth + 1) } }
    switch Int.random(in: 0..<(depth < 3 ? 7 : 4), using: &random) {
    case 0: return .leaf
    case 1:
      let (bits, real) = (random.next(), Double(bitPattern: random.next() & ~(1 << 52)))
      return .numbers(
        Int64(bitPattern: bits), bits, real, Float.random(in: -1...1, using: &random), count > 2)
    case 2:
      let data = Data((0..<count).map { _ in UInt8.random(in: 0...255, using: &random) })
      return .foundation(Self.date(&random), data, Self.decimal(&random))
    case 3: return .text(count == 0 ? nil : word)
    case 4: return .list(children() + [nil])
    case 5: return .set(Set(children()))
    default:
      return .map(
        Dictionary(uniqueKeysWithValues: children().enumerated().map { ("\(word)\($0)", $1) }))
    }
  }

  @Test(
    "The forms of a time decode as that time",
    arguments: [
      ("2001-09-09", -6400), ("2001-09-09 01:46", -40), ("2001-09-09 01:46:40", 0),
      ("2001-09-09T01:46:40Z", 0), ("2001-09-09T01:46:40.5z", 0.5), ("2001-09-09 01:46:40.000", 0),
      ("2001-09-09T07:16:40.250+05:30", 0.25), ("2001-09-08 20:46:40 -05:00", 0),
      ("2001-09-09T01:46:40+0000", 0), ("2001-09-09T01:16-00:30", -40),
    ] as [(String, Double)])
  func forms(text: String, offset: Double) throws {
    #expect(try decoded(.text(text)) == Date(timeIntervalSince1970: 1e9 + offset))
  }

  @Test(
    "A text that names no single time is rejected",
    arguments: [
      "", "now", "01:46:40", "2001-9-9", "2001-02-29", "1900-02-29", "2001-04-31", "2001-13-01",
      "2001-09-09 24:00", "2001-09-09 01:46:60", "2001-09-09 01:46:40.", "2001-09-09 01:46 PST",
      "2001-09-09 01:46+18:30", "2001-09-09T", "2001-09-09 01:46:40Z\0", "09/09/2001",
    ])
  func malformed(text: String) {
    #expect(throws: DecodingError.self) { try decoded(.text(text), as: Date.self) }
  }

  @Test(
    "Dates come back exactly, sort as texts, and mean the same to SQLite",
    arguments: 0..<TestDepth.count(3, sample: 1))
  func dates(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    let edges = [-1e-20, 0, 1e-20, -63_145_526_400, 252_423_993_599, -26_524_800]
    let dates =
      (0..<400).map { _ in Self.date(&random) } + [.distantPast, .distantFuture]
      + edges.map(Date.init(timeIntervalSinceReferenceDate:))
    let replica = try Replica()
    let list = "json_each(\(dates))" as SQL
    let sorted = try replica.run("SELECT value FROM \(list) ORDER BY value")
    #expect(try sorted.decode() == dates.sorted())
    let days = try replica.run("SELECT julianday(value) FROM \(list)").decode(as: Double.self)
    for (date, day) in zip(dates, days) {
      #expect(abs((day - 2_451_910.5) * 86_400 - date.timeIntervalSinceReferenceDate) < 0.002)
    }
  }

  @Test("A date compares with CURRENT_TIMESTAMP")
  func currentTimestamp() throws {
    let replica = try Replica()
    for offset in [-1, -0.001, 0, 0.001, 1] {
      let date = Date(timeIntervalSince1970: 1e9 + offset)
      let row = try replica.run("SELECT \(date) < CURRENT_TIMESTAMP, \(date) > CURRENT_TIMESTAMP")
      #expect(row.rows == [[(offset < 0).sqlValue, (offset > 0).sqlValue]])
    }
  }

  @Test(
    "Decimals come back exactly; from a real number those of 15 digits",
    arguments: 0..<TestDepth.count(3, sample: 1))
  func decimals(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    let edges: [Decimal] = [0, .greatestFiniteMagnitude, -.greatestFiniteMagnitude, .pi]
    for number in edges + (0..<300).map({ _ in Self.decimal(&random) }) {
      #expect(try decoded(SQLValue(encoding: number)) == number)
      let short = Self.decimal(&random, digits: 15)
      #expect(try decoded(.real(#require(Double("\(short)")))) == short)
    }
  }

  @Test(
    "JSON comes back as it was, and is valid for SQLite",
    arguments: 0..<TestDepth.count(3, sample: 1))
  func json(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    let replica = try Replica()
    for _ in 0..<60 {
      let tree = Self.tree(&random)
      #expect(try replica.run("SELECT json(\(tree))").decode() == [tree])
      let data = Data(
        (0..<random.next() % 9).map { _ in UInt8.random(in: 0...255, using: &random) })
      #expect(try SQLValue(encoding: [data]) == .text("[\"\(data.base64EncodedString())\"]"))
    }
  }

  @Test(
    "A corrupt text is rejected, or is a value that binds and decodes",
    arguments: 0..<TestDepth.count(3, sample: 1))
  func corruption(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    func check<Value: Codable & Equatable>(_ value: Value) throws {
      // Only a `Decimal` can bind as a number, and its text is its description.
      var bytes = Array((try SQLValue(encoding: value).text ?? "\(value)").utf8)
      let index = Int.random(in: bytes.indices, using: &random)
      let other = #"0159-+:.eTZ "[]{},"#.utf8.randomElement(using: &random) ?? 0
      bytes.replaceSubrange(index...index, with: Array(repeating: other, count: index % 3))
      let text = SQLValue.text(String(decoding: bytes, as: UTF8.self))
      guard let found = try? decoded(text, as: Value.self) else { return }
      #expect(try decoded(SQLValue(encoding: found)) == found, "\(text)")
    }
    for _ in 0..<200 {
      try check(Self.date(&random))
      try check(Self.decimal(&random))
      try check(Self.tree(&random, depth: 2))
    }
  }

  @Test("The deepest value that binds also decodes, on the thread of a query")
  func depth() async throws {
    var tree = Tree.leaf
    while (try? SQLValue(encoding: Tree.list([tree]))) != nil { tree = .list([tree]) }
    #expect(try await Replica().query("SELECT \(tree)", as: Tree.self) == [tree])
  }
}
#endif
