import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftService
import TestPace
import TestServers
import Testing

@testable import raftctl

@Suite("raftctl state", .realTime, .timeLimit(.minutes(5)))
struct StateTests {
  private typealias Servers = LoopbackCluster<RaftServer<Sum>>

  private static func run(_ words: String...) async throws -> Report {
    guard case .state(let subcommand) = try Invocation(["state"] + words) else {
      throw CancellationError()
    }
    let output = Guarded("")
    do {
      var report = try await subcommand.show { piece in output.withLock { $0 += piece } }
      report.output = output.withLock { $0 }
      return report
    } catch {
      return Report(output: output.withLock { $0 }, note: error.message, code: error.code)
    }
  }

  private static func json(_ value: Int) -> String { "{\n  \"value\": \(value)\n}\n" }

  private static func expect(
    _ report: Report, _ code: ExitCode, _ note: String,
    sourceLocation: SourceLocation = #_sourceLocation
  ) {
    #expect(
      report.output.isEmpty && report.code == code && report.note?.contains(note) == true,
      "\(report)", sourceLocation: sourceLocation)
  }

  @Test("It prints a running server, a backup, and the snapshot of a stopped server")
  func server() async throws {
    try await Servers.run(addresses: 1) { site in
      let server = try await site.startAll {
        try await RaftServer(Sum(), at: $0, in: $1, peers: site.addresses) {
          ($0.allowsOperators, $0.logger) = (true, site.logger)
        }
      }[0]
      let (address, data, file) = (site.addresses[0], site.directory + "/0", site.directory + "/b")
      try await server.write(.max - 1, key: "k", within: Servers.limit)
      #expect(try await Self.run(address).output == Self.json(.max - 1))
      #expect(try await Self.run(address, "--local").output == Self.json(.max - 1))
      Self.expect(try await Self.run(address, "--group", "a"), .unusable, "leave out --group")
      Self.expect(try await Self.run(data), .unusable, "stop it first")
      let note = "the state through entry \(try await server.backUp(to: file).lastLogID.index)"
      #expect(try await Self.run(file) == Report(output: Self.json(.max - 1), note: note))

      try await server.write(1, within: Servers.limit)
      server.node.omitSnapshotAtStop()
      await site.stopAll()
      let stopped = try await Self.run(data)
      #expect(stopped.output == Self.json(.max - 1))
      #expect(stopped.note?.hasPrefix(note + "; the log has ") == true)

      let files = SystemFileSystem()
      try files.removeAll(data + "/snapshots")
      Self.expect(try await Self.run(data), .noMatch, "has no snapshot")
      try files.replaceFile(at: data + "/state.sqlite", with: [])
      Self.expect(try await Self.run(data), .unusable, "sqlite3")
      try files.replaceFile(at: file, with: Array(files.readFile(at: file).dropLast()))
      Self.expect(try await Self.run(file), .failed, "truncated")
      Self.expect(try await Self.run(file + "x"), .unusable, "does not exist")
    }
  }

  @Test("It prints one group of a host, wherever its replicas are, and of a host's backup")
  func host() async throws {
    try await withHosts(2) { hosts, addresses, directory in
      try await hosts[1].createGroup("a", on: [2], within: Servers.limit)
      try await hosts[1].group("a", within: Servers.limit).write(7, within: Servers.limit)
      try await hosts[0].backUp(to: directory + "/b")
      for source in [addresses[0], directory + "/b"] {
        #expect(try await Self.run(source, "--group", "a").output == Self.json(7))
        Self.expect(try await Self.run(source), .unusable, "--group")
        Self.expect(try await Self.run(source, "--group", "b"), .noMatch, "no group 'b'")
      }
      Self.expect(try await Self.run(directory + "/0"), .unusable, "the directory of a host")
    }
  }

  @Test(
    "Other formats are named",
    arguments: ["SQLite format 3\0": "SQLite database", "\u{1}\u{1}\u{1}": "format of its own"])
  func otherFormats(content: String, note: String) async throws {
    struct Text: StateMachine, FrozenState {
      let text: String

      func apply(_ command: Int, in context: ApplyContext) {}
      func freeze() -> any FrozenState { self }
      func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) {}
      func write(to sink: SnapshotSink) async throws { try await sink.write(Array(self.text.utf8)) }
    }
    try await LoopbackSite.with { site in
      _ = try await site.cluster(Text(text: content), in: "a", of: 1) { $0.allowsOperators = true }
      Self.expect(try await Self.run(site.addresses[0]), .unusable, note)
    }
  }
}
