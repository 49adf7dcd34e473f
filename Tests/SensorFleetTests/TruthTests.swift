import Testing

@testable import sensor_fleet

@Suite("Truth values in tables")
struct TruthTests {
  /// What is stored of each row, and what is reported of the others.
  private static func read(_ rows: [String]) throws -> (values: [Double], reported: [String]) {
    let lines = rows.enumerated().map { "a,\(1_700_000_000 + $0.offset),\($0.element)" }
    let text = (["device,time,open"] + lines).joined(separator: "\n")
    let outcome = try TableTests.read(Array(text.utf8))
    return (outcome.readings.flatMap { $0.values.map(\.value) }, outcome.rejected + outcome.leftOut)
  }

  @Test(
    "A column with nothing else has ones and zeros",
    arguments: [
      ["true", "false", "true"], ["TRUE", "FALSE", "TRUE"], ["True", "False", "True"],
      [" true", " false", " true"], ["yes", "no", "Yes"], ["YES", "NO", "YES"],
    ])
  func truths(rows: [String]) throws {
    let found = try Self.read(rows)
    #expect(found.values == [1, 0, 1])
    #expect(found.reported == [])
    #expect(try Self.read([rows[0], "", rows[1]]).values == [1, 0])
  }

  @Test("Beside other words or numbers they are left out", arguments: ["ON", "unavailable", "7"])
  func mixed(other: String) throws {
    let found = try Self.read(["true", other, "false"])
    #expect(found.values == (other == "7" ? [7] : []))
    #expect(found.reported.first?.hasSuffix("such as 'true' in row 2") == true, "\(found.reported)")
  }

  @Test("A column that only says NO has no truth values")
  func gas() throws {
    #expect(try Self.read(["NO", "NO"]).values == [])
  }

  @Test("A number that comes late is no truth value, and a word is left out")
  func late() throws {
    let found = try Self.read([String](repeating: "true", count: 100) + ["3", "idle", "false"])
    #expect(found.values == [Double](repeating: 1, count: 100) + [0])
    #expect(
      found.reported == [
        "row 102, open: '3' has another unit than the cells before, 'true or false'",
        "1 cell of open without a number, such as 'idle' in row 103", "1 row without a value",
      ])
  }
}
