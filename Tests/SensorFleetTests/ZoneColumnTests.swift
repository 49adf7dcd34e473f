import Testing

@testable import sensor_fleet

@Suite("Columns with the time zone of each row")
struct ZoneColumnTests {
  /// 2026-07-01T12:00:00Z.
  private static let noon: Int64 = 1_782_907_200_000

  private static func read(_ text: String, _ options: [String: String]) throws -> TableTests.Outcome
  {
    try TableTests.read(
      Array(text.replacing("$", with: "2026-07-01 12:00").utf8),
      options.merging(["device": "a"]) { own, _ in own })
  }

  @Test(
    "A local time is not taken for UTC if its row states another zone",
    arguments: [
      ("tz_cd", "EDT"), ("TZ", "-4"), ("TimeZone", "Eastern"), ("Time Zone", "America/New_York"),
      ("utc_offset", "-240"), ("Offset from UTC (h)", "5.5"), ("gmtOffset", "7200"),
      ("Zeitzone", "MESZ"), ("Fuseau horaire", "UTC+2"), ("site.tzid", "Europe/Paris"),
      ("zone", "CET"), ("offset", "+02:00"), ("offset", "-0400"),
    ])
  func rejected(name: String, cell: String) throws {
    for text in ["time,v,\(name)\n$,1,\(cell)\n", #"{"time":"$","v":1,"\#(name)":"\#(cell)"}"#] {
      let outcome: TableTests.Outcome = try Self.read(text, [:])
      #expect(outcome.readings == [])
      #expect(outcome.rejected.first?.contains("\(name): '\(cell)' is a time zone") == true)
    }
  }

  @Test(
    "A zone is found behind the time under any name, and is checked against the option",
    arguments: [
      ("time,code,v\n$,PDT,1\n", [:], "code: 'PDT' is a time zone"),
      ("date,time,,v\n2026-07-01,12:00,CEST,1\n", [:], "column 3: 'CEST' is a time zone"),
      ("time,tz,v\n46204.5,EDT,1\n", ["time-unit": "excel"], "tz: 'EDT' is a time zone"),
      ("time,tz,v\n$,EST,1\n", ["time-zone": "-04:00"], "tz: 'EST' is another time zone"),
      ("time,tz,v\n$,UTC,1\n", ["time-zone": "+02:00"], "tz: 'UTC' is another time zone"),
    ] as [(String, [String: String], String)])
  func contradicted(text: String, options: [String: String], cause: String) throws {
    let outcome: TableTests.Outcome = try Self.read(text, options)
    #expect(outcome.readings == [])
    #expect(outcome.rejected.first?.contains(cause) == true, "\(outcome)")
  }

  @Test(
    "A row is stored if its time is clear, or the column has no zones",
    arguments: [
      ("time,tz,v\n$,UTC,1\n$,Z,1\n$,+00:00,1\n$,0,1\n$,,1\n$,Etc/UTC,1\n", [:], 12),
      ("time,tz,v\n$-04:00,EDT,1\n", [:], 16),
      ("time,tz,v\n1782907200,EDT,1\n", [:], 12),
      ("time (UTC),tz,v\n$,EDT,1\n", [:], 12),
      ("utc_time,tz,v\n$,EDT,1\n", ["time-column": "utc_time"], 12),
      ("time,tz,v\n$,EDT,1\n$,-4,1\n$,240,1\n$,Eastern,1\n", ["time-zone": "-04:00"], 16),
      ("time,tz,v\n$,+02:00,1\n", ["time-column": "time,tz"], 10),
      ("time,tz,v\n$,EDT,1\n", ["skip": "tz"], 12),
      ("time,zone,offset,v\n$,WEST,-1200,1\n$,3,+2,1\n", [:], 12),
      ("time,Tx,Ty,Tz\n$,1,2,3\n", [:], 12),
      ("time,name,value\n$,CST,1\n", [:], 12),
      (#"{"time":"$","tz":null,"v":1}"#, [:], 12),
    ] as [(String, [String: String], Int64)])
  func stored(text: String, options: [String: String], hour: Int64) throws {
    let outcome: TableTests.Outcome = try Self.read(text, options)
    #expect(outcome.rejected.allSatisfy { !$0.contains("time zone") }, "\(outcome)")
    #expect(Set(outcome.readings.map(\.time)) == [Self.noon + (hour - 12) * 3_600_000])
  }
}
