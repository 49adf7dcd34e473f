import RaftCommandLine
import RaftHTTP
import RaftPlatform
import RaftServing
import TestPace
import Testing

@testable import sensor_fleet

@Suite("sensor-fleet as a process", .realTime, .serialized, .timeLimit(.minutes(5)))
struct ProgramTests {
  @Test(
    "Any server takes readings and serves queries; what is wrong is named, the rest goes on",
    arguments: ["tcp", "http"])
  func requests(_ transport: String) async throws {
    try await RigFixture.withFleet(
      servers: 3, shards: 6, replicas: 2, arguments: ["--transport", transport]
    ) { rig, _ in
      let text = "a t=1,h=2 1000\nb t=x 1000\nc t=3 1000\nd t=1 99999999999999\n"
      for server in rig.all {
        let response = try await rig.send(.post, "/ingest?time-unit=ms", text, to: server)
        #expect(response.status == .badRequest)
        #expect(response.text.hasPrefix(#"{"acknowledged":2,"rejected":[{"row":2,"field":"t","#))
        #expect(response.text.contains(#"{"row":4,"field":"time","#))
      }
      for server in rig.all {
        let response = try await rig.send(.get, "/query?device=a&from=0&to=2000", to: server)
        #expect(response.text == #"{"device":"a","values":{"h":[[1000,2.0]],"t":[[1000,1.0]]}}"#)
      }
      for (target, status, words) in [
        ("/query?device=nobody&from=0&to=2000", .notFound, "device: there is no reading of"),
        ("/query?device=a", .badRequest, "from: it is missing"),
        ("/nothing", .notFound, "not found"),
      ] as [(String, HTTPStatus, String)] {
        let response = try await rig.send(.get, target, to: rig.all[1])
        #expect(response.status == status)
        #expect(response.text.hasPrefix(words))
      }
      for (target, body) in [
        ("/replicate", "x"), ("/shard/ingest?shard=99", "x"), ("/shard/ingest?shard=0", "x"),
        ("/leader/propose", "{}"), ("/found", "{"), ("/leave", ""), ("/leader/renew", ""),
      ] {
        let response = try await rig.send(.post, target, body)
        #expect(response.status == .badRequest, "\(target): \(response.text)")
      }
      let again = try await rig.client.ask(
        .post, "/found", FoundSubcommand.request(shards: 6, replicas: 2, inMotion: 4))
      #expect(again.text.contains("the fleet has its shards already"))
      let page = try await rig.send(.get, "/", to: rig.all[2])
      #expect(page.text.contains("<title>sensor-fleet"))
      try await rig.stopAll()
    }
  }

  @Test("What was acknowledged survives that all servers are killed at once")
  func powerCut() async throws {
    try await RigFixture.withFleet(servers: 3, shards: 4, replicas: 3) { rig, _ in
      let ledger = FleetLedger()
      let source = ReadingSource(seed: 5, devices: 20, batch: 10)
      for _ in 0..<40 {
        let batch = try #require(source.next())
        #expect(try await rig.client.store(batch).missing.isEmpty)
        ledger.note(batch)
      }
      await rig.servers.killAll()
      for server in rig.all { try await server.restart() }
      rig.refreshClient()
      try await rig.settle("all to be in sync again")
      let verification = FleetVerification(rig: rig, ledger: ledger)
      try await verification.run()
      try await verification.compareHistories()
    }
  }

  @Test("A directory of another server is rejected; so is a second process in one directory")
  func directories() async throws {
    try await RigFixture.withRig { rig, directory in
      let first = try await rig.start(1)
      for (id, problem) in [(2, "belongs to server 1, not 2"), (1, "cannot be used")] {
        let (ending, _, text) = try await RigFixture.run(
          RigFixture.serve(id, "\(directory)/server-1"))
        #expect(ending == .exited(2))
        #expect(text.contains(problem), "\(text)")
      }
      try await first.stop()
    }
  }

  @Test("A directory of another fleet is rejected by the one that it is sent to")
  func otherFleet() async throws {
    try await RigFixture.withFleet(servers: 1, shards: 1, replicas: 1, inMotion: 1) {
      rig, directory in
      let own = rig.all[0]
      try await RigFixture.withFleet(servers: 1, shards: 1, replicas: 1, inMotion: 1) { other, _ in
        let identity = "\(directory)/server-1/IDENTITY"
        try await rig.wait(for: "the directory to name its fleet") {
          FileContent.bytes(of: identity).map { String(decoding: $0, as: UTF8.self) }?
            .contains("\"fleet\":\"\"") == false
        }
        try await own.stop()
        let (ending, _, text) = try await RigFixture.run(
          RigFixture.serve(1, "\(directory)/server-1") + ["--join", "\(other.all[0].api)"])
        #expect(ending == .exited(2))
        #expect(text.contains("belongs to the fleet"), "\(text)")
      }
    }
  }

  @Test("The demonstration loses servers and no reading, and leaves nothing behind")
  func demo() async throws {
    let (ending, output, errors) = try await RigFixture.run(
      ["demo", "--seed", "7"], or: SIGTERM)
    #expect(ending == .exited(0), "\(output)\n\(errors)")
    #expect(output.contains("no acknowledged reading was lost"))
    #expect(output.contains("the history of the epochs:\nlog "))
  }
}

@Suite("The words of sensor-fleet")
struct InvocationTests {
  @Test("The help of each subcommand names all its options")
  func helpNamesOptions() {
    for subcommand in Invocation.subcommands {
      let help = Invocation.help(on: subcommand.name)
      for option in subcommand.help.options { #expect(help.contains("  --\(option.name)")) }
    }
  }

  @Test(
    "What makes no sense is rejected with what was expected",
    arguments: [
      ("sevre", "unknown subcommand 'sevre'; did you mean 'serve'?"),
      ("serve", "--id is missing"),
      ("serve --id x", "--id must be a number, not 'x'"),
      (
        "serve --id 1 --api-addr a:1 --raft-addr a:2 --data d --found --join a:3",
        "--found makes a new cluster, --join enters one: choose"
      ),
      ("found --replicas 0", "--replicas must be a number from 1 to 9, not '0'"),
      ("leave x", "ID must be a number, not 'x'"),
      ("query d --from 1", "--to is missing"),
      ("bench --servers 2 --replicas 3", "--replicas 3 needs as many --servers"),
      ("bench --influxd /usr/bin/influxd", "--influxd needs --readings"),
      (
        "bench --seconds 5 --readings 20k", "--seconds and --readings both say when to end: choose"
      ),
      ("ingest", "FILE.csv is missing"),
    ])
  func rejections(line: String, problem: String) {
    let error = #expect(throws: UsageError.self) {
      try Invocation(line.split(separator: " ").map(String.init))
    }
    #expect(error?.problem == problem)
  }
}
