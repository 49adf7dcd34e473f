import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing
import SensorFleetModel

/// A fleet of processes of this program, which end with it in any case.
final class LocalFleet: Sendable {
  /// The time limit of each step.
  static let stepTimeout: Duration = .seconds(45)

  let client: FleetClient
  let http: HTTPClient
  let timeline: Timeline
  private let program: String
  /// Holds everything that the rig's processes write.
  let directory: String
  private let arguments: [String]
  let servers: ServerList<ServerID>

  init(
    _ servers: ServerList<ServerID>, program: String, directory: String, arguments: [String],
    http: HTTPClient, timeline: Timeline
  ) {
    self.servers = servers
    self.arguments = arguments
    self.program = program
    self.directory = directory
    self.http = http
    self.timeline = timeline
    self.client = FleetClient([.loopback(port: 1)], http: http, timeout: .seconds(40))
  }

  /// All servers that were started, in that order.
  var all: [FleetProcess] { self.servers.all }

  /// The running servers.
  var running: [FleetProcess] { self.all.filter { !$0.isEndExpected } }

  /// The server with this number.
  func server(_ id: ServerID) -> FleetProcess? { self.servers.server(id) }

  // MARK: Servers

  /// Starts a server; the first one founds the cluster, the others join it.
  @discardableResult
  func start(_ number: UInt64) async throws(Failure) -> FleetProcess {
    let server = try await self.servers.serve(
      ServerID(number), program: self.program, data: "\(self.directory)/server-\(number)",
      options: self.arguments,
      once: self.running.first.map { ["--join", "\($0.api)"] } ?? ["--found"])
    self.refreshClient()
    return server
  }

  /// Lets the client use the running servers.
  func refreshClient() {
    self.client.route.use(self.running.map(\.api).shuffled())
  }

  /// Starts this many servers and creates the shards.
  func form(servers count: Int, shards: Int, replicas: Int, inMotion: Int) async throws(Failure) {
    for number in 1...UInt64(count) {
      try await self.start(number)
      try await self.wait(for: "server \(number) to be in service") {
        await self.configuration()?.server(ServerID(number))?.state == .inService
      }
    }
    do throws(ClientError) {
      try await self.client.ask(
        .post, "/found",
        FoundSubcommand.request(shards: shards, replicas: replicas, inMotion: inMotion)
      ).checkForRejection()
    } catch {
      // On a busy host, the client may have repeated a request that took effect.
      guard error.description == FleetRejection.alreadyFounded.description else {
        throw Failure(.failed, "the shards could not be made: \(error)")
      }
    }
    for server in self.running {
      try await self.wait(for: "server \(server.id) to know the shards") {
        await self.client.configuration(of: server.api)?.shards.count == shards
      }
    }
  }

  /// Has a server leave the fleet, and waits until its process has ended.
  func leave(_ server: FleetProcess) async throws(Failure) {
    server.expectEnd()
    do throws(ClientError) {
      try await self.client.ask(.post, "/leave?server=\(server.id)").checkForRejection()
    } catch {
      throw Failure(.failed, "server \(server.id) may not leave: \(error)")
    }
    try await server.waitForExit(within: Self.stepTimeout)
    self.refreshClient()
  }

  /// Stops all processes gracefully, one after the other.
  func stopAll() async throws(Failure) {
    for server in self.running { try await server.stop() }
  }

  // MARK: Status

  /// The newest configuration that any server knows.
  func configuration() async -> FleetConfiguration? {
    var newest: FleetConfiguration?
    for server in self.running {
      guard let found = await self.client.configuration(of: server.api) else { continue }
      if found.changeCount >= newest?.changeCount ?? 0 { newest = found }
    }
    return newest
  }

  /// The servers with a vote, as any running server knows them; `nil` if none responds.
  func voters() async -> [ServerID]? {
    for server in self.running {
      guard
        let response = try? await self.http.send(
          HTTPRequest(.get, "/fleet"), to: server.api, within: .seconds(3)),
        let list = try? JSONDocument(response.body).root["voters"].elements()
      else { continue }
      return list.compactMap { try? ServerID(json: $0) }
    }
    return nil
  }

  /// The status of a server.
  func status(of server: FleetProcess) async -> JSONNode? {
    guard
      let response = try? await self.http.send(
        HTTPRequest(.get, "/status"), to: server.api, within: .seconds(3))
    else { return nil }
    return try? JSONDocument(response.body).root
  }

  /// The server that leads the log.
  func leader() async throws(Failure) -> FleetProcess {
    try await self.servers.find("a leader of the log", within: Self.stepTimeout) {
      for server in self.running {
        let state = try? await self.status(of: server)?["raft"]["state"].string()
        if state == "leader" { return server }
      }
      return nil
    }
  }

  /// Waits until every shard has all its replicas and none is moving.
  func settle(
    _ what: String, _ more: @escaping @Sendable (FleetConfiguration) -> Bool = { _ in true }
  )
    async throws(Failure)
  {
    try await self.wait(for: what) {
      guard let fleet = await self.configuration() else { return false }
      self.timeline.show(Self.motion(of: fleet))
      let wanted = min(
        fleet.parameters.replicas, fleet.servers.count { $0.state == .inService })
      return more(fleet)
        && fleet.shards.allSatisfy {
          $0.primary != nil && $0.filling.isEmpty && $0.inSync.count == wanted
        }
    }
  }

  /// A description of the moving shards.
  static func motion(of fleet: FleetConfiguration) -> String {
    let moves = fleet.shards.flatMap { shard in
      shard.filling.map { "\(shard.shard) to \($0.server)" }
    }
    let orphans = fleet.shards.count { $0.primary == nil }
    let states = fleet.servers.map { server in
      "\(server.id):\(fleet.shards.count { $0.inSync.contains(server.id) })"
        + (server.state == .inService ? "" : " \(server.state.rawValue)")
    }
    return "shards in sync \(states.joined(separator: ", ")); moving: "
      + (moves.isEmpty ? "none" : moves.joined(separator: ", "))
      + (orphans > 0 ? "; \(counted(orphans, "shard")) without a primary" : "")
  }

  /// Checks a condition repeatedly, since other processes cannot report changes.
  func wait(for what: String, _ condition: () async -> Bool) async throws(Failure) {
    try await self.servers.wait(for: what, within: Self.stepTimeout, condition)
  }
}
