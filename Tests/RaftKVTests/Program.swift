import Raft
import RaftCommandLine
import RaftHTTP
import RaftPlatform
import RaftServing
import TestPace
import Testing

@testable import raft_kv

/// The program as its users run it: as a process.
enum Program {
  /// How a process ended, and what it wrote.
  struct Outcome: Equatable {
    let ending: ChildProcess.Termination?
    let output: String
    let errors: String
  }

  /// Where the program lies: beside the tests that are built together with it.
  static let path = (try? CurrentExecutable.sibling("raft-kv")) ?? "raft-kv"

  /// Calls the body with a temporary directory for data and standard error.
  static func withDirectory(_ body: (String) async throws -> Void) async throws {
    let directory = try TemporaryDirectory(prefix: "raft-kv-tests-")
    defer { directory.remove() }
    try await body(directory.path)
  }

  /// Calls `body` with running servers that belong to no cluster yet, and kills them afterwards.
  static func withServers(
    _ ids: [NodeID] = [1, 2, 3], in directory: String, _ options: [String] = [],
    _ body: (ServerList<NodeID>) async throws -> Void
  ) async throws {
    let servers = ServerList<NodeID>()
    let result = await outcome {
      for id in ids { try await servers.start(id, program: self.path, in: directory, options) }
      try await body(servers)
    }
    await servers.killAll()
    try result.get()
  }

  /// Calls `body` with a running cluster of three servers, and with the directory of their data.
  static func withCluster(_ body: (ServerList<NodeID>, String) async throws -> Void) async throws {
    try await self.withDirectory { directory in
      try await self.withServers(in: directory) { servers in
        try await servers.found()
        try await body(servers, directory)
      }
    }
  }

  /// The arguments of a server, by default on free ports.
  static func serve(
    _ id: Int, api: String = "127.0.0.1:0", raft: String = "127.0.0.1:0", _ options: String...
  ) -> [String] {
    ["serve", "--id", "\(id)", "--api-addr", api, "--raft-addr", raft] + options
  }

  /// Starts the program; its standard error goes into the directory.
  static func start(_ arguments: [String], in directory: String) async throws -> ChildProcess {
    try await ChildProcess.start(self.path, arguments, standardError: self.errors(of: directory))
  }

  /// Runs a program to its end.
  static func run(
    _ arguments: [String], of program: String = path, within limit: Duration = .generous
  ) async throws -> Outcome {
    let directory = try TemporaryDirectory(prefix: "raft-kv-tests-")
    defer { directory.remove() }
    let child = try await ChildProcess.start(
      program, arguments, standardError: self.errors(of: directory.path))
    let ending = await child.end(within: limit)
    if ending == nil { child.signal(SIGKILL) }
    return Outcome(ending: ending, output: child.output, errors: self.errors(in: directory.path))
  }

  /// What the processes of this directory wrote to standard error.
  static func errors(in directory: String) -> String {
    String(decoding: FileContent.bytes(of: self.errors(of: directory)) ?? [], as: UTF8.self)
  }

  private static func errors(of directory: String) -> String { "\(directory)/errors" }

  /// Looks until the condition holds, or the limit is over.
  static func await(
    within limit: Duration = .generous, _ condition: () async throws -> Bool
  ) async throws -> Bool {
    let clock = ContinuousClock()
    let deadline = clock.now.advanced(by: limit)
    while !(try await condition()) {
      guard clock.now < deadline else { return false }
      try await clock.sleep(for: .milliseconds(10))
    }
    return true
  }

  /// Runs a program of the system, which must succeed.
  static func command(_ program: String, _ words: String...) async throws {
    #expect(try await self.run(words, of: program).ending == .exited(0))
  }

  /// Whether a process with this number runs.
  static func isRunning(_ pid: pid_t) -> Bool {
    kill(pid, 0) == 0
  }
}

extension KVClient {
  /// Bootstraps a cluster of one server.
  func found(at address: SocketAddress) async throws {
    try #require(try await self.report("/init", Array("[]".utf8), at: address) == #"{"Ok":null}"#)
  }
}

extension ServerList<NodeID> {
  /// The option that names all servers to a client.
  var clusterOption: [String] {
    ["--cluster", self.all.map { "\($0.api)" }.joined(separator: ",")]
  }

  /// The last column of the table of `raft-kv status`, by server.
  func lags() async throws -> [NodeID: String] {
    let lines = try await Program.run(["status"] + self.clusterOption).output.split(separator: "\n")
    return lines.map { String($0).words }.reduce(into: [:]) { lags, cells in
      if cells.count == 9, let id = UInt64(cells[0]) { lags[NodeID(id)] = cells[8] }
    }
  }

  /// Makes all servers voters of one cluster.
  func found(token: String? = nil) async throws {
    var configuration = HTTPClient.Configuration()
    if let token { configuration.headers = { ["Authorization": "Bearer \(token)"] } }
    try await HTTPClient.with(configuration) { http in
      let client = KVClient(self.all.map(\.api), http: http, timeout: .ample)
      try await client.found(at: self.all[0].api)
      for server in self.all.dropFirst() {
        try await client.join(server.id, api: server.api, raft: server.raft)
      }
    }
  }
}
