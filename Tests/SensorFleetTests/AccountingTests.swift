import RaftCommandLine
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Every row is stored, replaced or rejected", .realTime)
struct AccountingTests {
  /// The values as `device name=value@second`, and then the numbers of the rejected rows.
  private static func brief(_ readings: [Reading], _ rejected: [String]) -> String {
    let values = readings.flatMap { reading in
      reading.values.map {
        "\(reading.device) \($0.name)=\($0.value)@\(reading.time / 1000 - 1_795_246_200)"
      }
    }
    return (values + rejected.map { String($0.prefix { $0 != "," }) }).joined(separator: "; ")
  }

  private static func read(_ text: String, _ options: String) throws -> TableTests.Outcome {
    let pairs = options.split(separator: " ").map { $0.split(separator: "=").map(String.init) }
    return try TableTests.read(
      Array(text.replacing("$", with: "1795246200").utf8),
      Dictionary(uniqueKeysWithValues: pairs.map { ($0[0], $0[1]) }))
  }

  private static let tables: [(String, String, String)] = [
    ("Timestamp,u,pH\nts,V,\n,Min,Smp\n$,1,7\n", "device=a", "a u=1.0@0; a pH=7.0@0"),
    ("Time,u\nts,V\n$,1\nTime,u\nts,V\n1795246201,2\n", "device=a", "a u=1.0@0; a u=2.0@1"),
    ("time,u\nISO 8601,1/min\n$,1\n", "device=a", "a u=1.0@0"),
    ("Date,2026-11-21\ntime,u\n$,1\n", "device=a", "a u=1.0@0"),
    ("device,time,t\ndevice,time,h\na,$,1\n", "", "a h=1.0@0"),
    ("time,u\n,-1\n$,1\n", "device=a", "a u=1.0@0; row 2"),
    ("[Logger 1]\ntime;u;v\n 202611210730; -999,0; 2\n", "device=a missing=-999,9", "a v=2.0@0"),
    (
      "#YY MM DD hh mm  u   v\n#yr mo dy hr mn m/s m/s\n2026 11 21  7 30 MM 2 \n", "device=a",
      "a v=2.0@0"
    ),
    ("device,year,month,day,hour,minute,u\na,2026,11,21,7,30,1\n", "", "a u=1.0@0"),
    (
      "device,sensor_type,time,value_type,value\na,x,$,p,1\na,x,$,q,2\n", "", "a p=1.0@0; a q=2.0@0"
    ),
    ("device,time,kind,value\na,$,p,1\n", "name-column=kind", "a p=1.0@0"),
    ("device,time,depth,t,s\na,$,5,1,2\n", "name-column=depth", "a 5.t=1.0@0; a 5.s=2.0@0"),
    ("site,id,time,t\nx,7,$,1\n", "device-column=site,id", "x/7 t=1.0@0"),
    ("ID,At,t\n7,$,1\n", "device-column=id time-column=at", "7 t=1.0@0"),
    ("ID,id,time\n7,8,$\n", "device-column=id", "8 ID=7.0@0"),
    ("date,time,t\n5,$,1\n", "device=a", "a t=1.0@0"),
  ]

