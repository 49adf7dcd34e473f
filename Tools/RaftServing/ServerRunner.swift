package import Raft
package import RaftCommandLine
package import RaftConcurrency
package import RaftHTTP
import RaftHTTPTransport
package import RaftJSON
package import RaftService
import RaftTCPTransport

/// The addresses of a server that is ready.
package struct Announcement: Sendable {
  /// The server as a member of a cluster.
  package let member: Member
  /// Where clients reach it.
  package let apiAddress: SocketAddress

  /// Writes the ready line to standard output, with further members.
  package func print(adding members: KeyValuePairs<String, JSON> = [:]) {
    var ready: JSONObject = [
      "id": .number(JSONNumber(self.member.id.rawValue)), "api_addr": .string("\(self.apiAddress)"),
      "raft_addr": .string(self.member.address),
    ]
    for (name, value) in members { ready[name] = value }
    Output.write(JSON.object(["ready": .object(ready)]).text() + "\n")
  }
}

/// What a program adds to its server.
package struct HostedService: Sendable {
  fileprivate let respond: @Sendable (HTTPRequest) async -> HTTPResponse
  /// Responds to the requests that ``ServerRunner/isBatched`` selects.
  package var respondToBatch: (@Sendable ([HTTPRequest]) async -> [HTTPResponse?])?
  /// Work beside the node; the server stops when the first of them ends.
  package var tasks: [@Sendable () async throws -> Void] = []
  /// Called before the API port is drained.
  package var willStop: @Sendable () -> Void = {}

  /// Creates a service with the handler of its API port.
  package init(respond: @escaping @Sendable (HTTPRequest) async -> HTTPResponse) {
    self.respond = respond
  }
}

