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
  static func path() throws -> String { try OwnProgram.sibling("sensor-fleet") }

  /// Lends a folder, and a rig of processes in it; nothing is left.
  static func withRig(
    arguments: [String] = [], program: String? = nil,
    _ body: (FleetRig, String) async throws -> Void
  ) async throws {
    let folder = try TemporaryFolder(prefix: "sensor-fleet-tests-")
    defer { folder.remove() }
    try await HTTPClient.with { http in
      let rig = FleetRig(
        ServerList(), program: try program ?? Self.path(), folder: folder.path,
        arguments: arguments, http: http, timeline: Timeline { _ in })
      let result = await outcome { try await body(rig, folder.path) }
      await rig.servers.killAll()
      try result.get()
    }
  }

  static func send(
    _ method: HTTPMethod, _ target: String, _ text: String = "", to server: FleetProcess,
    _ rig: FleetRig
  ) async throws -> HTTPResponse {
    try await rig.http.send(
      HTTPRequest(method, target, body: Array(text.utf8)), to: server.api,
      within: .seconds(20).patient)
  }

  /// Performs a command line of a client, in this process; a busy host gets more time.
  static func perform(_ words: [String]) async throws -> Report {
    switch try Invocation(words + ["--timeout", "100"]) {
    case .ingest(let verb): return try await verb.perform()
    case .query(let verb): return try await verb.perform()
    case .devices(let verb): return try await verb.perform()
    case .export(let verb): return try await verb.perform()
    case .abandon(let verb, let isConfirmed):
      return try await verb.abandon(isConfirmed: isConfirmed)
    default: throw Failure(.usage, "\(words) is no verb of these tests")
    }
  }

  /// Runs a server that is to end by itself; returns how it ended, and its standard error.
  static func ending(
    of words: [String], errors: String
  ) async throws -> (ending: ChildProcess.Ending?, text: String) {
    let child = try await ChildProcess.start(try Self.path(), words, standardError: errors)
    let ending = await child.end(within: .seconds(20).patient)
    if ending == nil { child.signal(SIGKILL) }
    return (ending, String(decoding: FileContent.bytes(of: errors) ?? [], as: UTF8.self))
  }
}
