import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftServing
import RaftStoreTesting
import SensorFleetModel
import TestPace
import Testing

@testable import sensor_fleet

@Suite("The list of devices")
struct DeviceListTests {
  private static let names = ["b", "a", "a\u{F6}", "az", "K\u{FC}che 1", "a b"]

  private static func list(_ query: String) throws(FieldError) -> DeviceList {
    try DeviceList(HTTPRequest(.get, "/devices?" + query))
  }

  @Test(
    "It is in the order of the names' bytes, and goes on behind any name",
    arguments: [
      ("", ["K\u{FC}che 1", "a", "a b", "az", "a\u{F6}", "b"]),
      ("prefix=a", ["a", "a b", "az", "a\u{F6}"]),
      ("prefix=a%20", ["a b"]),
      ("prefix=A", []),
      ("after=a%20b&limit=2", ["az", "a\u{F6}", "b"]),
      ("after=a%20a&limit=1", ["a b", "az"]),
      ("prefix=a&after=b", []), ("device=a", ["a"]), ("device=A", []),
    ])
  func order(query: String, expected: [String]) throws {
    #expect(try Array(Self.list(query).part(of: Self.names)) == expected)
  }

  @Test("What it is asked for arrives at other servers as it was meant")
  func target() throws {
    var list = DeviceList()
    (list.prefix, list.after, list.limit) = ("a&b ", "K\u{FC}che+%", 7)
    #expect(try DeviceList(HTTPRequest(.get, list.target)) == list)
    list.device = "K\u{FC}che 1"
    #expect(try DeviceList(HTTPRequest(.get, list.target)) == list)
  }

  @Test(
    "Wrong parameters are rejected",
    arguments: [
      ("limit=0", "limit"), ("limit=10001", "limit"), ("limit=x", "limit"),
      ("prefix=" + String(repeating: "x", count: 256), "prefix"),
    ])
  func rejections(query: String, field: String) {
    let error = #expect(throws: FieldError.self) { try Self.list(query) }
    #expect(error?.field == field)
  }

  @Test("A device has the names of all its values, and its earliest and latest time")
  func summaries() throws {
    let readings = [(5000, "t"), (1000, "h"), (3000, "t")].map { time, name in
      Reading("a", at: time, [name: 1])
    }
    // In one record, and each in its own.
    let content = ShardContent(batches: [readings] + readings.map { [$0] })
    let found = try content.devices(for: DeviceList())
    #expect(found == [DeviceSummary(device: "a", values: ["h", "t"], first: 1000, last: 5000)])
    let page = DevicePage(DeviceList(), found)
    let text = #"{"devices":[{"device":"a","values":["h","t"],"first":1000,"last":5000}]}"#
    #expect(String(decoding: page.json, as: UTF8.self) == text)
    #expect(try DevicePage(page.json).devices == found)
  }

  @Test("Parts of shards make one list, which names where it goes on only if there is more")
  func pages() throws {
    let found = ["c", "a", "b"].map {
      DeviceSummary(device: $0, values: ["t"], first: 1, last: 2)
    }
    var list = DeviceList()
    list.limit = 2
    #expect(DevicePage(list, found).devices.map(\.device) == ["a", "b"])
    #expect(DevicePage(list, found).next == "b")
    #expect(DevicePage(list, Array(found[1...])).next == nil)
    #expect(DevicePage(list, Array(found[1...]), hasMore: true).next == "b")
  }
}

@Suite(
  "The list of devices of a whole fleet", .realTime, .serialized, .timeLimit(.minutes(5)))
struct FleetDevicesTests {
  private static func devices(
    _ query: String, at server: FleetProcess, _ rig: LocalFleet
  ) async throws -> DevicePage {
    let response = try await rig.send(.get, "/devices?\(query)", to: server)
    #expect(response.status == .ok, "\(response.text)")
    return try DevicePage(response.body)
  }

  @Test("Any server lists the devices of all, in parts that follow each other")
  func everywhere() async throws {
    try await RigFixture.withFleet(servers: 3, shards: 7, replicas: 2) { rig, _ in
      let nothing = try await RigFixture.perform(["devices", "--cluster", "\(rig.all[0].api)"])
      #expect(nothing.code == .noMatch)
      let names = (10..<40).map { "mote-\($0)" }
      let readings = names.map { Reading($0, at: 1_700_000_000_000, ["t": 1]) }
      #expect(try await rig.client.store(readings).missing.isEmpty)
      for server in rig.all {
        let all = try await Self.devices("", at: server, rig)
        #expect(all.devices.map(\.device) == names)
        #expect(all.next == nil)
      }
      var found: [String] = []
      var after: String? = ""
      while let start = after {
        let part = try await Self.devices("limit=7&after=\(start)", at: rig.all[1], rig)
        #expect(part.devices.count <= 7)
        found += part.devices.map(\.device)
        after = part.next
      }
      #expect(found == names)
      let one = try await Self.devices("device=mote-33", at: rig.all[0], rig)
      #expect(one.devices.map(\.device) == ["mote-33"])
      let report = try await RigFixture.perform([
        "devices", "mote-2", "--cluster", "\(rig.all[2].api)",
      ])
      let lines = report.output.split(separator: "\n")
      #expect(lines.count == 11)
      #expect(lines.last == "mote-29  2023-11-14T22:13:20Z  2023-11-14T22:13:20Z  t")
    }
  }

  /// Makes a fleet in which each shard has one server.
  ///
  /// - Returns: A server with shards that is not the first one.
  private static func form(servers count: Int, _ rig: LocalFleet) async throws -> FleetProcess {
    try await rig.form(servers: count, shards: 6, replicas: 1, inMotion: 4)
    let first = rig.all[0].id
    try await rig.settle("another server to have shards") { fleet in
      fleet.shards.contains { $0.primary != first }
    }
    let owner = await rig.configuration()?.shards.compactMap(\.primary).first { $0 != first }
    return try #require(owner.flatMap { rig.server($0) })
  }

  @Test("Shards without an owner are named")
  func withoutOwner() async throws {
    try await RigFixture.withRig { rig, _ in
      let lost = try await Self.form(servers: 3, rig)
      await lost.kill()
      try await rig.wait(for: "the fleet to know it") {
        await rig.configuration()?.shards.contains { $0.primary == lost.id } == false
      }
      let fleet = try #require(await rig.configuration())
      let shards = fleet.shards.filter { $0.primary == nil }.map(\.shard)
      #expect(!shards.isEmpty)
      let response = try await rig.send(.get, "/devices")
      #expect(response.status == .serviceUnavailable)
      #expect(
        response.text.hasPrefix("\(FleetCondition.shards(shards)): no owner responds now"),
        "\(response.text)")
    }
  }

  @Test("A server of an older version is named, which must be upgraded first")
  func olderVersion() async throws {
    try await RigFixture.withRig { rig, _ in
      // With one vote of two, the fleet cannot give the shards of the other server away.
      let other = try await Self.form(servers: 2, rig)
      await other.kill()
      try await EventLoop.with { loop in
        // At its address, a server that knows no path stands in for the older version.
        let old = try await HTTPServer.bind(to: other.api, on: loop) { _ in
          .text("not found\n", .notFound)
        }
        let response = try await rig.send(.get, "/devices")
        #expect(response.status == .serviceUnavailable)
        #expect(
          response.text
            == "server \(other.id) is of a version that does not list devices: upgrade it first\n")
        await old.shutdown(within: .seconds(1))
      }
    }
  }
}
