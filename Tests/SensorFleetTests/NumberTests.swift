import Testing

@testable import sensor_fleet

@Suite("Numbers, as people and spreadsheets write them")
struct NumberTests {
  private static func read(
    _ text: String, mark: NumberReader.DecimalMark? = nil, after others: [String] = [],
    expectsPoint: Bool = true
  ) throws(FieldError) -> NumberReader.Content {
    var numbers = NumberReader()
    numbers.mark = mark
    numbers.expectsPoint = expectsPoint
    for other in others { _ = try numbers.read(other, of: "v") }
    return try numbers.read(text, of: "v")
  }

  @Test(
    "Numbers with one meaning",
    arguments: [
      ("21.5", 21.5), ("-3", -3), ("+5", 5), (".5", 0.5), ("5.", 5), ("1e5", 1e5),
      ("1.5E-3", 0.0015),
      ("21,5", 21.5), ("0,125", 0.125), ("0.125", 0.125), ("1,234.5", 1234.5), ("1.234,5", 1234.5),
      ("1,234,567", 1_234_567), ("1 234 567", 1_234_567), ("1\u{202F}234,5", 1234.5),
      ("1'234.5", 1234.5), ("\u{2212}4", -4), ("1.234", 1.234),
      ("0.4801705303428872", 0.4801705303428872),
      (" 7 ", 7), ("0x1F", 31), ("(3.5)", -3.5), ("3.5-", -3.5), ("\u{FF14}\u{FF12}", 42),
    ])
  func numbers(text: String, value: Double) throws {
    #expect(try Self.read(text) == .number(value, unit: ""))
  }

  @Test("Units are told apart from numbers, and words are no numbers")
  func units() throws {
    #expect(try Self.read("21.5 °C") == .number(21.5, unit: "°C"))
    #expect(try Self.read("40%") == .number(40, unit: "%"))
    #expect(try Self.read("3 W/m2") == .number(3, unit: "W/m2"))
    for text in ["on", "--", "n/a", "unavailable", "NaN", "-"] {
      #expect(try Self.read(text) == .text)
    }
    #expect(try Self.read(" ") == .empty)
  }

  @Test("Other numbers show what the mark of 1,234 means; without them it is rejected")
  func marks() throws {
    #expect(try Self.read("1,234", after: ["21,5"]) == .number(1.234, unit: ""))
    #expect(
      try Self.read("1.234", after: ["21.5"], expectsPoint: false) == .number(1.234, unit: ""))
    #expect(try Self.read("1.234", after: ["21,5", "1.021,75"]) == .number(1234, unit: ""))
    #expect(try Self.read("1,234", mark: .comma) == .number(1.234, unit: ""))
    #expect(try Self.read("1,234", mark: .point) == .number(1234, unit: ""))
    #expect(try Self.read("1.234", mark: .comma) == .number(1234, unit: ""))
    for (text, others) in [
      ("1,234", []), ("1,234", ["21.5"]), ("1.234", ["21,5"]), ("1.234", ["21,5", "21.5"]),
    ] as [(String, [String])] {
      let error = #expect(throws: FieldError.self) { try Self.read(text, after: others) }
      #expect(error?.problem.contains("the option decimal") == true)
    }
    #expect(throws: FieldError.self) { try Self.read("1.234", expectsPoint: false) }
  }

  @Test(
    "Corrupt numbers are rejected",
    arguments: [
      "2l.5", "1.2.3", "1,23,456", "12:30", "21 5", "2026-11-21", "5 pipes burst", "1e999",
      "9007199254740993", "1.234.5", "<0.5", "~ 7",
    ])
  func corrupt(text: String) {
    #expect(throws: FieldError.self) { try Self.read(text) }
  }
}
