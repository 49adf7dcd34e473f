import RaftCommandLine
import RaftHTTP
import RaftServing
import SensorFleetModel
import TestPace
import Testing

@testable import sensor_fleet

@Suite("How long readings are kept")
struct KeepTests {
  private static func subcommand(_ line: String) throws -> KeepSubcommand {
    let invocation = try Invocation(line.split(separator: " ").map(String.init))
    guard case .keep(let subcommand) = invocation else {
      throw Failure(.failed, "'\(line)' is understood as \(invocation)")
    }
    return subcommand
  }

  @Test("The time is a number of days, or 'forever'")
  func words() throws {
    #expect(try Self.subcommand("keep 1").days == 1)
    #expect(try Self.subcommand("keep 36500 --yes").isAgreed)
    let forever = try Self.subcommand("keep forever")
    #expect(forever.days == nil && !forever.isAgreed)
    for text in ["0", "36501", "-3", "ever", "1.5"] {
      let error = #expect(throws: UsageError.self) { try Self.subcommand("keep -- \(text)") }
      #expect(
        error?.problem == "DAYS must be a number from 1 to 36500, or 'forever', not '\(text)'")
    }
  }

  @Test("Shortening the retention warns of what is removed")
  func losses() throws {
    let subcommand = try Self.subcommand("keep 30")
    #expect(subcommand.loss(from: 30) == nil)
    #expect(subcommand.loss(from: 7) == nil)
    #expect(
      subcommand.loss(from: 31)
        == "1 day of readings will be removed for good: all readings that are older than 30 days")
    #expect(
      subcommand.loss(from: nil)
        == "all readings that are older than 30 days will be removed for good")
    #expect(try Self.subcommand("keep forever").loss(from: 7) == nil)
  }

  @Test("Newer commands need their versions of the machine")
  func version() {
    #expect(FleetMachine.version(of: .keep(days: nil)) == 2)
    #expect(FleetMachine.version(of: .abandon(ServerID(1))) == 3)
    #expect(FleetMachine.version(of: .nameDatabase("plant")) == 4)
    #expect(FleetMachine.version(of: .balance) == 1)
  }

  @Test("A minority's clocks make no time")
  func clocks() {
    let (now, late): (Int64, Int64) = (1_800_000_000_000, 1_900_000_000_000)
    #expect(FleetTime.agreed([late, now + 1000, now], voters: 3) == now)
    #expect(FleetTime.agreed([0, 0, now, now, now], voters: 5) == now)
    #expect(FleetTime.agreed([late, now], voters: 3) == nil)
    #expect(FleetTime.agreed([late, late, now], voters: 4) == nil)
  }

  @Test("Readings expire only by a confirmed time that the own clock has reached, too")
  func expiry() throws {
    var state = FleetHost.State(ownership: Ownership(length: .seconds(1)))
    try state.configuration.apply(.keep(days: 30), at: 1)
    #expect(state.expiry == .min)
    let day: Int64 = 86_400_000
    state.time = FleetTime(confirmed: 1000 * day)
    #expect(state.expiry == 970 * day && state.time?.skew ?? 0 > 10_000 * day)
    state.time = FleetTime(confirmed: WallClock.now + 1000 * day)
    #expect(state.expiry <= WallClock.now - 30 * day && state.time?.skew ?? 0 < -999 * day)
  }
}

