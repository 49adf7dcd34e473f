import RaftJSON
import Testing

@testable import sensor_fleet

@Suite("Readings, as people and programs write them")
struct ReadingsTests {
  private static let now: Int64 = 1_800_000_000_000

  @Test("A line has a device, values, and a time; without one it is now")
  func lines() {
    let text = "mote-1 t=21.5,h=40 1700000000000\n# a remark\n\nb:2/x v=-1e3\r\n"
    let rows = LineProtocol.parse(text, now: Self.now)
    #expect(rows.rejected == [])
    #expect(rows.readings.map(\.row) == [1, 4])
    #expect(
      rows.readings.map(\.reading) == [
        Reading("mote-1", at: 1_700_000_000_000, ["t": 21.5, "h": 40]),
        Reading("b:2/x", at: Self.now, ["v": -1000]),
      ])
  }

  @Test("Lines of InfluxDB have tags, whole numbers, texts, and nanoseconds")
  func influxLines() {
    let text = #"""
      weather,room=kit\ chen,floor=1 t=21.5,count=5i,state="a, b=c",on=true 1700000000000000000
      weather,floor=1,room=kit\ chen t=22 1700000060
      weather state="only text" 1700000060
      """#
    let rows = LineProtocol.parse(text, now: Self.now)
    let device = "weather,floor=1,room=kit chen"
    #expect(
      rows.readings.map(\.reading) == [
        Reading(device, at: 1_700_000_000_000, ["t": 21.5, "count": 5, "on": 1]),
        Reading(device, at: 1_700_000_060_000, ["t": 22]),
      ])
    #expect(rows.leftOut.map(\.field) == ["state"])
    #expect(rows.rejected.map(\.description) == [#"row 3, state: "only text" is not a number"#])
  }

  @Test("Any name comes back from the lines that the client writes")
  func escapedLines() {
    let names = [
      "Boiler 1", "a,b=c", #"C:\x"#, "K\u{FC}che", "\"q\"", "x\\", "#1", #"a="b"#, "q\" r=",
      "a \u{33B}b",
    ]
    let readings = names.map { Reading($0, at: 1_700_000_000_000, [$0: 1]) }
    let rows = LineProtocol.parse(FleetClient.lines(readings), now: Self.now)
    #expect(rows.rejected == [])
    #expect(rows.readings.map(\.reading) == readings)
  }

  @Test(
    "A line that cannot be stored is reported with its row and field; the others are taken",
    arguments: [
      ("a", "values", "they are missing; a line is DEVICE NAME=NUMBER,… [TIME]"),
      ("a t=1 2 3", "line", "it has more than three parts: '3'"),
      ("a t 5", "values", "'t' is not of the form NAME=NUMBER"),
      ("a t=x 1700000000", "t", "'x' is not a number"),
      ("a t=nan 1700000000", "t", "nan is not a finite number"),
      (
        "a t=1 5", "time",
        "'5' has no certain unit: the option time-unit says it (s, ms, us, ns, or excel)"
      ),
      (
        "a t=1 1800086400001", "time",
        "1800086400001 lies more than a day in the future; milliseconds since 1970 are expected"
      ),
      ("a,b t=1 1700000000", "device", "'b' is not a tag of the form NAME=TEXT"),
      ("a =1 1700000000", "values", "a name is empty"),
    ])
  func rejectedLines(line: String, field: String, problem: String) {
    let rows = LineProtocol.parse(
      "ok t=1 1700000000\n\(line)\nok t=2 1700000001", now: Self.now)
    #expect(rows.rejected == [RowError(row: 2, FieldError(field, problem))])
    #expect(rows.readings.map(\.row) == [1, 3])
  }

  private static func json(
    _ text: String, _ options: [String: String] = [:]
  ) throws -> ParsedRows {
    try JSONReadings.parse(Array(text.utf8), now: Self.now, ReadingOptions { options[$0] })
  }

  @Test("JSON is an array of readings, also within an object; wrong elements are named")
  func json() throws {
    let text = """
      {"readings":[{"device":"a","time":1700000000000,"values":{"t":1.5}},{"device":7.5,"values":{}},
      {"device":"b","values":{"t":"x"}},{"device":"c","time":1700000000000,"values":{}}]}
      """
    let rows = try Self.json(text)
    #expect(rows.readings.map(\.reading) == [Reading("a", at: 1_700_000_000_000, ["t": 1.5])])
    #expect(rows.rejected.map(\.row) == [2, 3, 4])
    #expect(rows.rejected.map(\.field) == ["device", "t", "values"])
    #expect(throws: JSONError.self) { try JSONReadings.parse(Array("{".utf8), now: Self.now) }
    // Two bytes are enough for a value, which takes much more memory.
    let many = #expect(throws: JSONError.self) {
      try JSONReadings.parse(Array("[[],[],[],[]]".utf8), now: Self.now, entriesMax: 4)
    }
    #expect(many?.reason == .outOfRange)
  }

  @Test(
    "One reading in the forms that devices send",
    arguments: [
      #"{"device":"a","time":1700000000000,"values":{"t":1.5}}"#,
      #"[{"device":"a","ts":1700000000,"t":1.5}]"#,
      #"{"device_id":"a","timestamp":"2023-11-14T22:13:20Z","t":"1.5","state":"on","x":null}"#,
      #"{"sensor":"a","time":"2023-11-14 22:13:20","name":"t","value":1.5}"#,
      #"{"t":[{"ts":1700000000000,"value":"1.5"}]}"#,
      "{\"device\":\"a\",\"time\":1700000000000,\"values\":{\"t\":1.5}}\n\n",
    ])
  func jsonForms(text: String) throws {
    let rows = try Self.json(text, text.hasPrefix(#"{"t""#) ? ["device": "a"] : [:])
    #expect(rows.rejected == [])
    #expect(rows.readings.map(\.reading) == [Reading("a", at: 1_700_000_000_000, ["t": 1.5])])
  }

  @Test("Truth values of JSON are 1 and 0, and their words as texts are left out")
  func jsonTruths() throws {
    let rows = try Self.json(#"{"device":"a","ts":1700000000,"on":true,"off":false,"is":"true"}"#)
    #expect(
      rows.readings.map(\.reading.values) == [
        [.init(name: "on", value: 1), .init(name: "off", value: 0)]
      ])
    #expect(rows.leftOut.map(\.field) == ["is"])
  }

  @Test("JSON lines are rows, and a broken one costs the others nothing")
  func jsonLines() throws {
    let text = """
      {"device":"a","time":1700000000,"t":1}
      {"device":"a","time":1700000001,"t":
      {"device":"a","time":1700000002,"t":3}
      """
    let rows = try Self.json(text)
    #expect(rows.readings.map(\.row) == [1, 3])
    #expect(rows.rejected.map(\.row) == [2])
  }

  @Test("Only a reading with nothing unknown may be of the present")
  func present() throws {
    let rows = try Self.json(
      """
      [{"device":"a","values":{"t":1}},{"device":"a","when":1700000000,"values":{"t":1}},
      {"device":"a","t":1},{"device":"a","time":null,"values":{"t":1}}]
      """)
    #expect(rows.readings.map(\.row) == [1, 4])
    #expect(rows.readings.allSatisfy { $0.reading.time == Self.now })
    #expect(rows.rejected.map(\.field) == ["time", "time"])
  }

  @Test("Readings survive encoding and decoding; bytes that end too early are rejected")
  func codec() throws {
    let readings = [Reading("a", at: -5, ["t": 1, "é": .pi]), Reading("b", at: .max, ["x": -0.0])]
    let bytes = ReadingsCodec.encode(readings)
    #expect(try ReadingsCodec.decode(bytes) == readings)
    #expect(ReadingsCodec.count(bytes) == 2)
    for count in 0..<bytes.count {
      #expect(throws: DecodingError.self) { try ReadingsCodec.decode(Array(bytes[..<count])) }
    }
    #expect(throws: DecodingError.self) { try ReadingsCodec.decode(bytes + [0]) }
  }
}
