import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport

// Greets servers. A greeting is a handshake that shows that a server responds and which cluster it
// belongs to. It also reports the members, the server's clock and the features that it supports.
extension ClientRouter {
  /// How long a request waits for a learned address that the client has never reached.
  ///
  /// Such an address may be routable only inside the servers' own network.
  private static let unprovenLimit = Duration.milliseconds(200)

  /// Returns a recent session with a server, and greets the server first if there is none.
  ///
  /// A server that hangs then fails the greeting, which is harmless, instead of leaving the outcome
  /// of a write unknown.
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
    // The greeting continues in the background, so that a later round can use a distant server.
    let result = greets ? self.greetAside(address) : nil
    if waits {
      let limit = min(limit, Self.unprovenLimit)
      if let result = await result?.value(within: limit, on: self.clock) { return try result.get() }
      self.servers.withLock { $0.noteSlow(address, at: self.clock.now()) }
    }
    throw Failure(cause: .noRoute, error: ClusterError(.unavailable, "\(address) does not respond"))
  }

  /// Greets a server, sharing one greeting among concurrent requests so that a burst does not
  /// overload it.
  private func greetTogether(_ address: String, within limit: Duration) async throws(Failure)
    -> ServerList.Session
  {
    // Only requests with the standard limit share a greeting. Otherwise one request's limit would
    // shorten or extend the wait of the others.
    guard limit == Self.firstLimit else { return try await self.greet(address, within: limit) }
    let result = await self.greetings.join(address, on: self.clock) {
      do throws(Failure) { return .success(try await self.greet(address, within: limit)) } catch {
        return .failure(error)
      }
    }.value()
    if let result { return try result.get() }
    throw Failure(cause: .silence, error: ClusterError(.unavailable, "the task was cancelled"))
  }

  /// Starts a greeting in a task of its own, which outlives the request that needed it.
  func greetAside(_ address: String) -> Promise<Result<ServerList.Session, Failure>> {
    let result = Promise<Result<ServerList.Session, Failure>>()
    Task(executorPreference: self.clock.taskExecutor) {
      do throws(Failure) {
        result.fulfill(.success(try await self.greet(address, within: Self.firstLimit)))
      } catch {
        // A learned address may belong to an unrelated server in the client's network. Its
        // rejection must not count as a rejection by the cluster.
        let isStranger = error.cause == .rejection || error.cause == .final
        result.fulfill(.failure(isStranger ? Failure(cause: .noRoute, error: error.error) : error))
      }
    }
    return result
  }

  /// Sends a greeting and decodes the response, without checking or storing the session.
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

  /// Records in the shared server list whether a host has responded, for the benefit of other
  /// groups.
  ///
  /// A working host responds to a greeting in time, unless the group's replica is still starting.
  private func noteGreeting(of address: String, isSilent: Bool, within limit: Duration) {
    guard self.target.group != nil else { return }
    guard isSilent else { return self.servers.withLock { $0.noteResponse(of: address) } }
    // A short limit or a cancellation is no evidence that the host hangs.
    guard limit >= Self.firstLimit, !Task.isCancelled else { return }
    self.servers.withLock { $0.noteSilence(of: address) }
  }

  /// Greets a server, and stores the session and the member list that it reports.
  ///
  /// - Throws: A `Failure` if the greeting fails, or if the server belongs to another cluster.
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

  /// Refreshes the member list from the first server that responds, unless a request did so
  /// recently.
  ///
  /// This greeting starts no session. The next request must greet the server itself, so that a
  /// server that has hung in the meantime cannot leave the outcome of a write unknown.
  func askForMembers() async {
    self.followServers()
    let known: [String] = self.route.withLock { $0.addresses }
    let addresses: [String] = self.servers.withLock {
      $0.addressesToAsk(among: known, at: self.clock.now())
    }
    for address in addresses where !Task.isCancelled {
      // Address the host itself: this router's group may have been removed, and the client's other
      // groups still need the list of hosts.
      let session: ServerList.Session? = try? await self.requestGreeting(
        address, within: Self.firstLimit, asksHost: self.target.group != nil)
      guard let session else { continue }
      if self.servers.withLock({ $0.noteMembers(in: session, of: address) }) { return }
    }
  }

  /// Greets a reported leader in the background, and routes writes to it once it has responded.
  func probe(leader address: String) {
    guard self.route.withLock({ $0.shouldProbe(address, at: self.clock.now()) }) else { return }
    Task(executorPreference: self.clock.taskExecutor) {
      guard (try? await self.greet(address, within: Self.firstLimit)) != nil else { return }
      self.route.withLock { $0.noteReached(leader: address) }
    }
  }
}