@Suite("How long a running fleet keeps readings", .realTime, .serialized, .timeLimit(.minutes(5)))
struct KeepingFleetTests {
  @Test("Any server takes the time, all have it, and a shorter one needs a word more")
  func keeping() async throws {
    try await RigFixture.withFleet(servers: 2, shards: 2, replicas: 2) { rig, _ in
      func run(_ words: String...) async throws -> (ending: ChildProcess.Termination?, text: String)
      {
        let result = try await RigFixture.run(
          words + ["--cluster", "\(rig.all[1].api)"])
        return (result.ending, result.output)
      }
      #expect(try await !run("status").text.contains("readings are kept"))
      #expect(try await run("keep", "30").ending == .exited(1))
      #expect(await rig.configuration()?.retentionDays == nil)
      #expect(try await run("keep", "30", "--yes").text == "readings are kept for 30 days\n")
      #expect(try await run("keep", "20").ending == .exited(1))
      #expect(try await run("keep", "40").ending == .exited(0))
      try await Self.wait(for: 40, rig)
      #expect(try await run("status").text.contains("readings are kept for 40 days\n"))

      for (server, days) in zip(rig.all, [50, 60]) {
        let response = try await rig.send(.post, "/keep", #"{"days":\#(days)}"#, to: server)
        #expect(response.status == .ok, "\(response.text)")
        try await Self.wait(for: days, rig)
      }
      for body in ["{}", #"{"days":"1"}"#, "x"] {
        let response = try await rig.send(.post, "/keep", body)
        #expect(response.status == .badRequest)
      }
      let rejected = try await rig.send(.post, "/keep", #"{"days":0}"#)
      #expect(rejected.text.contains("days must be 1 to 36500"))
      #expect(try await run("keep", "forever").text == "readings are kept for ever\n")
      try await Self.wait(for: nil, rig)
      try await rig.stopAll()
    }
  }

  @Test("Readings that would be forgotten at once are rejected, and the others are stored")
  func tooOld() async throws {
    try await RigFixture.withFleet(servers: 1, shards: 1, replicas: 1) { rig, directory in
      let server = rig.all[0]
      _ = try await rig.send(.post, "/keep", #"{"days":30}"#, to: server)
      try await Self.wait(for: 30, rig)
      let (new, old) = (WallClock.now - 29 * 86_400_000, WallClock.now - 31 * 86_400_000)
      for body in [
        "a v=1 \(new)\na v=2 \(old)",
        #"[{"device":"a","time":\#(new),"v":1},{"device":"a","time":\#(old),"v":2}]"#,
      ] {
        let response = try await rig.send(.post, "/ingest", body, to: server)
        #expect(response.status == .badRequest)
        #expect(response.text.hasPrefix(#"{"acknowledged":1,"rejected":[{"row":2,"field":"time""#))
      }
      let path = "\(directory)/old.csv"
      #expect(Output.write("device,time,v\nb,\(old),1\nb,\(new),2\n", toFile: path))
      let report = try await RigFixture.perform(
        ["ingest", path, "--batch", "1", "--cluster", "\(server.api)"])
      #expect(report.code == .noMatch)
      #expect(report.output.hasPrefix("1 reading stored"))
      #expect(report.output.contains("1 reading rejected: older than the fleet keeps readings"))
    }
  }

  @Test(
    "A wrong clock is reported, and neither removes, hides nor rejects readings",
    .linuxOnly("LD_PRELOAD"),
    arguments: TestDepth.cases([(1, 5), (2, -5), (3, -5)], sample: [(1, 5), (3, -5)]))
  func wrongClock(id: Int, years: Int) async throws {
    let directory = try TemporaryDirectory(prefix: "sensor-fleet-tests-")
    defer { directory.remove() }
    let program = "\(directory.path)/start"
    let path = try RigFixture.path()
    let faults = try FakeDisk(in: directory.path)
    faults.set(.clockOffset, Int64(years) * 365 * 86_400_000_000_000)
    try FakeDisk.write(
      """
      #!/bin/sh
      case "$*" in *"--id \(id) "*)
        export RAFT_FAULTS_CONTROL='\(faults.path)' LD_PRELOAD=libraft-faults.so
        export LD_LIBRARY_PATH="$(dirname '\(path)')${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
      esac
      exec '\(path)' "$@"
      """, to: program)
    try await RigFixture.withFleet(
      servers: 3, shards: 6, replicas: 2, arguments: ["--recent-size", "0"], program: program
    ) { rig, _ in
      let wrong = rig.all[id - 1]
      try await rig.wait(for: "the skew to be reported") {
        let fleet = try? await rig.send(.get, "/fleet", to: rig.all[2]).text
        return fleet?.contains("clock skew: node \(id) is") == true
          && fleet?.ranges(of: #""clock_skew_ms":0"#).count == 2
      }
      _ = try await rig.send(.post, "/keep", #"{"days":30}"#, to: wrong)
      try await Self.wait(for: 30, rig)
      let now = WallClock.now
      let lines = (0..<30).map { "d\($0) v=1 \(now - 86_400_000)\nd\($0) v=2\n" }.joined()
      #expect(try await rig.send(.post, "/ingest", lines, to: wrong).status == .ok)
      guard id != 3 else {
        // After a restart, one clock stands against another: readings must not get the wrong time.
        await rig.all[0].kill()
        await wrong.kill()
        try await wrong.restart()
        try await rig.wait(for: "the configuration") {
          await rig.client.configuration(of: wrong.api)?.retentionDays == 30
        }
        let response = try await rig.send(.post, "/ingest", "a v=1", to: wrong)
        #expect(response.status == .serviceUnavailable && response.text.contains("clocks agree"))
        return
      }
      // Its shards move, with whatever it has kept of them.
      for isGone in [false, true] {
        if isGone { try await rig.leave(wrong) }
        let devices = try DevicePage(await rig.client.ask(.get, "/devices").body).devices
        #expect(
          devices.count { $0.first == now - 86_400_000 && abs($0.last - now) < 600_000 } == 30)
      }
    }
  }

  /// Waits until all servers know for how many days readings are kept.
  private static func wait(for days: Int?, _ rig: LocalFleet) async throws {
    for server in rig.all {
      try await rig.wait(for: "server \(server.id) to know it") {
        let fleet = await rig.client.configuration(of: server.api)
        return fleet != nil && fleet?.retentionDays == days
      }
    }
  }
}
