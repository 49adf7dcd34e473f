import RaftCommandLine
import RaftPlatform
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Tables, as programs export them")
struct TableTests {
  /// What a reader makes of a table.
  struct Outcome: Equatable {
    var readings: [Reading] = []
    var rejected: [String] = []
    var leftOut: [String] = []
    var replaced = ""
    var mergesSeries = false
  }

  static func read(
    _ bytes: [UInt8], _ options: [String: String] = [:]
  ) throws -> Outcome {
    let table = try openReadings(
      ByteSource(bytes, named: "table"), ReadingOptions { options[$0] })
    var outcome = Outcome()
    while let (readings, rejected) = try table.next(3) {
      outcome.readings += readings
      outcome.rejected += rejected.map(\.description)
    }
    outcome.leftOut = table.leftOut.lines
    (outcome.replaced, outcome.mergesSeries) = (
      table.replacements.text, table.replacements.mergesSeries
    )
    return outcome
  }

  private static func read(_ text: String, _ options: [String: String] = [:]) throws -> Outcome {
    try Self.read(Array(text.utf8), options)
  }

  /// The message with which a whole table is rejected.
  private static func rejection(_ text: String, _ options: [String: String] = [:]) -> String {
    do {
      return "understood: \(try Self.read(text, options))"
    } catch {
      return "\(error)"
    }
  }

  /// 2026-11-21T07:30:00Z.
  private static let time: Int64 = 1_795_246_200_000
  private static let clean = [
    Reading("oven", at: time, ["heat": 180.5, "door": 1]),
    Reading("oven", at: time + 60_000, ["heat": 181]),
  ]

  @Test(
    "The same readings in many forms",
    arguments: [
      "device,time,heat,door\noven,2026-11-21 07:30,180.5,1\noven,2026-11-21 07:31,181,\n",
      "device,time,heat,door\r\noven,2026-11-21 07:30,180.5,1\r\noven,2026-11-21 07:31,181,",
      "device,time,heat,door\roven,2026-11-21 07:30,180.5,1\roven,2026-11-21 07:31,181,\r",
      "\n\ndevice,time,heat,door,\n\noven,2026-11-21 07:30,180.5,1,\n,,,,\noven,2026-11-21 07:31,181,,\n\n",
      "device;time;heat;door\noven;21.11.2026 07:30;180,5;1\noven;21.11.2026 07:31;181;\n",
      "device\ttime\theat\tdoor\noven\t1795246200\t180.5\t1\noven\t1795246260\t181\t\n",
      "device|time|heat|door\noven|1795246200000|180.5|1\noven|1795246260000|181|--\n",
      "Line 3;;;\nExport of;21.11.2026;;\nDevice;Datum;Uhrzeit;heat [°C];door\n;;;°C;\n"
        + "oven;21.11.2026;07:30:00;180,5;1\noven;21.11.2026;07:31:00;181;\n",
      "door,heat,sensor_id,Time (UTC+01:00)\n1,180.5 °C,oven,2026-11-21 08:30\n,181 °C,oven,2026-11-21 08:31\n",
      "\"device\",\"time\",\"heat\",\"door\"\n\"oven\",\"2026-11-21 07:30\",\"180.5\",\"1\"\n"
        + "\"oven\",\"2026-11-21 07:31\",\"181\",\"\"\n",
      "# device,timestamp_ms,heat,door\noven,1795246200000,180.5,1\n# a remark\noven,1795246260000,181,\n",
      "sep=;\ndevice;time;heat;door\noven;2026-11-21 07:30;180.5;1\noven;2026-11-21 07:31;181;\n",
    ])
  func forms(text: String) throws {
    let outcome = try Self.read(text)
    #expect(outcome.readings.map(\.sorted) == Self.clean.map(\.sorted))
    #expect(outcome.rejected == [])
  }

