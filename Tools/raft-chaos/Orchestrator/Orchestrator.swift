import Raft
import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing

/// Operates one cluster, and decides only by probes and documented commands.
final class Orchestrator {
  typealias Server = Deployment.Server

  let site: ChaosEnvironment
  let production: Deployment
  var random = SeededGenerator(seed: 0)
  private(set) var round: PlannedRound
  /// Copies of the volumes from the cluster's first moments, by server.
  private var oldVolumes: [String: String] = [:]

  /// Creates the servers for this round and the next ones.
  init(at site: ChaosEnvironment, from round: PlannedRound) throws(Failure) {
    (self.site, self.round) = (site, round)
    self.production = try Deployment(
      "production", clusterName: round.hasClusterName ? "production" : nil, at: site)
  }

  /// Starts the cluster.
  func deploy() async throws(Failure) {
    try await self.production.form()
    for server in self.production.servers {
      self.oldVolumes[server.id] = try await self.snapshot(of: server)
    }
  }

  /// Performs an operation under load, and checks the cluster.
  func run(_ round: PlannedRound) async throws(Failure) {
    (self.round, self.random) = (round, SeededGenerator(seed: round.seed))
    try await self.production.clients.run {
      try await self.perform(round.kind)
      try await self.production.waitUntilReady()
      if self.site.options.hasAutopilot, round.number % 5 == 1 { try await self.failZone() }
    }
    try await self.production.verify()
  }

  private func perform(_ kind: OperationKind) async throws(Failure) {
    switch kind {
    case .restart, .kill:
      for server in self.shuffled() { try await self.replace(server, gracefully: kind == .restart) }
    case .outage: try await self.outage(gracefully: self.randomBool())
    case .newDisks: try await self.replaceDisks()
    case .rollback: try await self.rollBack()
    case .clone: try await self.clone()
    case .scale:
      for size in [Clients.serversMax, 3, 4, self.randomBool() ? 3 : 4] {
        try await self.scale(to: size)
      }
    case .stranger: try await self.startStranger()
    case .neighbor: try await self.shareAddress()
    case .slowNames: try await self.slowNames()
    }
  }

  func randomBool() -> Bool { Bool.random(using: &self.random) }

  func shuffled() -> [Server] { self.production.servers.shuffled(using: &self.random) }

  func report(_ text: String) { self.site.timeline.report("  \(text)") }

  // MARK: Steps

  /// Stops a server as soon as the gate allows it.
  func stop(_ server: Server, gracefully: Bool) async throws(Failure) {
    if self.round.asksCanStop {
      let id = try await self.production.id(of: server)
      try await self.production.wait(for: "raftctl can-stop to allow \(server.id)") {
        let report = try await self.production.raftctl(["can-stop", "\(id)"])
        return report.code == .done ? nil : report.text
      }
    } else {
      try await self.production.waitUntilReady()
    }
    self.report("\(server.id) is \(gracefully ? "stopped" : "killed")")
    self.site.count("stops allowed by \(self.round.asksCanStop ? "can-stop" : "readiness")")
    try await self.production.stop([server], gracefully: gracefully)
  }

  /// Keeps a server down until the others have shown that they are a majority in every group.
  func requireMajority(without server: Server) async throws(Failure) {
    try await self.production.waitForWrites("while \(server.id) is down")
    self.site.count("majorities confirmed without a server")
  }

  /// Stops a server, changes its volume, and starts it; in half of the cases before others notice.
  private func replace(_ server: Server, gracefully: Bool, _ change: () -> Void = {})
    async throws(Failure)
  {
    try await self.stop(server, gracefully: gracefully)
    if self.randomBool() { try await self.requireMajority(without: server) }
    change()
    try await self.production.start([server])
  }

  private func snapshot(of server: Server) async throws(Failure) -> String {
    let path = "\(server.data)-snapshot-\(self.site.uniqueNumber())"
    try await server.copyVolume(to: path)
    return path
  }

  // MARK: Operations

  /// Stops all servers; one starts before the others, and is alone while `meanwhile` runs.
  func outage(gracefully: Bool, meanwhile: () async throws -> Void = {}) async throws(Failure) {
    let servers = self.shuffled()
    self.report("all are \(gracefully ? "stopped" : "killed"), and \(servers[0].id) starts first")
    try await self.production.stop(servers, gracefully: gracefully)
    try await self.production.start([servers[0]])
    _ = try await self.production.id(of: servers[0])
    try await outcome(of: meanwhile).get()
    try await self.production.start(Array(servers[1...]))
  }

