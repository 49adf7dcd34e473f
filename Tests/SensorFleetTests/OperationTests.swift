import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftServing
import SensorFleetModel
import TestPace
import Testing

@testable import sensor_fleet

/// What happens to a fleet on its operator's ordinary day.
@Suite("A fleet that is operated", .realTime, .serialized, .timeLimit(.minutes(5)))
struct OperationTests {
  private static func store(_ seed: UInt64, in rig: LocalFleet) async throws -> FleetLedger {
    let ledger = FleetLedger()
    let source = ReadingSource(seed: seed, devices: 30, batch: 30)
    let batch = try #require(source.next())
    #expect(try await rig.client.store(batch).missing.isEmpty)
    ledger.note(batch)
    return ledger
  }

  @Test("A server that leaves takes its vote along, ends, and stays away with that directory")
  func leaving() async throws {
    try await RigFixture.withFleet(servers: 4, shards: 4, replicas: 2) { rig, directory in
      let gone = rig.all[3]
      try await rig.leave(gone)
      #expect(await rig.voters() == [1, 2, 3].map { ServerID($0) })
      let words = RigFixture.serve(4, "\(directory)/server-4", api: "\(gone.api)")
      let (ending, _, text) = try await RigFixture.run(words + ["--join", "\(rig.all[0].api)"])
      #expect(ending == .exited(2))
      #expect(text.contains("server 4 has left the fleet"), "\(text)")

      // With its vote, the next failure would leave two of four votes.
      await rig.all[2].kill()
      rig.refreshClient()
      let ledger = try await Self.store(1, in: rig)
      try await FleetVerification(rig: rig, ledger: ledger).run()
      let error = await #expect(throws: Failure.self) { try await rig.leave(rig.all[1]) }
      #expect(error?.message.contains("of the 2 other servers with a vote, 3 does not") == true)

      try await rig.wait(for: "server 3 to be lost") {
        await rig.configuration()?.server(ServerID(3))?.state == .failed
      }
      let status = try await RigFixture.run(["status", "--cluster", "\(rig.all[0].api)"])
      #expect(status.ending == .exited(0))
      let lines = status.output.split(separator: "\n").prefix { $0.hasPrefix("AT RISK: ") }
      #expect(lines.contains { $0.contains("server 3: 1 of 3 votes is missing") })
      #expect(status.output.contains("failed      yes"), "\(status.output)")
    }
  }