  @Test("Long tables name each value in a row; their other columns are reported")
  func longTables() throws {
    let text = """
      #group,false,false,false,false,true,true,true
      #datatype,string,long,dateTime:RFC3339,double,string,string,string
      ,result,table,_time,_value,_field,_measurement,sensor_id
      ,,0,2026-11-21T07:30:00Z,180.5,heat,kitchen,oven
      ,,1,2026-11-21T07:30:00Z,1,door,kitchen,oven

      #group,false,false,false,false,true,true,true
      #datatype,string,long,dateTime:RFC3339,double,string,string,string
      ,result,table,_value,_time,_field,_measurement,sensor_id
      ,,2,181,2026-11-21T07:31:00Z,heat,kitchen,oven
      """
    let outcome = try Self.read(text)
    #expect(
      outcome
        == Outcome(
          readings: [
            Reading("oven", at: Self.time, ["heat": 180.5]),
            Reading("oven", at: Self.time, ["door": 1]),
            Reading("oven", at: Self.time + 60_000, ["heat": 181]),
          ],
          leftOut: [
            "3 columns: result, table, _measurement", "2 rows above the head",
            "2 rows of annotations", "1 row with a further head",
          ]))
  }

  @Test(
    "Tables that were put together keep their own columns, and an unclear head ends the reading")
  func severalHeads() throws {
    let text = """
      device,time,t,seen
      a,2026-11-21 07:30,1,2026-11-21 07:30
      time,device,h,t
      2026-11-21 07:31,a,3,2
      device,time,t,t
      a,2026-11-21 07:32,1,2
      """
    let outcome = try Self.read(text)
    #expect(
      outcome.readings == [
        Reading("a", at: Self.time, ["t": 1]),
        Reading("a", at: Self.time + 60_000, ["h": 3, "t": 2]),
      ])
    #expect(
      outcome.rejected == [
        "row 5, t: the head names this column twice; rename the columns in this row to read "
          + "both, or skip leaves them out",
        "row 6, time: a head with a column for the time is expected before this row",
      ])
  }

  @Test("Series that differ in a tag alone are not made one, unless an option says so")
  func tags() throws {
    let text = """
      ,result,table,_time,_value,_field,_measurement,cpu,host
      ,,0,2026-11-21T07:30:00Z,1,load,cpu,cpu0,a
      ,,1,2026-11-21T07:30:00Z,2,load,cpu,cpu1,a
      ,,2,2026-11-21T07:30:00Z,3,load,cpu,cpu1,b
      """
    let outcome = try Self.read(text)
    #expect(outcome.readings.map(\.device) == ["a", "b"])
    #expect(outcome.rejected.count == 1)
    #expect(
      outcome.rejected[0].hasPrefix("row 3, cpu: load of a has 'cpu0' and 'cpu1', which may be two")
    )
    #expect(try Self.read(text, ["skip": "cpu"]).readings.count == 3)
    #expect(try Self.read(text, ["device-column": "cpu", "skip": "host"]).rejected == [])
  }

  @Test("What is no number costs a row nothing else, and is counted; what is corrupt is rejected")
  func leftOut() throws {
    let text = """
      device,time,state,note,power
      a,2026-11-21 07:30,on,"two
      lines",5 W
      a,2026-11-21 07:31,unavailable,,6 W
      a,2026-11-21 07:32,1,,7 kW
      a,2026-11-21 07:33,,,
      device,time,state,note,power
      a,03/04/2026,1,,
      a,2026-11-21 07:34,2l,,
      a,2026-11-21 07:35,2
      ,2026-11-21 07:35,2,,
      """
    let outcome = try Self.read(text)
    #expect(
      outcome.readings == [
        Reading("a", at: Self.time, ["power": 5]),
        Reading("a", at: Self.time + 60_000, ["power": 6]),
      ])
    #expect(
      outcome.leftOut == [
        "1 cell of note without a number, such as 'two lines' in row 2",
        "2 cells of state without a number, such as 'on' in row 2",
        "1 row with a further head", "1 row without a value",
      ])
    #expect(
      outcome.rejected == [
        "row 4, power: '7 kW' has another unit than the cells before, 'W'",
        "row 7, time: '03/04/2026' can mean several days: the option date-order says which (dmy, mdy, "
          + "or ymd)",
        "row 8, state: '2l' has another unit than the cells before, which have none",
        "row 9, row: it has 3 cells, and the head has 5",
        "row 10, device: a name is empty",
      ])
  }

  @Test("A text with digits is a remark in a column of words, and an error in one of numbers")
  func words() throws {
    let text = """
      device,time,state,note
      a,2026-11-21 07:30,1,2 pumps replaced
      a,2026-11-21 07:31,about 7,see 3
      a,2026-11-21 07:32,#DIV/0!,on
      a,2026-11-21 07:33,9007199254740993,
      """
    let outcome = try Self.read(text)
    #expect(outcome.readings == [Reading("a", at: Self.time, ["state": 1])])
    #expect(
      outcome.rejected == [
        "row 3, state: 'about 7' is not a number; the option skip leaves a column out",
        "row 5, state: '9007199254740993' has more digits than can be stored",
      ])
  }

  @Test("A column with numbers names no others, whatever its own name")
  func numbersAsNames() throws {
    let text = "device,time,field,value\na,2026-11-21 07:30,0.5,7\n"
    #expect(
      try Self.read(text).readings == [
        Reading("a", at: Self.time, ["field": 0.5, "value": 7])
      ])
  }

  @Test("Days of spreadsheets may have their times in another column")
  func days() throws {
    let text = "device,date,time,t\na,46347,07:30:00,1\na,46347,0.3125,2\n"
    let options = ["time-unit": "excel", "time-zone": "-01:00"]
    #expect(
      try Self.read(text, options).readings == [
        Reading("a", at: Self.time + 3_600_000, ["t": 1]),
        Reading("a", at: Self.time + 3_600_000, ["t": 2]),
      ])
    #expect(try Self.read(text).rejected.allSatisfy { $0.contains("time-unit says it") })
  }

  @Test("A file of JSON is read value by value")
  func json() throws {
    let series = #"{"t":[{"ts":1795246200000,"value":"1"},{"ts":1795246260000,"value":"2"}]}"#
    let expected = [
      Reading("a", at: Self.time, ["t": 1]),
      Reading("a", at: Self.time + 60_000, ["t": 2]),
    ]
    #expect(try Self.read(series, ["device": "a"]).readings == expected)
    let lines = [
      #"{"device":"a","ts":1795246200,"t":1,"s":"]\"}"}"#, #"{"device":"a","ts":1795246260,"t":2}"#,
    ]
    #expect(try Self.read(lines.joined(separator: "\n")).readings == expected)
    #expect(try Self.read(" [\(lines.joined(separator: " ,\n"))]\n").readings == expected)
    let broken = try Self.read(lines[0] + "\n" + lines[1].dropLast(3))
    #expect(broken.readings == [expected[0]])
    #expect(broken.rejected.count == 1)
    // More than a piece of the file.
    let many = (0..<5000).map { #"{"device":"a","ts":\#(1_700_000_000 + $0),"t":\#($0)}"# }
    #expect(
      try Self.read("[\(many.joined(separator: ","))]").readings.map { $0.values[0].value }
        == (0..<5000).map(Double.init))
  }

  @Test(
    "An unclear table is rejected with the row and the option that makes it clear",
    arguments: [
      ("", "is empty"),
      ("a,b\n1,2\n", "no head with a column for the time"),
      ("device,time,t,t\na,2026-11-21,1,2\n", "row 1, t: the head names this column twice; rename"),
      (
        "device,device,time,t\na,b,2026-11-21,2\n",
        "row 1, device: the head names this column twice"
      ),
      ("time,t\n2026-11-21,1\n", "row 1, device: no column has it; the option device gives it"),
      (
        "sensor,station,time,t\na,b,2026-11-21,1\n",
        "several columns may have it: sensor, station; device-column"
      ),
      (
        "device,created_at,recorded_at,t\na,2026-11-21,2026-11-21,1\n",
        "several columns may have it: created_at"
      ),
      ("Timestamp,sensor,host,u\nts,device,,V\n2026-11-21,a,b,1\n", "may have it: sensor, host"),
      ("device,time (CET),t\na,2026-11-21,1\n", "time-zone names it"),
      ("device,time,t\na,2026-11-21,\"1\n", "row 2: a quote is not closed"),
      ("device,time\na,2026-11-21\n", "no column is left for them"),
    ])
  func unclear(text: String, cause: String) {
    let rejection = Self.rejection(text)
    #expect(rejection.contains(cause), "\(rejection)")
  }

  @Test(
    "A table without a head is told to get one, also if an option names a cell of a reading",
    arguments: [[:], ["time-column": "2026.11.21 07:30"], ["time-column": "4"]])
  func missingHead(options: [String: String]) {
    let text: String = "0;2026.11.21 07:30;4;1,5\n1;2026.11.21 07:45;4;2,5\n"
    let rejection: String = Self.rejection(text, options.merging(["device": "a"]) { $1 })
    #expect(rejection.contains("add a first row with the names of the columns"), "\(rejection)")
  }

  @Test("Options give what a table does not have")
  func options() throws {
    let text = "when,at,n,t,t\n2026-11-21,08:30,7,1,2\n"
    let options = [
      "device": "Boiler 1", "time-column": "when,at", "skip": "t", "time-zone": "+01:00",
    ]
    #expect(
      try Self.read(text, options).readings == [Reading("Boiler 1", at: Self.time, ["n": 7])])
    #expect(
      try Self.read(
        "x,\"a, b\",n\nq,2026-11-21 07:30,7\n", ["device-column": "x", "time-column": "a, b"]
      )
      .readings == [Reading("q", at: Self.time, ["n": 7])])
    let given = Self.rejection("device,time,t\na,2026-11-21,1\n", ["device": "b"])
    #expect(given.contains("the table has a column for the device"))
  }

  @Test("Text of other encodings is read by its marks or by name, and never by guess")
  func encodings() throws {
    let text = "device,time,t\nK\u{FC}che \u{1F525},2026-11-21 07:30,1\n"
    let expected = [Reading("K\u{FC}che \u{1F525}", at: Self.time, ["t": 1])]
    let units = Array(text.utf16)
    let little = units.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
    let big = units.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
    #expect(try Self.read([0xEF, 0xBB, 0xBF] + Array(text.utf8)).readings == expected)
    #expect(try Self.read([0xFF, 0xFE] + little).readings == expected)
    #expect(try Self.read([0xFE, 0xFF] + big).readings == expected)
    #expect(try Self.read(little).readings == expected)
    #expect(try Self.read(big).readings == expected)
    // Two names that differ only in bytes that are no UTF-8.
    let latin =
      Array("device,time,t\nK".utf8) + [0xFC] + Array(",2026-11-21,1\nK".utf8) + [0xF6]
      + Array(",2026-11-21,2\n".utf8)
    #expect(
      try Self.read(latin, ["encoding": "latin1"]).readings.map(\.device) == ["K\u{FC}", "K\u{F6}"])
    for (options, cause) in [
      ([:], "table, row 2, column 1: this is not UTF-8; --encoding names"),
      (["encoding": "gb18030"], "table, byte 16: this is not gb18030"),
      (["encoding": "martian"], "knows no encoding 'martian'"),
    ] as [([String: String], String)] {
      let failure = #expect(throws: Failure.self) { try Self.read(latin, options) }
      #expect(failure?.message.contains(cause) == true, "\(failure?.message ?? "")")
    }
  }

  @Test("Nothing is read of a table whose later rows show another encoding")
  func lateEncoding() {
    let latin =
      Array("device,time,t\na,2026-11-21,1\nK".utf8) + [0xFC] + Array(",2026-11-21,1\n".utf8)
    let failure = #expect(throws: Failure.self) {
      try openReadings(ByteSource(latin, named: "table"), ReadingOptions())
    }
    #expect(failure?.message.hasPrefix("table, row 3, column 1: this is not UTF-8") == true)
  }

  @Test("A long table is read in pieces, and a row that never ends is rejected")
  func longText() throws {
    var text = "device,time,t,note\n"
    for number in 0..<20_000 {
      text += "d\(number % 7),\(1_700_000_000 + number),\(number),\"x\r\ny\"\r\n"
    }
    let outcome = try Self.read(text)
    #expect(outcome.readings.map { $0.values[0].value } == (0..<20_000).map(Double.init))
    #expect(outcome.rejected == [])
    let open = text + "a,1700000000,1,\"" + String(repeating: "x", count: TableRows.rowBytesMax)
    #expect(Self.rejection(open).contains("row 20002: it has no end; is a quote not closed?"))
  }

  @Test("What comes before a position that cannot be read is read")
  func brokenEnd() throws {
    let text = "device,time,t\na,2026-11-21 07:30,1\na,2026-11-21 07:31,\"2\n"
    let file = try openReadings(ByteSource(Array(text.utf8), named: "table"), ReadingOptions())
    #expect(try file.next(100)?.readings == [Reading("a", at: Self.time, ["t": 1])])
    for _ in 0..<2 {
      let failure = #expect(throws: Failure.self) { try file.next(100) }
      #expect(failure?.message == "table, row 3: a quote is not closed")
    }
  }

  @Test("Files are read as they are, unpacked, or rejected with what to do", .needsPrograms("gzip"))
  func files() async throws {
    let directory = try TemporaryDirectory(prefix: "sensor-fleet-tests-")
    defer { directory.remove() }
    let path = "\(directory.path)/it's a table.csv"
    #expect(Output.write("device,time,t\na,2026-11-21 07:30,1\n", toFile: path))
    func devices(_ path: String) throws -> [String] {
      let table = try openReadings(ByteSource(path), ReadingOptions())
      return try table.next(9)?.readings.map(\.device) ?? []
    }
    #expect(try devices(path) == ["a"])
    let child = try await ChildProcess.start(
      "/usr/bin/env", ["gzip", path], standardError: "\(directory.path)/errors")
    #expect(await child.end(within: .generous) == .exited(0))
    #expect(try devices("\(path).gz") == ["a"])
    #expect(Output.write("PK\u{3}\u{4}", toFile: path))
    let workbook = #expect(throws: Failure.self) { try devices(path) }
    #expect(workbook?.message.contains("save its table as CSV") == true)
    #expect(throws: Failure.self) { try devices("\(directory.path)/nothing") }
    #expect(throws: Failure.self) { try devices(directory.path) }
  }
}

extension Reading {
  /// The reading with its values in the order of their names.
  fileprivate var sorted: Reading {
    Reading(device: self.device, time: self.time, values: self.values.sorted { $0.name < $1.name })
  }
}