  private func replaceDisks() async throws(Failure) {
    let servers = self.shuffled()
    guard !self.site.options.isAllAtOnce else {
      try await self.production.stop(servers, gracefully: false)
      for server in servers { server.emptyVolume() }
      return try await self.production.start(servers)
    }
    for server in servers {
      try await self.replace(server, gracefully: self.randomBool(), server.emptyVolume)
    }
  }

  private func rollBack() async throws(Failure) {
    let servers = self.shuffled()
    let (server, next) = (servers[0], servers[1])
    let old = self.randomBool() ? self.oldVolumes.removeValue(forKey: server.id) : nil
    let volume = if let old { old } else { try await self.snapshot(of: server) }
    try await self.production.waitForWrites("after the snapshot")
    try await self.stop(server, gracefully: self.randomBool())
    // No protocol keeps a write whose only other copy is on a server that lags, if this one forgets
    // it.
    try await self.requireMajority(without: server)
    self.report(
      "\(server.id) gets its volume from the start of the \(old == nil ? "round" : "cluster")")
    server.emptyVolume()
    try await SystemTool.run(["mv", volume, server.data])
    try await self.production.start([server])
    try await self.stop(next, gracefully: self.randomBool())
    try await self.requireMajority(without: next)
    try await self.production.start([next])
  }

  private func slowNames() async throws(Failure) {
    let names = self.site.names
    defer { (names[.hangingName], names[.lookupDelay], names[.seenHanging]) = (0, 0, 0) }
    let leader = try await self.production.waitForLeader()
    try await self.stop(leader, gracefully: false)
    names[.hangingName] = Int64(leader.raft.port)
    try await self.production.waitForWrites("while lookups of \(leader.id) hang")
    try await self.watch()
    try await self.production.waitUntilReady()
    try await self.production.waitForWrites("after lookups of \(leader.id) have hung for a while")
    self.site.count("lookups that hung", Int(names[.seenHanging]))
    (names[.hangingName], names[.lookupDelay]) = (0, 100)
    try await self.production.start([leader])
    // Which server leads is not seeded, so this may be the same one.
    try await self.replace(self.shuffled()[0], gracefully: self.randomBool())
    try await self.production.waitUntilReady()
  }

  // MARK: Scaling

  /// Adds servers all at once, or removes them one by one.
  func scale(to size: Int) async throws(Failure) {
    let (production, before) = (self.production, self.production.servers.count)
    guard size != before else { return }
    self.report("\(before) servers become \(size)")
    while production.servers.count > size { try await self.removeLast() }
    guard size > before else { return }
    while production.servers.count < size { try await production.start([production.add()]) }
    try await production.waitUntilReady()
    try await self.moveGroups(to: Array(production.servers[before...]))
  }

  /// Gives new hosts replicas of the first group, which is busy, and of two others.
  func moveGroups(to newcomers: [Server]) async throws(Failure) {
    guard let groups = self.site.options.shared.groups else { return }
    for group in Set([0, groups / 2, groups - 1]).sorted() {
      var numbers = [UInt64(group)]
      let others = self.shuffled().filter { other in !newcomers.contains { $0 === other } }
      for server in (newcomers + others).prefix(3) {
        numbers.append(try await self.production.id(of: server))
      }
      try await self.production.request("/move", .array(numbers.map { .number(JSONNumber($0)) }))
    }
  }

  private func removeLast() async throws(Failure) {
    guard let server = self.production.servers.last else { return }
    let id = try await self.production.id(of: server)
    try await self.production.waitUntilReady()
    if self.production.isOfHosts {
      try await self.production.request("/drain", .number(JSONNumber(id)))
    }
    try await self.production.wait(for: "raftctl remove to remove \(server.id)") {
      let report = try await self.site.raftctl(
        ["remove", "\(id)", ChaosEnvironment.name(of: self.production.addresses[0])])
      // An earlier attempt may have succeeded without saying so.
      return report.code == .done || report.code == .noMatch ? nil : report.text
    }
    try await self.production.stop([server], gracefully: true)
    try await self.production.deleteLast()
  }
}
