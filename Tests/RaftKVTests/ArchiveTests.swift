import Raft
import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftService
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("Uploads and the archived log", .realTime, .timeLimit(.minutes(5)))
struct ArchiveTests {
  #if SQLite
  private static let stores: [String] = ["file", "sqlite"]
  #else
  private static let stores: [String] = ["file"]
  #endif

  private static func schedule(_ variables: [String: String]) throws -> BackupSchedule? {
    let environment: [[UInt8]] = variables.map { Array("RAFT_KV_BACKUP_\($0)=\($1)".utf8) }
    let invocation: Invocation = try Invocation(
      Program.serve(1, "--data", "d"), OptionVariables(of: "raft-kv", in: environment))
    guard case .serve(let options) = invocation else { return nil }
    return options.autopilot.backups
  }

  @Test("Variables set the upload, the log's interval and the retentions")
  func settings() throws {
    var expected: BackupSchedule = BackupSchedule(in: "d", logEvery: .seconds(10))
    expected.logRetention = .seconds(7 * 86400)
    expected.dailyRetention = .seconds(28 * 86400)
    expected.upload = try BackupUpload(command: ["put", "%p", "my bucket/%f"])
    let schedule: BackupSchedule? = try Self.schedule([
      "DIR": "d", "COMMAND": "put %p 'my bucket/%f'", "LOG_INTERVAL": "10s",
      "LOG_RETENTION": "7 days", "DAILY_RETENTION": "4w",
    ])
    #expect(schedule == expected)
  }

  @Test(
    "A wrong setting is rejected with the cause",
    arguments: [
      (["COMMAND": "put %p"], "--backup-command needs --backup-dir"),
      (["DIR": "d", "COMMAND": "put %f"], "lacks %p"),
      (["DIR": "d", "LOG_RETENTION": "7d"], "needs --backup-log-interval"),
      (["DIR": "d", "DAILY_RETENTION": "30"], "such as 30d"),
      (["DIR": "d", "LOG_INTERVAL": "1ms"], "at least 100ms"),
      (["DIR": "d", "LOG_INTERVAL": "2h"], "longer than --backup-interval"),
    ])
  func mistakes(variables: [String: String], cause: String) {
    let error: UsageError? = #expect(throws: UsageError.self) { try Self.schedule(variables) }
    #expect(error?.problem.contains(cause) == true)
  }

  @Test("A replay restores a value that was overwritten later", arguments: Self.stores)
  func replay(store: String) async throws {
    try await Program.withDirectory { directory in
      let archive: String = "\(directory)/archive"
      let backup: String = "\(directory)/before.backup"
      try #require(mkdir(archive, 0o700) == 0)
      let archiving: [String] = [
        "--store", store, "--backup-dir", archive, "--backup-log-interval", "100ms",
      ]
      try await Program.withServers([1], in: directory, archiving) { servers in
        try await servers.found()
        func run(_ words: String...) async throws -> Program.Outcome {
          try await Program.run(words + servers.clusterOption)
        }
        // The write must come from the log, so the archive begins before it.
        try #require(
          try await Program.await {
            let words: [String] = ["backup", "replay", archive, "\(directory)/first.backup"]
            return try await Program.run(words + ["--store", store]).ending == .exited(0)
          })
        try #require(try await run("put", "colour", "blue", "--ttl", "86400").ending == .exited(0))
        let value: String = try await run("get", "colour", "--format", "json").output
        let version: UInt64 = try JSONDocument(value).root["version"].uint64()
        try #require(try await run("put", "colour", "red").ending == .exited(0))
        let replay: [String] = [
          "backup", "replay", archive, backup, "--store", store, "--until", "entry \(version)",
        ]
        try #require(try await Program.await { try await Program.run(replay).ending == .exited(0) })
      }
      try await Program.withDirectory { other in
        try await Program.withServers([1], in: other, ["--store", store, "--restore", backup]) {
          let outcome: Program.Outcome = try await Program.run(
            ["get", "colour"] + $0.clusterOption)
          #expect(outcome.output == "blue\n")
        }
      }
    }
  }

  @Test("An orderly stop uploads the last write, which the copy alone restores")
  func lastWrite() async throws {
    try await Program.withDirectory { directory in
      let archive: String = "\(directory)/archive"
      let bucket: String = "\(directory)/bucket"
      try #require(mkdir(archive, 0o700) == 0)
      let script: String = #"mkdir -p "${2%%/*}" && cp "$1" "$2""#
      let child: ChildProcess = try await Program.start(
        Program.serve(
          1, "--data", "\(directory)/data", "--backup-dir", archive, "--backup-log-interval", "1h",
          "--backup-command", "sh -c '\(script)' sh %p '\(bucket)/%f'"), in: directory)
      defer { child.signal(SIGKILL) }
      let line: String = try #require(await child.line(within: .generous))
      let address: String = try JSONDocument(line).root["ready"]["api_addr"].string()
      let api: SocketAddress = try SocketAddress(parsing: address)
      try await HTTPClient.with(HTTPClient.Configuration()) { http in
        try await KVClient([api], http: http, timeout: .ample).found(at: api)
      }
      let cluster: [String] = ["--cluster", address, "--format", "json"]
      try #require(try await Program.run(["put", "colour", "blue"] + cluster).ending == .exited(0))
      let value: String = try await Program.run(["get", "colour"] + cluster).output
      let version: UInt64 = try JSONDocument(value).root["version"].uint64()
      child.signal(SIGTERM)
      #expect(await child.end(within: .generous) == .exited(0))
      let replay: Program.Outcome = try await Program.run([
        "backup", "replay", bucket, "\(directory)/last.backup", "--until", "entry \(version)",
      ])
      #expect(replay.ending == .exited(0), "\(replay.errors)")
    }
  }
}