  @Test("The last server does not leave, and says why")
  func lastServer() async throws {
    try await RigFixture.withFleet(servers: 1, shards: 1, replicas: 1, inMotion: 1) { rig, _ in
      let error = await #expect(throws: ClientError.self) {
        try await rig.client.ask(.post, "/leave?server=1").checkForRejection()
      }
      #expect(error?.description.contains("no other server is in service") == true)
      #expect(await rig.configuration()?.server(ServerID(1))?.state == .inService)
      try await rig.stopAll()
    }
  }

  @Test("Readings that arrive late do not undo a correction that was acknowledged since")
  func lateAttempts() async throws {
    try await RigFixture.withFleet(servers: 1, shards: 1, replicas: 1, inMotion: 1) { rig, _ in
      let tenure = try #require(await rig.configuration()?.shards.first?.tenure)
      func send(_ number: Int, in tenure: Epoch) async throws -> HTTPStatus {
        let attempt = IngestAttempt(tenure: tenure, request: 7, number: number)
        let old = Reading("a", at: 1000, ["t": 1])
        let request = HTTPRequest(
          .post, "/shard/ingest?shard=0&readings=1&attempt=\(attempt)",
          body: ReadingsCodec.encode([old]))
        return try await rig.http.send(request, to: rig.all[0].api, within: .generous)
          .status
      }
      func store(_ line: String) async throws -> HTTPStatus {
        try await rig.send(.post, "/ingest?time-unit=ms", line).status
      }
      // Once this is stored, the server owns the shard.
      #expect(try await store("b t=1 1000\n") == .ok)
      #expect(try await send(2, in: tenure) == .ok)
      #expect(try await store("a t=2 1000\n") == .ok)
      #expect(try await send(1, in: tenure) == .misdirectedRequest)
      #expect(try await send(3, in: tenure.next) == .misdirectedRequest)
      let response = try await rig.send(.get, "/query?device=a&from=0&to=2000")
      #expect(response.text == #"{"device":"a","values":{"t":[[1000,2.0]]}}"#)
      try await rig.stopAll()
    }
  }

  @Test("A server at new addresses gets the log again, and counts for a majority")
  func newAddresses() async throws {
    try await RigFixture.withFleet(servers: 3, shards: 4, replicas: 2) { rig, _ in
      let moved = rig.all[2]
      try await moved.stop()
      try await moved.restart(.addresses)
      rig.refreshClient()
      try await rig.settle("the server to be back") { fleet in
        fleet.server(moved.id)?.address == "\(moved.api)" && fleet.server(moved.id)?.starts ?? 0 > 1
      }
      await rig.all[1].kill()
      rig.refreshClient()
      let ledger = try await Self.store(2, in: rig)
      try await FleetVerification(rig: rig, ledger: ledger).run()
      #expect(await rig.configuration()?.server(moved.id)?.address == "\(moved.api)")
    }
  }

  @Test("A founder with an empty directory founds no second fleet, and is filled when it joins")
  func emptyFounder() async throws {
    try await RigFixture.withFleet(servers: 3, shards: 4, replicas: 2) { rig, directory in
      let ledger = try await Self.store(3, in: rig)
      let founder = rig.all[0]
      await founder.kill()
      rig.refreshClient()
      _ = try await rig.leader()
      let words = RigFixture.serve(
        1, "\(directory)/empty", api: "\(founder.api)", raft: "\(founder.raft)")
      let (ending, _, text) = try await RigFixture.run(words + ["--found"])
      #expect(ending == .exited(2))
      #expect(text.contains("server 1 is a member of the fleet"), "\(text)")

      try await founder.restart(.directory(joining: rig.all[1].api))
      rig.refreshClient()
      try await rig.settle("the empty directory to be filled") { fleet in
        fleet.server(founder.id)?.state == .inService
      }
      await rig.all[1].kill()
      rig.refreshClient()
      try await FleetVerification(rig: rig, ledger: ledger).run()
    }
  }

  @Test("A claim that comes after the founding ends an empty fleet, and no other one")
  func lateClaim() async throws {
    let claim = #"{"server":1,"fleet":"other","leader":"127.0.0.1:9"}"#
    try await RigFixture.withFleet(servers: 1, shards: 1, replicas: 1, inMotion: 1) { rig, _ in
      let response = try await rig.send(.post, "/claim", claim)
      #expect(response.status == .ok)
      _ = try await Self.store(7, in: rig)
      try await rig.stopAll()
    }
    try await RigFixture.withRig { rig, _ in
      let server = try await rig.start(1)
      try await rig.wait(for: "the server to be in service") {
        await rig.configuration()?.server(server.id)?.state == .inService
      }
      let stranger = #"{"server":2,"fleet":"other","leader":"127.0.0.1:9"}"#
      let rejected = try await rig.send(.post, "/claim", stranger, to: server)
      #expect(rejected.status == .conflict)
      #expect(try await rig.send(.post, "/claim", claim, to: server).status == .ok)
      await #expect(throws: Failure.self) {
        try await rig.wait(for: "the server to end") { false }
      }
      #expect(
        rig.servers.logTails.contains("empty that directory, and start it with --join 127.0.0.1:9"))
    }
  }

  /// Calls the body with a server whose disk can fail.
  private static func withFakeDisk(
    _ body: (LocalFleet, FakeDisk) async throws -> Void
  ) async throws {
    let program = try RigFixture.path()
    let library = program.dropLast("sensor-fleet".count) + "libraft-faults.so"
    try #require(access(String(library), R_OK) == 0, "build the product raft-faults")
    let directory = try TemporaryDirectory(prefix: "sensor-fleet-tests-")
    defer { directory.remove() }
    let disk = try FakeDisk(in: directory.path)
    let start = "\(directory.path)/start"
    try FakeDisk.write(
      """
      #!/bin/sh
      for word; do [ "$last" = --data ] && data=$word; last=$word; done
      export RAFT_FAULTS_CONTROL='\(disk.path)' RAFT_FAULTS_DATA="$data" RAFT_FAULTS_MEDIUM="$data-medium"
      export LD_LIBRARY_PATH="$(dirname '\(library)')${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
      LD_PRELOAD=libraft-faults.so exec '\(program)' "$@"

      """, to: start)
    try await RigFixture.withFleet(servers: 1, shards: 2, replicas: 1, inMotion: 1, program: start)
    { rig, _ in
      try await body(rig, disk)
    }
  }

  @Test(
    "A full disk is reported, queries are served, and readings are stored when there is room",
    .linuxOnly("LD_PRELOAD"))
  func fullDisk() async throws {
    try await Self.withFakeDisk { rig, disk in
      let before = try await Self.store(4, in: rig)
      disk.set(.freeBytes, 0)
      try await rig.wait(for: "the server to notice") {
        (try? await rig.status(of: rig.all[0])?["is_disk_full"].bool()) == true
      }
      let late = Task { try await Self.store(5, in: rig) }
      try await FleetVerification(rig: rig, ledger: before).run()
      try await rig.wait(for: "the server to say so") {
        rig.all[0].logTail.contains("error disk is full directory=")
      }
      disk.set(.freeBytes, -1)
      try await FleetVerification(rig: rig, ledger: try await late.value).run()
      disk.set(.freeBytes, 0)
      try await rig.stopAll()
    }
  }

  @Test("A disk that fails ends the server with the reason", .linuxOnly("LD_PRELOAD"))
  func failingDisk() async throws {
    try await Self.withFakeDisk { rig, disk in
      disk.set(.failSyncs, 1)
      let storing = Task { try? await Self.store(6, in: rig) }
      let error = await #expect(throws: Failure.self) {
        try await rig.wait(for: "the server to end") { false }
      }
      storing.cancel()
      _ = await storing.value
      #expect(error?.message.hasPrefix("server 1 ended by itself") == true)
      #expect(rig.servers.logTails.contains("the device reported an input/output error"))
    }
  }
}

/// The control file of the library `raft-faults`.
final class FakeDisk: Sendable {
  /// A word of the file, by its index.
  enum Word: Int {
    /// How many bytes are left; -1 for what the disk really has.
    case freeBytes = 0
    /// How many syncs fail.
    case failSyncs = 2
    /// What is added to the wall clock, in nanoseconds.
    case clockOffset = 4
  }

  let path: String
  private let descriptor: Int32

  init(in directory: String) throws {
    self.path = "\(directory)/faults"
    self.descriptor = open(self.path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    try #require(self.descriptor >= 0 && ftruncate(self.descriptor, 4096) == 0)
    self.set(.freeBytes, -1)
  }

  deinit { close(self.descriptor) }

  func set(_ word: Word, _ value: Int64) {
    withUnsafeBytes(of: value) {
      _ = pwrite(self.descriptor, $0.baseAddress, $0.count, off_t(word.rawValue * $0.count))
    }
  }

  /// Writes a program.
  static func write(_ text: String, to path: String) throws {
    let file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o700)
    try #require(file >= 0)
    defer { close(file) }
    let bytes = Array(text.utf8)
    #expect(RaftPlatform.write(file, bytes, bytes.count) == bytes.count)
  }
}
