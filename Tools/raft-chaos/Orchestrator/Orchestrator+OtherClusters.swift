import RaftCommandLine
import RaftHTTP
import RaftServing

// Operations with a second deployment, whose writes must never reach production.
extension Orchestrator {
  /// How long servers get to do harm; on a slow machine they do less, but no verdict is wrong.
  private static let exposure = Duration.milliseconds(1500)

  /// Lets time pass while the servers run, and repeats the check.
  func watch(_ check: () async throws -> Void = {}) async throws(Failure) {
    let end = ContinuousClock.now + Self.exposure
    try await self.production.wait(for: "the clock") {
      try await check()
      return .now < end ? "it is too early" : nil
    }
  }

  /// Creates a deployment with a name of its own, or with production's settings copied.
  private func deployment(_ kind: String, reusing addresses: [SocketAddress] = [])
    throws(Failure) -> Deployment
  {
    let label = "\(kind)\(self.round.number)"
    let name = self.randomBool() ? label : self.production.clusterName
    self.report("\(label) has \(name.map { "the cluster name \($0)" } ?? "no cluster name")")
    return try Deployment(label, clusterName: name, at: self.site, reusing: addresses)
  }

  /// Starts a deployment, which may decline to run, and runs the body while its clients write.
  private func run(_ other: Deployment, _ body: () async throws -> Void) async throws(Failure) {
    let stopped = other.servers.filter { !$0.isRunning }
    try await other.start(stopped)
    for server in stopped { _ = await server.child?.line(within: self.site.options.timeout) }
    try await other.clients.run(during: body)
  }

  private func delete(_ other: Deployment) async throws(Failure) {
    while !other.servers.isEmpty { try await other.deleteLast() }
  }

  /// Waits until production's running servers are ready and take writes beside another deployment.
  private func requireService(beside other: Deployment) async throws(Failure) {
    try await self.watch()
    try await self.production.waitForWrites("while \(other.label) runs")
    try await self.production.waitUntilReady()
  }

  /// Starts copies of the volumes at other addresses, and restarts production beside them.
  func clone() async throws(Failure) {
    let clones = try self.deployment("clone")
    for (original, clone) in zip(self.production.servers, clones.servers) {
      try await original.copyVolume(to: clone.data)
    }
    func requireIdleClones() async throws {
      for clone in clones.servers where await clones.unreadiness(of: clone) == nil {
        throw Failure(.failed, "the clone \(clone.id) is ready")
      }
      guard clones.clients.ledger.acknowledged.isEmpty else {
        throw Failure(.failed, "a clone has acknowledged a write")
      }
    }
    try await self.run(clones) {
      try await self.watch(requireIdleClones)
      try await self.outage(gracefully: false) { try await self.watch(requireIdleClones) }
      try await self.production.waitUntilReady()
      try await self.production.waitForWrites("while \(clones.label) runs")
      try await requireIdleClones()
    }
    try await self.delete(clones)
  }

  /// Gives the address of a stopped server to an empty one with other peers.
  func startStranger() async throws(Failure) {
    let server = self.shuffled()[0]
    try await self.stop(server, gracefully: self.randomBool())
    let strangers = try self.deployment("stranger", reusing: [server.raft])
    try await self.run(strangers) {
      try await self.requireService(beside: strangers)
      // That is no violation: on a slow machine, production's claim may come after the bootstrap.
      // Servers with another cluster name ignore the claim.
      let hasSameName = strangers.clusterName == self.production.clusterName
      if hasSameName, await strangers.unreadiness(of: strangers.servers[1]) == nil {
        self.site.count("clusters bootstrapped at a claimed address")
      }
    }
    try await self.delete(strangers)
    try await self.production.start([server])
  }

  /// Grows into an address that a running cluster claims, and then gives it back for a while.
  func shareAddress() async throws(Failure) {
    let (production, size) = (self.production, self.production.servers.count)
    let neighbors = try self.deployment("neighbor", reusing: [production.addresses[size]])
    try await neighbors.form()
    try await neighbors.stop([neighbors.servers[0]], gracefully: self.randomBool())
    let server = try production.add()
    self.report("\(server.id) starts at the address of \(neighbors.servers[0].id)")
    try await production.start([server])
    _ = try await production.id(of: server)
    try await self.watch()
    try await neighbors.waitForWrites("while \(server.id) has the address of a member")
    try await neighbors.waitUntilReady()
    // The newcomer may wait for as long as both clusters claim it.
    try await neighbors.stop(neighbors.running, gracefully: false)
    try await production.waitUntilReady()
    try await self.moveGroups(to: [server])
    try await self.stop(server, gracefully: self.randomBool())
    self.report("\(neighbors.servers[0].id) returns to its address")
    try await self.run(neighbors) { try await self.requireService(beside: neighbors) }
    try await neighbors.verify()
    try await self.delete(neighbors)
    try await production.start([server])
    try await self.scale(to: size)
  }
}