  private static let json: [(String, String, String)] = [
    (
      #"{"id":7,"at":$,"n":3,"t":1,"u":-9}"#, "device-column=id time-column=at skip=n missing=-9",
      "7 t=1.0@0"
    ),
    (#"{"device":7,"date":"2026-11-21","time":"07:30","t":1}"#, "", "7 t=1.0@0"),
    (
      #"{"ts":$,"E":{"since":"2025-01-01","P":{"a":1}},"x":{"b":2}}"#, "device=a skip=x",
      "a E.P.a=1.0@0"
    ),
    (
      #"{"m":{"id":"a"},"ts":$,"k":"p","value":1}"#, "device-column=m.id name-column=k", "a p=1.0@0"
    ),
    (
      #"{"ts":$,"fw":"1.2.3","ip":"192.168.100.200","n":9007199254740993,"t":1}"#, "device=a",
      "a n=9007199254740992.0@0; a t=1.0@0"
    ),
    (#"{"time":$,"date":5} {"date":null,"time":$,"t":1}"#, "device=a", "a date=5.0@0; a t=1.0@0"),
    (#"{"ts":$,"t":1}"#, "device-column=id", "row 1"),
    (#"{"ts":$,"t":NaN,"u":Infinity,"v":-Infinity,"\"NaN":-1}"#, "device=a", #"a "NaN=-1.0@0"#),
    (#"{"device":NaN,"ts":$,"t":1}"#, "", "row 1"),
    (#"{"ts":NaN,"values":{"t":1}}"#, "device=a", "row 1"),
    (
      #"{"ts":$,"t":\#n{"ts":$,"u":2}\#n{"ts\#n{\#n{"ts":$,"v":3}"#, "device=a",
      "a u=2.0@0; a v=3.0@0; row 1; row 3; row 4"
    ),
    (
      #"00,"t":1}\#n{"ts":$,"u":2}\#na, b\#n{"ts":$,"v":x}"#, "device=a",
      "a u=2.0@0; row 1; row 3; row 4"
    ),
    (
      #"[\#n {\#n "ts":$,\#n "t":x\#n },\#n {\#n "ts":$,"u":2}"#, "device=a",
      "a u=2.0@0; row 1; row 3"
    ),
  ]

  @Test("Tables and JSON give their values, and name their bad rows", arguments: tables + json)
  func files(text: String, options: String, expected: String) throws {
    let outcome = try Self.read(text, options)
    #expect(Self.brief(outcome.readings, outcome.rejected) == expected, "\(outcome)")
    #expect(outcome.replaced == "")
  }

  @Test(
    "Rows that overwrite each other are reported with what tells them apart",
    arguments: [
      (
        "time,side,t\n$,l,1\n1795246201,l,1\n$,r,2\n", "",
        "row 4 replaces row 2; they differ in side\n", true
      ),
      (
        "time,side,t\n$,l,1\n$,r,2\n", " skip=side", "row 3 replaces row 2; they differ in t\n",
        false
      ),
      ("time,t\n$.0001,1\n$.0002,2\n", "", "row 3 replaces row 2; they differ in time\n", true),
      ("time,t\n$,1\n$,1\n", "", "row 3 replaces row 2\n", false),
      (
        #"{"ts":$,"c":"A","t":1} {"t":2,"c":"B","ts":$}"#, "",
        "row 2 replaces row 1; they differ in c\n", true
      ),
    ])
  func replaced(text: String, options: String, line: String, mergesSeries: Bool) throws {
    let outcome = try Self.read(text, "device=a" + options)
    #expect(
      outcome.replaced.hasPrefix("1 row replaced") && outcome.replaced.contains(line), "\(outcome)")
    #expect(outcome.mergesSeries == mergesSeries)
  }

  @Test("A series that is too long to be read at once is read element by element")
  func longSeries() throws {
    let element = #"{"ts":$,"value":1}"# + String(repeating: " ", count: JSONPieces.bytesMax)
    let outcome = try Self.read(
      #"{"t" : [\#(element), 5], "n":2,"h":[{"ts":$,"value":2}]}"#, "device=a")
    #expect(Self.brief(outcome.readings, outcome.rejected) == "a t=1.0@0; a h=2.0@0; row 2")
    #expect(outcome.leftOut == ["1 row beside the lists of readings"])
  }

  @Test(
    "Lines follow the line protocol",
    arguments: [
      ("a s=\"x\nb t=9 $\n\",t=1 $\nc\n", "a t=1.0@0; row 4"),
      ("a s=\"\\\"\\\\\",t=1 $\n # \"\n  b t=2 $", "a t=1.0@0; b t=2.0@0"),
      ("a t=1 $\nb t=1,s=\"open $\nc t=9 $\n", "a t=1.0@0; row 2"),
      ("a,x s=\"\nb t=9 $\n\"\n", "row 1"),
      (#"g,k=a\,l\=b t=1 $\#ng,l=b,k=a t=2 $"#, #"g,k=a\,l\=b t=1.0@0; g,k=a,l=b t=2.0@0"#),
      (#"g\,k=a t=1 $\#ng,k=a\\,l=b\=c t=2 $"#, #"g\,k\=a t=1.0@0; g,k=a\\,l=b=c t=2.0@0"#),
      (#"g\,h,k=a\,b t=1 $\#ng,h\,k=a\,b t=2 $"#, #"g,h,k=a,b t=1.0@0; g,h\,k=a,b t=2.0@0"#),
      ("a t=9007199254740993i $\na t=5u $", "a t=5.0@0; row 1"),
    ])
  func lines(text: String, expected: String) {
    let rows = LineProtocol.parse(
      text.replacing("$", with: "1795246200"), now: 1_800_000_000_000, isInflux: true)
    #expect(Self.brief(rows.readings.map(\.reading), rows.rejected.map(\.description)) == expected)
  }

  @Test(
    "The fleet's own route rounds large integers, and an open quote costs only its line",
    arguments: [
      ("a t=9007199254740993i $", "a t=9007199254740992.0@0"),
      ("a s=\"x $\nb t=2 $\nc\n", "b t=2.0@0; row 1; row 3"),
      ("a s=\"x $\nb t=2 $\nc t=3,s=\"y\" $", "b t=2.0@0; c t=3.0@0; row 1"),
      ("a s=\"x\nb t=9 $\n\",t=1 $", "a t=1.0@0"),
    ])
  func ownLines(text: String, expected: String) {
    let rows = LineProtocol.parse(text.replacing("$", with: "1795246200"), now: 1_800_000_000_000)
    #expect(Self.brief(rows.readings.map(\.reading), rows.rejected.map(\.description)) == expected)
  }

  @Test("A request's NaN costs only its own value, and is reported")
  func notANumber() throws {
    let text: String = #"{"device":"a","time":1795246200,"t":NaN,"h":40}"#
    let rows: ParsedRows = try JSONReadings.parse(Array(text.utf8), now: 1_800_000_000_000)
    #expect(Self.brief(rows.readings.map(\.reading), []) == "a h=40.0@0")
    #expect(rows.leftOut.map(\.field) == ["t"])
  }

  @Test("Numbers that are not stored are reported as numbers")
  func unusedNumbers() throws {
    #expect(
      try Self.read("time,,u\n$,5,1\n", "device=a").leftOut
        == ["1 row with a number in a column without a name, which is not stored"])
    let error = ParsedRows.TextField(field: "n", text: "3").error
    #expect(error == FieldError("n", "3 is not taken as a value"))
  }

  @Test("Reports have no escape codes of the input, and merged series change the status")
  func report() async throws {
    let directory = try TemporaryDirectory(prefix: "sensor-fleet-tests-")
    defer { directory.remove() }
    let path = "\(directory.path)/in.csv"
    let text = "device,time,t,n\u{1B}[1m\na\u{9B},2025-01-01,1,\u{1B}[H\na\u{9B},2025-01-01,2,b\n"
    #expect(Output.write(text, toFile: path))
    let child = try await RigFixture.run(["ingest", path, "--dry-run"])
    #expect(child.ending == .exited(3))
    #expect(child.output.contains("row 3 replaces row 2"))
    #expect(!child.output.unicodeScalars.contains { $0 == "\u{1B}" || $0 == "\u{9B}" })
  }
}
