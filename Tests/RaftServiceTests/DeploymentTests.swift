import RaftConcurrency
import RaftHTTP
import RaftServing
import TestPace
import Testing

@testable import RaftService

@Suite("Settings from the environment")
struct ServerEnvironmentTests {
  private static let least = [
    "RAFT_ADDRESS": "0.0.0.0:7200", "RAFT_DIRECTORY": "/data", "RAFT_PEERS": "a:7200, b:7200,",
  ]

  private static func read(_ more: [String: String]) throws(ClusterError) -> ServerEnvironment {
    try ServerEnvironment(variables: Self.least.merging(more) { $1 })
  }

  @Test("Each variable sets its option, also with the line ends and letter case of other systems")
  func values() throws {
    let environment = try Self.read([
      "RAFT_ID": "7\r", "RAFT_PROBE_ADDRESS": "[::]:9200", "RAFT_ADVERTISED_ADDRESS": " a:7200",
      "RAFT_CLUSTER_NAME": "orders\r", "RAFT_ZONE": "west", "RAFT_RESTORE": "/b/my backup",
      "RAFT_BACKUP_DIRECTORY": "/b", "RAFT_BACKUP_INTERVAL": "2H", "RAFT_BACKUPS_KEPT": "3",
      "RAFT_BACKUP_LOG_INTERVAL": "10s", "RAFT_ALLOW_OPERATORS": "True", "RAFT_ALLOW_CLIENTS": "1",
      "RAFT_SHUTDOWN_DELAY": "500ms", "RAFT_LOG_LEVEL": "ERROR", "RAFT_LOG_FORMAT": "json",
      "RAFT_SLOW_CALL_THRESHOLD": "250ms",
    ])
    var options = ServerOptions(address: environment.address)
    environment.configure(&options)
    #expect(environment.peers == ["a:7200", "b:7200"] && environment.directory == "/data")
    #expect(environment.id == 7 && environment.probeAddress == "[::]:9200")
    #expect(options.advertisedAddress == "a:7200" && options.clusterName == "orders")
    #expect(options.zone == "west" && options.restore == "/b/my backup")
    #expect(
      options.backups
        == BackupSchedule(in: "/b", every: .seconds(7200), keeping: 3, logEvery: .seconds(10)))
    #expect(options.allowsOperators && options.allowsClients)
    #expect(options.slowCallThreshold == .milliseconds(250))
    #expect(options.shutdownDelay == .milliseconds(500) && options.logger.level == .error)
  }

  @Test(
    "The upload and the retentions are read as people write them",
    arguments: ["7d", "1w", "7 days", "1 Week\r", "168h"])
  func uploadAndRetention(week: String) throws {
    let warnings: Guarded<Int> = Guarded(0)
    var options: ServerOptions = ServerOptions(address: "a:1")
    options.logger = NodeLogger { _ in warnings.withLock { $0 += 1 } }
    try Self.read([
      "RAFT_BACKUP_DIRECTORY": "/b", "RAFT_BACKUP_LOG_INTERVAL": "10s",
      "RAFT_BACKUP_LOG_RETENTION": week, "RAFT_BACKUP_DAILY_RETENTION": "30d",
      "RAFT_BACKUP_COMMAND": "'/my tools/put' %p 'b:%f'\r",
    ]).configure(&options)
    var expected: BackupSchedule = BackupSchedule(in: "/b", logEvery: .seconds(10))
    expected.logRetention = .seconds(7 * 86400)
    expected.dailyRetention = .seconds(30 * 86400)
    expected.upload = try BackupUpload(command: ["/my tools/put", "%p", "b:%f"])
    #expect(options.backups == expected)
    #expect(warnings.withLock { $0 } == 0)
  }

  private static func hostOptions(_ variables: [String: String]) throws -> RaftHostOptions {
    let environment: ServerEnvironment = try Self.read(variables)
    return try RaftHostOptions("a:1", "/data", peers: environment.peers, environment.configure)
  }

  @Test("A host gets the variables of a server and its own, and keeps the other defaults")
  func host() throws {
    let options: RaftHostOptions = try Self.hostOptions([
      "RAFT_ZONE": "west", "RAFT_REPLICA_COUNT": "5\r", "RAFT_MEMORY_BYTES_MAX": "1GiB",
      "RAFT_LOG_BYTES_MAX": "128MiB", "RAFT_OPEN_DATABASES_MAX": "100",
    ])
    #expect(options.server.zone == "west" && options.replicaCount == 5)
    #expect(options.memoryBytesMax == 1 << 30 && options.logBytesMax == 128 << 20)
    #expect(options.openDatabasesMax == 100)
    let plain: RaftHostOptions = try Self.hostOptions([:])
    #expect(!plain.hasChosenReplicaCount && plain.memoryBytesMax == 256 << 20)
  }

  @Test(
    "A size is read as people write it",
    arguments: [
      ("536870912", 1 << 29), ("512Mi", 1 << 29), ("512 mib\r", 1 << 29), ("0.5GiB", 1 << 29),
      ("2GB", 2_000_000_000), ("500M", 500_000_000), ("1000B", 1000),
    ])
  func size(text: String, byteCount: Int) throws {
    #expect(try Self.hostOptions(["RAFT_LOG_BYTES_MAX": text]).logBytesMax == byteCount)
  }

  @Test("The options of a server report a variable that only a host has")
  func hostVariableAtServer() throws {
    let names: Guarded<[String?]> = Guarded([])
    var options: ServerOptions = ServerOptions(address: "a:1")
    options.logger = NodeLogger { record in names.withLock { $0.append(record.fields["name"]) } }
    let configure = try Self.read(["RAFT_REPLICA_COUNT": "5", "RAFT_ZONE": "a"]).configure
    configure(&options)
    #expect(names.withLock { $0 } == ["RAFT_REPLICA_COUNT"])
  }

  @Test("A retention of the log needs its interval")
  func retentionWithoutLog() {
    let error: ClusterError? = #expect(throws: ClusterError.self) {
      try Self.read(["RAFT_BACKUP_DIRECTORY": "/b", "RAFT_BACKUP_LOG_RETENTION": "7d"])
    }
    #expect(error?.message.hasPrefix("RAFT_BACKUP_LOG_INTERVAL is not set") == true)
  }

  @Test("Options without a variable stay, and a mistyped name is logged")
  func others() throws {
    let names = Guarded<[String?]>([])
    var options = ServerOptions(address: "a:1")
    (options.clusterName, options.allowsClients) = ("own", true)
    options.logger = NodeLogger { record in names.withLock { $0.append(record.fields["name"]) } }
    try Self.read([
      "RAFT_TSL": "/tls", "RAFT_PORT": "tcp://10.0.0.1:1", "RAFT_SERVICE_HOST": "",
      "RAFTCTL_TLS": "",
    ]).configure(&options)
    #expect(options.clusterName == "own" && options.allowsClients && !options.allowsOperators)
    #expect(names.withLock { $0 } == ["RAFT_TSL"])
  }

  @Test("A name keeps its quotes, since a cluster may have stored it, and causes a warning")
  func quotes() throws {
    let names: Guarded<[String?]> = Guarded([])
    var options: ServerOptions = ServerOptions(address: "a:1")
    options.logger = NodeLogger { record in names.withLock { $0.append(record.fields["name"]) } }
    try Self.read(["RAFT_ZONE": "\"a\"", "RAFT_CLUSTER_NAME": "o'clock"]).configure(&options)
    #expect(options.zone == "\"a\"" && names.withLock { $0 } == ["RAFT_ZONE"])
  }

  @Test(
    "A wrong variable is named",
    arguments: [
      ("RAFT_TLS", "", "RAFT_TLS is empty"), ("RAFT_TLS", "/nowhere", "RAFT_TLS "),
      ("RAFT_TLS_MEMBERS", "a", "RAFT_TLS is not set"), ("RAFT_TLS_MODE", "on", "allow or prefer"),
      ("RAFT_DIRECTORY", "\"/data\"", "RAFT_DIRECTORY must be a path without quotes"),
      ("RAFT_DIRECTORY", "/data  # on the volume", "RAFT_DIRECTORY must be a path without"),
      ("RAFT_BACKUP_DIRECTORY", "'/b'", "RAFT_BACKUP_DIRECTORY must be a path without quotes"),
      ("RAFT_PEERS", "\"a:1,b:1\"", "RAFT_PEERS must be"),
      ("RAFT_PEERS", "a:1,b", "RAFT_PEERS must be"),
      ("RAFT_ADDRESS", "7200", "RAFT_ADDRESS must be"),
      ("RAFT_SHUTDOWN_DELAY", "5000", "such as 30s"),
      ("RAFT_ALLOW_CLIENTS", "maybe", "true or false"),
      ("RAFT_BACKUP_COMMAND", "cp %p /a", "RAFT_BACKUP_DIRECTORY is not set"),
      ("RAFT_BACKUP_COMMAND", "\"cp %p /a\"", "RAFT_BACKUP_COMMAND cannot be used: the whole"),
      ("RAFT_BACKUP_DAILY_RETENTION", "4w", "RAFT_BACKUP_DIRECTORY is not set"),
      ("RAFT_BACKUP_LOG_RETENTION", "7", "such as 7d"),
      ("RAFT_REPLICA_COUNT", "0", "RAFT_REPLICA_COUNT must be a number from 1 on"),
      ("RAFT_MEMORY_BYTES_MAX", "1,5GB", "such as 512MiB"),
      ("RAFT_MEMORY_BYTES_MAX", "99999999999TiB", "such as 512MiB"),
      ("RAFT_LOG_BYTES_MAX", "-1", "such as 512MiB"),
      ("RAFT_BACKUPS_KEPT", "3", "RAFT_BACKUP_DIRECTORY is not set"), ("RAFT_ID", "-1", "a number"),
    ])
  func mistakes(name: String, value: String, expected: String) {
    let error = #expect(throws: ClusterError.self) { try Self.read([name: value]) }
    #expect(error?.message.contains(expected) == true, "\(String(describing: error))")
  }

  @Test("Another prefix has its own variables")
  func prefix() {
    let error = #expect(throws: ClusterError.self) {
      try ServerEnvironment(prefix: "ORDERS_", variables: Self.least)
    }
    #expect(error?.message == "ORDERS_ADDRESS is not set")
  }
}

