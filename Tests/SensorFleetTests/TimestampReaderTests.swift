import RaftPlatform
import Testing

@testable import sensor_fleet

@Suite("Times, as people and programs write them")
struct TimestampReaderTests {
  /// 2026-11-21T07:30:00Z.
  private static let time: Int64 = 1_795_246_200_000

  @Test(
    "One timestamp in many spellings",
    arguments: [
      "2026-11-21T07:30:00Z", "2026-11-21 07:30:00", "2026-11-21T07:30", "2026-11-21 7:30",
      "2026-11-21T07:30:00.000000000Z", "2026-11-21t07:30:00z", "2026-11-21 07:30:00 UTC",
      "2026-11-21T08:30:00+01:00", "2026-11-21T08:30:00+0100", "2026-11-21T08:30:00 +01",
      "2026-11-21T02:30-05:00", "2026-11-21T02:30:00-05", "2026-11-21 08:30:00 GMT+1",
      "2026-11-21T13:00:00+05:30", "2026-11-21T08:30:00+01:00[Europe/Paris]",
      "2026/11/21 07:30:00", "2026.11.21 07:30", "21.11.2026 07:30", "21/11/2026 07:30",
      "11/21/2026 07:30", "11/21/2026 7:30:00 AM", "11/21/2026, 7:30:00\u{202F}AM",
      "21-11-2026 07:30:00",
      "21 Nov 2026 07:30", "21-Nov-2026 07:30:00", "21-Nov-26 07.30.00", "Nov 21, 2026 7:30 a.m.",
      "November 21 2026 07:30", "Sat, 21 Nov 2026 07:30:00 GMT", "Sat Nov 21 07:30:00 2026",
      "Sat Nov 21 07:30:00 UTC 2026",
      "Sat Nov 21 2026 08:30:00 GMT+0100 (Central European Standard Time)",
      "20261121T073000Z", "20261121073000", "202611210730", "202611210730.0", "20261121073000000",
      "2026:11:21 07:30:00", "2026-11-21_07-30-00",
      "1795246200", "1795246200.0", "1795246200000", "1795246200000000", "1795246200000000000",
      "  2026-11-21 07:30 ",
    ])
  func spellings(text: String) throws {
    #expect(try TimestampReader().milliseconds(text, of: "time") == Self.time)
  }

  @Test(
    "Dates are those of the calendar, in UTC",
    arguments: [
      ("1970-01-01", 0), ("1970-01-01T00:00:01Z", 1000), ("2000-02-29", 951_782_400_000),
      ("2023-12-31 23:59:59.999", 1_704_067_199_999), ("2016-12-31T23:59:60Z", 1_483_228_800_000),
      ("2026-11-20T24:00:00Z", 1_795_219_200_000), ("20261121", 1_795_219_200_000),
      ("2026112100", 1_795_219_200_000), ("987654321000", 987_654_321_000),
      ("2026-11-21 12:30 AM", 1_795_221_000_000), ("2026-11-21 12:30 PM", 1_795_264_200_000),
      ("1795246200.25", 1_795_246_200_250), ("1795246200123456", 1_795_246_200_123),
      ("03.04.2025", 1_743_638_400_000), ("03/03/2025", 1_740_960_000_000),
    ] as [(String, Int64)])
  func dates(text: String, milliseconds: Int64) throws {
    #expect(try TimestampReader().milliseconds(text, of: "time") == milliseconds)
  }

  @Test(
    "What is no time, or has several meanings, is rejected with the cause",
    arguments: [
      ("soon", "is not a time"), ("", "is not a time"), ("07:30:00", "is not a time"),
      ("nan", "is not a time"),
      ("2026-11-21 07:30 tomorrow", "several meanings, 'tomorrow'"),
      ("2026-11-21-07-30-00", "is not a time"), ("2026-11-21 07:3", "is not a time"),
      ("2026-13-01", "the calendar does not have"), ("2025-02-29", "the calendar does not have"),
      ("2025-04-31 10:00", "the calendar does not have"), ("31/02/2025", "the calendar does not"),
      ("2026-01-01T25:00:00Z", "the day does not have"), ("2026-01-01T24:00:01Z", "the day does"),
      ("2026-01-01 07:60", "the day does not have"), ("2026-01-01 13:00 PM", "the day does not"),
      ("03/04/2025", "date-order says which"), ("21-11-25 07:30:00", "date-order says which"),
      ("2026-11-21 07:30 CET", "several meanings, 'cet'"), ("1969-12-31", "lies before 1970"),
      ("0", "time-unit says it"), ("45982", "time-unit says it"),
      ("45982.3125", "time-unit says it"),
      ("261121073000", "date-order or time-unit"), ("211120260730", "date-order or time-unit"),
      ("01112026073000", "date-order or time-unit"), ("202602310730", "date-order or time-unit"),
      ("261121073000000", "date-order or time-unit"),
      ("86400000", "time-unit says it"), ("-5", "lies before 1970"),
      ("1.79525E+12", "all its digits are needed"), ("99999999999999999999", "too large"),
    ])
  func rejections(text: String, cause: String) throws {
    let error = #expect(throws: FieldError.self) {
      try TimestampReader().milliseconds(text, of: "when")
    }
    #expect(error?.field == "when")
    #expect(error?.problem.contains(cause) == true, "\(error?.problem ?? "")")
  }

  @Test("Options say what a time leaves open")
  func options() throws {
    func read(_ text: String, _ options: [String: String]) throws -> Int64 {
      try TimestampReader { options[$0] }.milliseconds(text, of: "time")
    }
    #expect(try read("03/04/2025", ["date-order": "dmy"]) == 1_743_638_400_000)
    #expect(try read("04/03/2025", ["date-order": "mdy"]) == 1_743_638_400_000)
    #expect(try read("25-04-03", ["date-order": "ymd"]) == 1_743_638_400_000)
    #expect(try read("261121073000", ["date-order": "ymd"]) == Self.time)
    #expect(try read("211120260730", ["date-order": "dmy"]) == Self.time)
    #expect(try read("202611210730", ["time-unit": "ms"]) == 202_611_210_730)
    #expect(try read("1000", ["time-unit": "ms"]) == 1000)
    #expect(try read("1000", ["time-unit": "s"]) == 1_000_000)
    #expect(try read("46347.3125", ["time-unit": "excel"]) == Self.time)
    #expect(
      try read("46347.3125", ["time-unit": "excel", "time-zone": "+01:00"])
        == Self.time - 3_600_000)
    #expect(try read("2026-11-21 08:30", ["time-zone": "+01:00"]) == Self.time)
    #expect(try read("2026-11-21 07:30Z", ["time-zone": "+01:00"]) == Self.time)
    for (name, text) in [
      ("date-order", "dym"), ("time-unit", "h"), ("time-zone", "Nowhere/City"),
      ("time-zone", "../passwd"), ("time-zone", "+25:00"),
    ] {
      let error = #expect(throws: FieldError.self) { try read("2026-11-21", [name: text]) }
      #expect(error?.field == name)
    }
    var bounds = TimestampReader()
    bounds.allowsEarly = true
    #expect(try bounds.milliseconds("2000", of: "to") == 2000)
  }

  @Test("Each day is written as it is read")
  func text() throws {
    for number in stride(from: Int64(0), to: 60_000, by: 17) {
      let time = number * 86_400_000 + number * 1237 % 86_400_000
      #expect(try TimestampReader().milliseconds(TimestampText.of(time), of: "time") == time)
    }
  }
}
