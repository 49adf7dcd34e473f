import RaftCommandLine
import RaftHTTP
import RaftPlatform
import RaftServing
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Tables on their way into a fleet and back", .realTime, .serialized, .timeLimit(.minutes(5)))
struct IngestTests {
  @Test("The last correction of a timestamp stays, and each device is found by its name")
  func corrections() async throws {
    try await RigFixture.withFleet(servers: 2, shards: 4, replicas: 2) { rig, directory in
      try await Self.correct(in: directory, "\(rig.all[0].api)")
    }
  }

  @Test("Similar names are reported, all are exported, and an accent is found in either encoding")
  func similarNames() async throws {
    try await RigFixture.withFleet(servers: 2, shards: 1, replicas: 2) { rig, directory in
      let names = ["K\u{FC}che", "Ku\u{308}che", "roof", "Roof.", "Bu\u{308}ro"]
      let rows = names.enumerated().map { "\($1),2025-01-01,\($0)\n" }
      #expect(Output.write("device,time,v\n" + rows.joined(), toFile: "\(directory)/in.csv"))
      let cluster = ["--cluster", "\(rig.all[0].api)"]
      let report = try await RigFixture.perform(["ingest", "\(directory)/in.csv"] + cluster)
      #expect(
        report.output.split(separator: "\n").dropFirst() == [
          "warning: 'K\u{FC}che' and 'K\u{FC}che' are two devices: their accents are encoded differently",
          "warning: 'roof' and 'Roof.' are two devices with similar names",
        ])
      let export = try await RigFixture.perform(
        ["export", "--out", "\(directory)/out.csv"] + cluster)
      #expect(export.output.hasPrefix("5 numbers of 5 devices"))
      for server in rig.all {
        for (name, end) in [
          ("K\u{FC}che", ",0.0]]}}"), ("Ku\u{308}che", ",1.0]]}}"), ("B\u{FC}ro", ",4.0]]}}"),
          ("B\u{F6}ro", "no reading of 'B\u{F6}ro'\n"),
        ] {
          let target = "/query?from=0&to=2026-01-01&device=\(name.percentEncoded)"
          #expect(try await rig.send(.get, target, to: server).text.hasSuffix(end))
        }
      }
    }
  }

  private static func correct(in directory: String, _ server: String) async throws {
    let devices = ["K\u{FC}che 1", "a,b=c", "mote-7"]
    var text = "device;time;value\n"
    for round in 0..<6 {
      for number in 0..<300 {
        text += "\(devices[number % 3]);\(1_700_000_000 + number / 3);\(round * 1000 + number),5\n"
      }
    }
    let path = "\(directory)/corrections.csv"
    #expect(Output.write(text, toFile: path))
    let report = try await RigFixture.perform(
      ["ingest", path, "--cluster", server, "--batch", "20", "--concurrency", "8"])
    #expect(report.code == .done)
    #expect(report.output.hasPrefix("1800 readings stored in "))
    for (index, device) in devices.enumerated() {
      let response = try await RigFixture.perform([
        "query", device, "--from", "2023-11-14 22:13:20", "--to", "1700000100", "--cluster", server,
      ])
      let numbers = response.output.split(separator: "\n").dropFirst().map { line in
        line.split(separator: " ").last.flatMap { Double($0) }
      }
      #expect(numbers == (0..<100).map { Double(5000 + $0 * 3 + index) + 0.5 })
    }
  }

  @Test(
    "A time zone has its daylight saving time; skipped and repeated hours are rejected",
    .enabled(if: access("/usr/share/zoneinfo/Europe/Paris", R_OK) == 0))
  func indices() async throws {
    let directory = try TemporaryDirectory(prefix: "sensor-fleet-tests-")
    defer { directory.remove() }
    let path = "\(directory.path)/clocks.csv"
    let text = """
      device,time,t
      a,2025-07-01 12:00,1
      a,2025-12-01 12:00,1
      a,2025-10-26 02:30,1
      a,2025-10-26 02:30+01:00,1
      a,2025-03-30 02:30,1
      """
    #expect(Output.write(text, toFile: path))
    // The zone belongs to a whole process, so it has one of its own.
    let child = try await RigFixture.run([
      "ingest", path, "--dry-run", "--time-zone", "Europe/Paris",
    ])
    #expect(child.ending == .exited(3))
    #expect(child.output.contains("from 2025-07-01T10:00:00Z to 2025-12-01T11:00:00Z"))
    #expect(child.output.contains("3 readings of 1 device"))
    #expect(
      child.output.contains("row 4, time: '2025-10-26 02:30' is an hour that clocks showed twice"))
    #expect(child.output.contains("row 6, time: '2025-03-30 02:30' is an hour that clocks skipped"))
  }
}