@Suite("The port for probes and metrics", .realTime, .timeLimit(.minutes(5)))
struct MonitoringPortTests {
  private static func get(_ path: String, at address: String) async throws -> HTTPResponse {
    try await EventLoop.with { loop in
      try await HTTPClient(on: loop)
        .send(HTTPRequest(.get, path), to: SocketAddress(parsing: address), within: .generous)
    }
  }

  @Test("A server is alive without its peers, ready with them, and closes the port at its end")
  func server() async throws {
    try await LoopbackSite.with { site in
      let first = try await site.start(Entries(), in: "data", at: 0, of: 2).server
      let address = try await first.serveProbesAndMetrics(at: "127.0.0.1:0")
      await #expect(throws: SocketError.self) { try await first.serveProbesAndMetrics(at: address) }
      #expect(try await Self.get("/livez", at: address).text == "ok\n")
      #expect(try await Self.get("/readyz", at: address).status == .serviceUnavailable)
      #expect(try await Self.get("/other", at: address).status == .notFound)

      _ = try await site.start(Entries(), in: "data", at: 1, of: 2)
      try await LoopbackSite.until { try await Self.get("/readyz", at: address).status == .ok }
      let metrics = try await Self.get("/metrics", at: address)
      #expect(metrics.text.contains("\nraft_ready "))
      #expect(metrics.headers["content-type"]?.contains("version=0.0.4") == true)

      try await site.stop(0)
      try await LoopbackSite.until { (try? await Self.get("/livez", at: address)) == nil }
    }
  }

  @Test("A host serves those of all its groups")
  func host() async throws {
    try await LoopbackCluster<RaftHost<Entries>>.run(addresses: 1) { cluster in
      let host = try await cluster.startHosts { _ in Entries() }[0]
      let address = try await host.serveProbesAndMetrics(at: "127.0.0.1:0")
      try await host.createGroup("a", within: .generous)
      let group = try await host.group("a", within: .generous)
      #expect(try await Self.get("/metrics", at: address).text.contains("\nraft_groups 1\n"))
      await #expect(throws: ClusterError.self) {
        try await group.serveProbesAndMetrics(at: "127.0.0.1:0")
      }
    }
  }
}
