import RaftCommandLine
import RaftHTTP
import RaftPlatform
import RaftServing
import SensorFleetModel
import TestPace

@testable import sensor_fleet

/// Fleets of processes for tests.
enum RigFixture {
  /// Where the program lies: beside the tests that are built together with it.
  static func path() throws -> String { try CurrentExecutable.sibling("sensor-fleet") }

  /// Calls the body with a rig and its temporary directory, and removes both.
  static func withRig(
    arguments: [String] = [], program: String? = nil,
    _ body: (LocalFleet, String) async throws -> Void
  ) async throws {
    let directory = try TemporaryDirectory(prefix: "sensor-fleet-tests-")
    defer { directory.remove() }
    try await HTTPClient.with { http in
      let rig = LocalFleet(
        ServerList(), program: try program ?? Self.path(), directory: directory.path,
        arguments: arguments, http: http, timeline: Timeline { _ in })
      let result = await outcome { try await body(rig, directory.path) }
      await rig.servers.killAll()
      try result.get()
    }
  }

  /// Calls the body with the rig of a formed fleet, and its directory.
  static func withFleet(
    servers: Int, shards: Int, replicas: Int, inMotion: Int = 4, arguments: [String] = [],
    program: String? = nil, _ body: (LocalFleet, String) async throws -> Void
  ) async throws {
    try await self.withRig(arguments: arguments, program: program) { rig, directory in
      try await rig.form(servers: servers, shards: shards, replicas: replicas, inMotion: inMotion)
      try await body(rig, directory)
    }
  }

  /// The arguments of a server, by default on free ports.
  static func serve(
    _ id: Int, _ data: String, api: String = "127.0.0.1:0", raft: String = "127.0.0.1:0"
  ) -> [String] {
    ["serve", "--id", "\(id)", "--api-addr", api, "--raft-addr", raft, "--data", data]
  }

  /// Performs a command line of a client, in this process; a busy host gets more time.
  static func perform(_ words: [String]) async throws -> Report {
    switch try Invocation(words + ["--timeout", "100"]) {
    case .ingest(let subcommand): return try await subcommand.perform()
    case .query(let subcommand): return try await subcommand.perform()
    case .devices(let subcommand): return try await subcommand.perform()
    case .export(let subcommand): return try await subcommand.perform()
    case .abandon(let subcommand, let isConfirmed):
      return try await subcommand.abandon(isConfirmed: isConfirmed)
    default: throw Failure(.usage, "\(words) is no verb of these tests")
    }
  }

  /// Runs the program to its end, or sends it the signal when the time is over.
  static func run(
    _ words: [String], within limit: Duration = .generous, or signal: Int32 = SIGKILL
  ) async throws -> (ending: ChildProcess.Termination?, output: String, errors: String) {
    let directory = try TemporaryDirectory(prefix: "sensor-fleet-tests-")
    defer { directory.remove() }
    let errors = "\(directory.path)/errors"
    let child = try await ChildProcess.start(try Self.path(), words, standardError: errors)
    let ending = await child.end(within: limit)
    if ending == nil { child.signal(signal) }
    return (ending, child.output, Self.text(of: errors))
  }

  /// The content of a file; empty if there is none.
  static func text(of path: String) -> String {
    String(decoding: FileContent.bytes(of: path) ?? [], as: UTF8.self)
  }
}

extension LocalFleet {
  /// Sends a request to one server, by default the first.
  func send(
    _ method: HTTPMethod, _ target: String, _ text: String = "", to server: FleetProcess? = nil
  ) async throws -> HTTPResponse {
    try await self.http.send(
      HTTPRequest(method, target, body: Array(text.utf8)), to: (server ?? self.all[0]).api,
      within: .generous)
  }
}
