import Raft
package import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService

#if SQLite
import RaftSQLite
#endif

/// A `RaftHost` in a process of its own, for benchmarks and fault tests.
///
/// It takes the writes and reads of raft-kv, and spreads their keys over the groups `g0`, `g1` and so on.
package struct GroupServer: Sendable {
  /// Where the groups keep their state.
  package enum Store: String, CaseIterable, Sendable {
    case file
    case sqlite
  }

  /// The help of the subcommand `serve`.
  package static func help(of program: String) -> Help {
    Help(
      summary: "Runs one server of many groups; the other subcommands start these.",
      options: [
        .init("id", "N", "The node ID. Default: by the position among the peers."),
        .init("data", "DIR", "The data directory."),
        .init("api-addr", "HOST:PORT", "The address of the HTTP API."),
        .init("raft-addr", "HOST:PORT", "The address for peers."),
        .init("advertise-raft-addr", "HOST:PORT", "The address at which peers reach that one."),
        .init("peers", "ADDRS", "The addresses of all servers for peers."),
        .init("cluster-name", "NAME", "Take part only in a cluster of this name."),
        .init("store", "file|sqlite", "sqlite keeps each group in a database. Default: file."),
        .init("groups", "N", "Over how many groups the keys are spread."),
        .init("election-timeout-min", "MS", "The election timeout with --small. Default: 500."),
        .init("small", nil, "Use short timeouts and small files, and check invariants."),
        .allowPlainText, .parent,
      ] + AutopilotOptions.help,
      examples: [
        "\(program) serve --id 1 --data d --api-addr [::1]:1 --raft-addr [::1]:2 --peers [::1]:2 --groups 9"
      ])
  }

  /// The digits of a key, which is read as a number with the lowest digit first.
  private static let digits = Array(
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
  private static let limit = Duration.seconds(4)

  private let options: TestServerOptions
  private let clusterName: String?
  private let store: Store
  private let groups: Int
  private let isSmall: Bool
  private let electionTimeout: Duration
  private let autopilot: AutopilotOptions

  /// The key with this number, which is in the group `number % groups`.
  package static func key(_ number: Int) -> String {
    let rests = sequence(first: number) { $0 >= 64 ? $0 / 64 : nil }
    return String(decoding: rests.map { self.digits[$0 % 64] }, as: UTF8.self)
  }

  /// Reads the options of ``help(of:)``.
  package init(_ arguments: Arguments) throws(UsageError) {
    self.options = try TestServerOptions(arguments)
    self.clusterName = arguments.value("cluster-name")
    self.store = try arguments.choice("store") ?? .file
    self.groups = try arguments.number("groups", in: 1...1_000_000) ?? 1
    self.autopilot = try AutopilotOptions(arguments)
    self.isSmall = arguments.has("small")
    self.electionTimeout = .milliseconds(
      try arguments.number("election-timeout-min", in: 100...60_000) ?? 500)
  }

  /// Runs the server until a signal arrives, and exits.
  package func run(as program: String) -> Never {
    self.options.run(as: program) { logger, stop in
      let (address, data) = (self.options.address, self.options.data)
      switch self.store {
      case .file:
        let host = try await RaftHost(
          id: self.options.id, at: address, in: data, peers: self.options.peers,
          machine: { _ in Registers() },
          configure: { self.configure(&$0, logger) })
        try await self.serve(host, until: stop)
      case .sqlite:
        #if SQLite
        let host = try await RaftHost(
          id: self.options.id, at: address, in: data, peers: self.options.peers,
          machine: { SQLiteMachine<Registers.Command>(in: $0.directory, logger: logger) },
          configure: { self.configure(&$0, logger) })
        try await self.serve(host, until: stop)
        #else
        throw Failure(.unusable, "--store sqlite needs a build with the trait SQLite")
        #endif
      }
    }
  }

  private func serve(_ host: RaftHost<some RegisterMachine>, until stop: Promise<ExitCode>)
    async throws
  {
    let port = try await self.options.openPort(on: host.executor) {
      await self.respond(to: $0, host)
    }
    try await host.run {
      Announcement(member: host.member, apiAddress: self.options.location.api).print()
      _ = await stop.value()
      await port.shutdown(within: Self.limit)
    }
  }

  private func configure(_ options: inout RaftHostOptions, _ logger: NodeLogger) {
    (options.server.logger, options.server.allowsOperators) = (logger, true)
    options.server.advertisedAddress = self.options.advertised
    options.server.allowsPlainText = self.options.allowsPlainText
    options.server.clusterName = self.clusterName
    self.autopilot.apply(to: &options.server)
    guard self.isSmall else { return }
    for path in [\RaftHostOptions.configuration, \.server.configuration] {
      options[keyPath: path].electionTimeoutMin = self.electionTimeout
      options[keyPath: path].electionTimeoutMax = self.electionTimeout * 9 / 5
      options[keyPath: path].snapshotAfter = 40
      options[keyPath: path].invariantChecks = .always
    }
    (options.store.segmentSize, options.logBytesMax) = (64 << 10, 256 << 10)
  }

  // MARK: Requests

  private func respond<Machine: RegisterMachine>(to request: HTTPRequest, _ host: RaftHost<Machine>)
    async -> HTTPResponse
  {
    if request.path == "/livez" || request.path == "/readyz" {
      let result = await request.path == "/livez" ? host.liveness : host.readiness
      return .text("\(result)\n", result.passes ? .ok : .serviceUnavailable)
    }
    do throws {
      let body = request.body.isEmpty ? .null : try JSONDocument(request.body).root.json()
      return .json(
        JSON.object(["Ok": try await self.perform(String(request.path), body, host)]).text())
    } catch let error as ClusterError where !error.mayHaveTakenEffect && request.method == .post {
      // To raft-kv's clients, this means that the request had no effect.
      let rejection = Envelope<JSON, WriteError>.failure(.notLeader(nil))
      return .json(String(decoding: rejection.jsonBytes(), as: UTF8.self))
    } catch {
      return .text("\(error)\n", .serviceUnavailable)
    }
  }

  private func perform<Machine: RegisterMachine>(
    _ path: String, _ body: JSON, _ host: RaftHost<Machine>
  ) async throws -> JSON {
    switch (path, body) {
    case ("/write", .object(let variant)):
      return try await self.write(variant["Set"] ?? variant["CompareAndSet"] ?? .null, host)
    case (_, .string(let key)):
      let consistency: ReadConsistency =
        switch path {
        case "/local_read": .local
        case "/lease_read": .linearizable(.lease)
        default: .linearizable
        }
      let group = try await self.group(of: key, host)
      let register = try await Machine.register(key, at: group, consistency, within: Self.limit)
      return ["value": register.json]
    case ("/status", _):
      let status = await host.status
      let counts = [
        status.replicaCount, status.leaderCount, status.awakeCount, status.problemCount,
      ]
      let problem = status.groups.first.flatMap { group in
        group.problem.map { "\(group.name): \($0)" }
      }
      return [
        "counts": .array(counts.map { .number(JSONNumber($0)) }),
        "problem": (status.readiness.passes ? problem : "\(status.readiness)").map(JSON.string)
          ?? .null,
      ]
    case ("/create", _):
      try await self.forEachGroup { try await host.createGroup($0, within: .seconds(120)) }
    case ("/write-directory", _):
      // The group exists, so the command changes nothing.
      try await host.createGroup("g0", within: Self.limit)
    case ("/write-all", _):
      try await self.forEachGroup {
        let group = try await host.group($0, within: .seconds(120))
        _ = try await Machine.write(.init(key: "all", value: ""), at: group, within: .seconds(120))
      }
    case ("/keys", _):
      return try await self.keys(host)
    case ("/move", .array(let items)):
      let numbers = try JSONDocument(Array(JSON.array(items).text().utf8)).root.elements().map {
        try $0.uint64()
      }
      try await host.moveGroup(
        "g\(numbers[0])", to: numbers[1...].map { NodeID($0) }, within: Self.limit)
    case ("/drain", .number(let number)), ("/resume", .number(let number)):
      let id = NodeID(UInt64("\(number)") ?? 0)
      try await path == "/drain" ? host.drainServer(id, within: Self.limit) : host.resumeServer(id)
    default:
      throw Failure(.usage, "no such request")
    }
    return .null
  }

  private func write<Machine: RegisterMachine>(_ command: JSON, _ host: RaftHost<Machine>)
    async throws -> JSON
  {
    guard case .object(let members) = command, case .string(let key)? = members["key"],
      case .string(let value)? = members["value"]
    else { throw Failure(.usage, "no such command") }
    let expected = members["expected_version"].flatMap { UInt64($0.text()) }
    let version = try await Machine.write(
      .init(key: key, value: value, expected: expected), at: self.group(of: key, host),
      within: Self.limit)
    let position: JSON = [
      "leader_id": ["term": 0, "node_id": 0], "index": .number(JSONNumber(version ?? 0)),
    ]
    let written = version.map { Registers.Register(value: "", version: $0) }
    return ["log_id": position, "data": ["value": written.json], "membership": .null]
  }

  /// The keys of all replicas here, by group, as pairs: a `JSONObject` is too slow for many members.
  private func keys<Machine: RegisterMachine>(_ host: RaftHost<Machine>) async throws -> JSON {
    var groups: JSONObject = [:]
    for group in await host.status.groups where group.servers.contains(host.member.id) {
      let registers = try await Machine.registers(at: host.group(group.name))
      groups[group.name] = .array(registers.map { [.string($0), Optional($1).json] })
    }
    return .object(groups)
  }

  private func group<Machine: RegisterMachine>(of key: String, _ host: RaftHost<Machine>)
    async throws -> RaftServer<Machine>
  {
    let number = key.utf8.reversed().reduce(0) {
      ($0 * 64 + (Self.digits.firstIndex(of: $1) ?? 0)) % self.groups
    }
    return try await host.group("g\(number)", within: Self.limit)
  }

  private func forEachGroup(_ body: @escaping @Sendable (String) async throws -> Void) async throws
  {
    try await withThrowingTaskGroup(of: Void.self) { group in
      for number in 0..<self.groups {
        if number >= 512 { try await group.next() }
        group.addTask { try await body("g\(number)") }
      }
      try await group.waitForAll()
    }
  }
}

extension Registers.Register? {
  fileprivate var json: JSON {
    self.map { ["value": .string($0.value), "version": .number(JSONNumber($0.version))] } ?? .null
  }
}

/// The response of a ``GroupServer`` to `/status`.
package struct GroupServerStatus: Sendable {
  /// Its replicas, those that lead, and those that are not silent.
  package let replicas: Int, leaders: Int, awake: Int
  /// Why it is not ready, or the worst problem of a group.
  package let problem: String?

  /// Reads the body of the response.
  package init?(_ body: [UInt8]?) {
    guard let root = try? JSONDocument(body ?? []).root["Ok"],
      let counts = try? root["counts"].elements().map({ try $0.int() })
    else { return nil }
    (self.replicas, self.leaders, self.awake) = (counts[0], counts[1], counts[2])
    self.problem = try? root["problem"].string()
  }
}
