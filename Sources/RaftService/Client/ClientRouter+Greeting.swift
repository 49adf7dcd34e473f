import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport

// Finds out whether a server can be reached.
extension ClientRouter {
  /// How long a request waits for an address that may exist only inside the servers' network.
  private static let unprovenLimit = Duration.milliseconds(200)

  /// Greets a server unless it has responded recently; so one that hangs puts no write in doubt.
  func reach(_ address: String, isForQuery: Bool, within limit: Duration) async throws(Failure)
    -> ServerList.Session
  {
    let session: ServerList.Session? = self.route.withLock {
      $0.session(with: address, isForQuery: isForQuery, at: self.clock.now())
    }
    if let session { return session }
    let isUnproven: Bool = self.servers.withLock { $0.isUnproven(address) }
    guard isUnproven else { return try await self.greetTogether(address, within: limit) }
    let (greets, waits) = self.servers.withLock { $0.plan(for: address, at: self.clock.now()) }
    // The greeting goes on, so that a later round finds a distant server.
    let result = greets ? self.greetAside(address) : nil
    if waits {
      let limit = min(limit, Self.unprovenLimit)
      if let result = await result?.value(within: limit, on: self.clock) { return try result.get() }
      self.servers.withLock { $0.noteSlow(address, at: self.clock.now()) }
    }
    throw Failure(cause: .noRoute, error: ClusterError(.unavailable, "\(address) does not respond"))
  }

  /// Shares a greeting with other requests, since a burst of them would overload the server.
  private func greetTogether(_ address: String, within limit: Duration) async throws(Failure)
    -> ServerList.Session
  {
    // Each request that waits has at least the time of the greeting, and none can shorten that.
    guard limit == Self.firstLimit else { return try await self.greet(address, within: limit) }
    let result = await self.greetings.join(address, on: self.clock) {
      do throws(Failure) { return .success(try await self.greet(address, within: limit)) } catch {
        return .failure(error)
      }
    }.value()
    if let result { return try result.get() }
    throw Failure(cause: .silence, error: ClusterError(.unavailable, "the task was cancelled"))
  }

  private func greetAside(_ address: String) -> Promise<Result<ServerList.Session, Failure>> {
    let result = Promise<Result<ServerList.Session, Failure>>()
    Task(executorPreference: self.clock.taskExecutor) {
      do throws(Failure) {
        result.fulfill(.success(try await self.greet(address, within: Self.firstLimit)))
      } catch {
        // Whoever else has that address must not speak for the cluster.
        let isStranger = error.cause == .rejection || error.cause == .final
        result.fulfill(.failure(isStranger ? Failure(cause: .noRoute, error: error.error) : error))
      }
    }
    return result
  }

  private func requestGreeting(_ address: String, within limit: Duration, asksHost: Bool = false)
    async throws(Failure)
    -> ServerList.Session
  {
    let bytes: [UInt8]
    do {
      bytes = try await self.send(
        .greet, [], to: address, within: limit, overFrames: true, asksHost: asksHost)
    } catch {
      self.noteGreeting(of: address, isSilent: error.cause == .silence, within: limit)
      throw error
    }
    self.noteGreeting(of: address, isSilent: false, within: limit)
    guard let greeting: ClientGreeting = try? bytes.decoded() else {
      throw Failure(.malformed("it is not a greeting"), at: address)
    }
    return ServerList.Session(greeting: greeting, receivedAt: self.clock.now())
  }

  /// Tells the other groups whether a host responds, which it does in time unless the group's replica is still starting.
  private func noteGreeting(of address: String, isSilent: Bool, within limit: Duration) {
    guard self.target.group != nil else { return }
    guard isSilent else { return self.servers.withLock { $0.noteResponse(of: address) } }
    // A caller that gives up early shows nothing about the host.
    guard limit >= Self.firstLimit, !Task.isCancelled else { return }
    self.servers.withLock { $0.noteSilence(of: address) }
  }

  func greet(_ address: String, within limit: Duration) async throws(Failure)
    -> ServerList.Session
  {
    let session = try await self.requestGreeting(address, within: limit)
    guard self.servers.withLock({ $0.begin(session, with: address) }) else {
      // A balancer may give another connection to another server.
      self.connections.leaveConnection(to: address)
      throw Failure(.otherCluster, from: address)
    }
    self.followServers()
    self.route.withLock { $0.begin(session, with: address) }
    self.shared.followMembers(through: self)
    return session
  }

  /// Asks a server for the members, unless a request has just done so.
  ///
  /// The greeting begins no session. A request greets a server itself, so that one which has hung since puts no write in
  /// doubt.
  func askForMembers() async {
    self.followServers()
    let known: [String] = self.route.withLock { $0.addresses }
    let addresses: [String] = self.servers.withLock {
      $0.addressesToAsk(among: known, at: self.clock.now())
    }
    for address in addresses where !Task.isCancelled {
      // The group may have been removed, and the client's other groups still need the hosts.
      let session: ServerList.Session? = try? await self.requestGreeting(
        address, within: Self.firstLimit, asksHost: self.target.group != nil)
      guard let session else { continue }
      if self.servers.withLock({ $0.noteMembers(in: session, of: address) }) { return }
    }
  }

  /// Greets the leader beside the writes, which go there only once it has responded.
  func probe(leader address: String) {
    guard self.route.withLock({ $0.shouldProbe(address, at: self.clock.now()) }) else { return }
    Task(executorPreference: self.clock.taskExecutor) {
      guard (try? await self.greet(address, within: Self.firstLimit)) != nil else { return }
      self.route.withLock { $0.noteReached(leader: address) }
    }
  }
}