/// A `RaftServer` with a port for clients, as the programs run it.
package struct ServerRunner: Sendable {
  /// The settings of the server.
  package var settings: ServerOptions
  /// The limits of the API port.
  package var api = HTTPServer.Configuration()
  /// The limits of the server's own requests to the API ports of others.
  package var client = HTTPClient.Configuration()
  /// The thread of the API port; by default that of the node, which then runs the handlers too.
  package var loop: EventLoop?
  /// The certificates and the rights of clients.
  package let security: SecurityOptions.Parts
  /// The longest time for a write that the service forwards; `nil` if it forwards none.
  package var forwardTimeout: Duration?
  /// Which requests go to ``HostedService/respondToBatch``; `nil` for none.
  package var isBatched: (@Sendable (HTTPRequest) -> Bool)?
  private let options: any HostOptions

  /// The least time that requests in flight get when the server stops.
  private static let drainTimeout: Duration = .seconds(2)

  /// Reads the certificates, the rights of clients, and new addresses in the data directory.
  package init(_ options: any HostOptions, data: String?, logger: NodeLogger) throws(Failure) {
    self.options = options
    self.security = try options.security.open {
      logger.log(.warning, "security files changed", ["result": $0])
    }
    self.settings = ServerOptions(address: "\(options.raft.listening)")
    self.settings.advertisedAddress = options.raft.advertised.map { "\($0)" }
    self.settings.configuration = options.configuration
    self.settings.transport.usesFrames = options.transport == .tcp
    self.settings.transport.security = self.security.connections
    self.settings.allowsPlainText = options.security.allowsPlainText
    self.settings.logger = logger
    self.settings.shutdownDelay = options.shutdownDelay
    guard let file = data.map(RelocationFile.init) else { return }
    self.settings.relocation = try file.read()
    // A file that stays has no effect, since the membership no longer has the old addresses.
    self.settings.onRelocated = { try? file.remove() }
  }

  /// Runs a server until `stop` is kept; returns when all its parts have ended.
  ///
  /// - Parameters:
  ///   - stop: Kept when the server shall stop.
  ///   - whenReady: Called once, when both ports are open and the stores have been read.
  ///   - makeServer: Creates the server with ``settings``.
  ///   - makeService: Creates the service from the server, its description with the actual ports, a
  ///     client, and the API port.
  /// - Throws: ``Failure`` if a port cannot be opened; the error of the node or of a task.
  package func run<Machine>(
    until stop: Promise<ExitCode>, whenReady: @escaping @Sendable (Announcement) -> Void,
    server makeServer: (ServerOptions) async throws -> RaftServer<Machine>,
    service makeService: (RaftServer<Machine>, Member, HTTPClient, HTTPServer) -> HostedService
  ) async throws {
    let server: RaftServer<Machine>
    do {
      server = try await makeServer(self.settings)
    } catch let error as TCPTransportError {
      throw Failure(.unusable, "--raft-addr: \(error)")
    }
    guard let loop = self.loop ?? server.executor as? EventLoop else {
      preconditionFailure("the server's executor is not an event loop")
    }
    // The service needs the actual ports, which are known only when both are open.
    let started = Promise<HostedService>()
    let port: HTTPServer
    do {
      port = try await HTTPServer.bind(
        to: self.options.api.listening, on: loop, self.portSettings(on: loop, for: started)
      ) { request in
        guard !Self.isProbe(request) else { return await Self.probe(server, request) }
        if server.node.isRepairingAtStart, !request.path.hasPrefix("/metrics") {
          return await Self.probe(server, request)
        }
        return await started.current?.respond(request) ?? .text("not ready\n", .serviceUnavailable)
      }
    } catch {
      await server.shutdown()
      throw Failure(.unusable, "--api-addr: \(error)")
    }
    if self.security.connections == nil, !self.settings.allowsPlainText,
      let objection = port.address.objectionToPlainText
    {
      await port.shutdown(within: .zero)
      await server.shutdown()
      throw Failure(.unusable, "--api-addr: \(objection)")
    }
    let ready = self.announcement(of: server, port)
    server.describe(ready.member.metadata)
    let http = HTTPClient(on: loop, self.security.client(self.client))
    var made = makeService(server, ready.member, http, port)
    if let respond = made.respondToBatch {
      made.respondToBatch = {
        server.node.isRepairingAtStart ? $0.map { _ in nil } : await respond($0)
      }
    }
    let service = made
    started.fulfill(service)
    let failure = Promise<any Error>()
    try await server.run {
      // In tasks of their own, which go on when the server cancels this one in order to drain it.
      let tasks = Task {
        let isStarted = await Self.waitForStart(of: server, until: stop) {
          self.settings.logger.log(
            .info, "server ready", ["api": ready.apiAddress, "raft": ready.member.address])
          whenReady(ready)
        }
        guard isStarted else { return }
        await withTaskGroup(of: Void.self) { group in
          for task in service.tasks {
            group.addTask { do { try await task() } catch { failure.fulfill(error) } }
          }
          group.addTask { _ = await stop.value() }
          await group.next()
          await server.shutdown()
        }
      }
      _ = await Promise<Void>().value()
      await Task { await self.drain(server.node, service, port) }.value
      tasks.cancel()
      await tasks.value
      await http.close()
    }
    if let failure = failure.current { throw failure }
  }

  /// Waits until the node has read its stores; `false` if it stops first.
  ///
  /// A server that waits long for a repair is announced meanwhile, so that its peers get started.
  private static func waitForStart<Machine>(
    of server: RaftServer<Machine>, until stop: Promise<ExitCode>,
    announce: @escaping @Sendable () -> Void
  ) async -> Bool {
    let watch = Task {
      var isAnnounced = false
      while await stop.value(within: .seconds(2)) == nil {
        if Task.isCancelled { return isAnnounced }
        if server.node.isRepairingAtStart, !exchange(&isAnnounced, with: true) { announce() }
      }
      await server.shutdown()
      return isAnnounced
    }
    let isStarted = (try? await server.node.isInitialized) != nil
    watch.cancel()
    if await !watch.value, isStarted { announce() }
    return isStarted
  }

  /// Stands in for a server that cannot start yet: it is alive, and rejects requests with the reason.
  package func standBy(
    as id: NodeID, until end: Promise<Void>, whenReady: (Announcement) -> Void,
    reason: @escaping @Sendable () -> String
  ) async {
    guard let loop = try? EventLoop.start(named: "raft-standby") else { return }
    do {
      let port = try await HTTPServer.bind(
        to: self.options.api.listening, on: loop, self.portSettings(on: loop, for: Promise())
      ) { $0.path == "/livez" ? .text("ok\n") : .text("\(reason())\n", .serviceUnavailable) }
      let member = Member(id: id, address: self.settings.advertisedAddress ?? self.settings.address)
      whenReady(
        Announcement(
          member: member, apiAddress: self.options.api.announced(from: port.address.port)))
      await end.wait()
      await port.shutdown(within: Self.drainTimeout)
    } catch {
      self.settings.logger.log(.warning, "port is unreachable", ["reason": error])
    }
    await loop.shutdown()
  }

  private func portSettings(on loop: EventLoop, for service: Promise<HostedService>)
    -> HTTPServer.Configuration
  {
    var api = self.api
    api.batching = self.isBatched.map { isBatched in
      HTTPServer.Batching(includes: isBatched) { requests in
        await service.current?.respondToBatch?(requests) ?? requests.map { _ in nil }
      }
    }
    let addresses = [self.options.api, self.options.raft].flatMap { [$0.listening, $0.advertised] }
    api.browserGuard = HTTPServer.BrowserGuard(
      names: addresses.compactMap { $0?.host } + self.options.security.browserNames)
    api.security = self.security.connections
    // The screen checks certificates and tokens, and probes have neither.
    if api.screen != nil { api.clientCertificate = .optional }
    if self.loop == nil { api.handlerExecutor = loop }
    if let screen = api.screen {
      api.screen = { Self.isProbe($0) ? .limit(bodyBytes: 0) : screen($0) }
    }
    return api
  }

  private static func isProbe(_ request: HTTPRequest) -> Bool {
    guard request.method == .get || request.method == .head else { return false }
    return request.path == "/livez" || request.path == "/readyz"
  }

  private static func probe<Machine>(
    _ server: RaftServer<Machine>, _ request: HTTPRequest
  ) async -> HTTPResponse {
    let result = await request.path == "/livez" ? server.liveness : server.readiness
    return .text("\(result)\n", result.passes ? .ok : .serviceUnavailable)
  }

  private func announcement<Machine>(
    of server: RaftServer<Machine>, _ port: HTTPServer
  ) -> Announcement {
    for warning in ServedAddress.warnings(
      (self.options.api, "\(port.address)"), (self.options.raft, server.listeningAddress))
    {
      self.settings.logger.log(.warning, "port is unreachable", ["reason": warning])
    }
    let address = self.options.api.announced(from: port.address.port)
    var member = server.member
    member.metadata[NodeInfo.apiKey] = "\(address)"
    return Announcement(member: member, apiAddress: address)
  }

  /// Closes the API port, and stops the node, which then stores a snapshot.
  ///
  /// A leader transfers its leadership first, since other servers redirect clients to its port.
  /// A node whose log is archived keeps running, since its server stops it after the last entries.
  private func drain<Machine>(
    _ node: RaftNode<Machine>, _ service: HostedService, _ port: HTTPServer
  ) async {
    service.willStop()
    node.storeSnapshotAtStop(before: node.clock.deadline(in: self.settings.drainTimeout))
    let archivesLog: Bool = self.settings.backups?.logInterval != nil
    if node.isLeader, node.voterIDs.contains(where: { $0 != node.id }) {
      if self.forwardTimeout == nil, !archivesLog {
        await node.shutdown()
      } else if node.configuration.isHandoverAtShutdownEnabled {
        // As a follower it still forwards the writes in flight.
        _ = try? await node.transferLeadership(to: nil)
      }
    }
    await port.shutdown(within: max(Self.drainTimeout, self.forwardTimeout ?? .zero))
    if !archivesLog { await node.shutdown() }
  }
}
