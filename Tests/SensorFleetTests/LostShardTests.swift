import RaftCommandLine
import RaftHTTP
import RaftServing
import SensorFleetModel
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Shards whose last copy is gone", .realTime, .timeLimit(.minutes(5)))
struct LostShardTests {
  private static func readings(_ time: Int64) -> [Reading] {
    (0..<30).map { Reading("d\($0)", at: time, ["v": 1]) }
  }

  @Test("The rest is exported; given up, they take readings, and their old copy stays void")
  func abandon() async throws {
    try await RigFixture.withFleet(
      servers: 3, shards: 6, replicas: 1, arguments: ["--recent-size", "0"]
    ) { rig, directory in
      func run(_ words: String...) async throws -> Report {
        try await RigFixture.perform(words + ["--cluster", "\(rig.all[0].api)"])
      }
      #expect(try await rig.client.store(Self.readings(1000)).missing.isEmpty)
      await #expect(throws: Failure.self) { try await run("abandon", "3", "--yes") }
      await rig.all[2].kill()
      rig.refreshClient()
      try await rig.wait(for: "the loss") {
        await rig.client.configuration(of: rig.all[0].api)?.server(ServerID(3))?.state == .failed
      }
      let fleet = try #require(await rig.configuration())
      let kept = Self.readings(0).count { fleet.shard(of: $0.device)?.inSync != [ServerID(3)] }
      let export = try await run("export", "--out", "\(directory)/all.csv")
      #expect(export.code == .outcomeUnknown && (1..<30).contains(kept))
      #expect(
        export.output
          == "\(kept) numbers of \(kept) devices written to \(directory)/all.csv.incomplete\n")
      let unconfirmed = await #expect(throws: Failure.self) { try await run("abandon", "3") }
      #expect(unconfirmed?.message.contains("add --yes") == true)
      #expect(try await run("abandon", "3", "--yes").code == .done)
      #expect(try await rig.client.store(Self.readings(2000)).missing.isEmpty)
      // The shards move back to the server that has their old blocks.
      try await rig.all[2].restart()
      try await rig.settle("the shards to return") { now in
        fleet.shards(lostWith: ServerID(3)).allSatisfy { now.shard($0)?.primary == ServerID(3) }
      }
      let whole = try await run("export", "--out", "\(directory)/all.csv")
      #expect(whole.code == .done && whole.output.hasPrefix("\(kept + 30) numbers of 30 devices"))
    }
  }

  @Test("A server that has not caught up does not claim that there are no shards")
  func starting() async throws {
    try await RigFixture.withRig { rig, directory in
      // It belongs to no cluster yet, so it stays as a restarted one is at first.
      let server = try await rig.servers.serve(
        ServerID(1), program: try RigFixture.path(), data: "\(directory)/1", options: [], once: [])
      for target in ["/devices", "/query?device=a&from=0&to=1", "/fleet", "/configuration"] {
        let response = try await rig.send(.get, target, to: server)
        #expect(response.status == .serviceUnavailable && response.text.contains("not caught up"))
      }
    }
  }
}
