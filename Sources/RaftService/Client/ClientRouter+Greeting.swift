import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport
import Synchronization

// Finds out whether a server can be reached.
extension ClientRouter {
  /// How long a request waits for an address that may exist only inside the servers' network.
  private static let unprovenLimit = Duration.milliseconds(200)

  /// Greets a server unless it has responded recently; so one that hangs puts no write in doubt.
  func reach(_ address: String, isForQuery: Bool, within limit: Duration) async throws(Failure)
    -> ServerList.Session
  {
    let (session, isUnproven) = self.servers.withLock {
      (
        $0.session(with: address, isForQuery: isForQuery, at: self.clock.now()),
        $0.isUnproven(address)
      )
    }
    if let session { return session }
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

  private func requestGreeting(_ address: String, within limit: Duration) async throws(Failure)
    -> ServerList.Session
  {
    let bytes = try await self.send(.greet, [], to: address, within: limit, overFrames: true)
    guard let greeting: ClientGreeting = try? bytes.decoded() else {
      throw Failure(.malformed("it is no greeting"), at: address)
    }
    return ServerList.Session(greeting: greeting, receivedAt: self.clock.now())
  }

  func greet(_ address: String, within limit: Duration) async throws(Failure)
    -> ServerList.Session
  {
    let session = try await self.requestGreeting(address, within: limit)
    guard self.servers.withLock({ $0.begin(session, with: address) }) else {
      // A balancer may give a new connection to another server.
      self.transport?.forgetConnection(to: address)
      throw Failure(.otherCluster, from: address)
    }
    self.follower.withLock {
      guard $0 == nil, !self.isClosed.load(ordering: .acquiring) else { return }
      // It belongs to no request, whose task-local values would tell a test's clock to wait for it.
      $0 = Task.detached(executorPreference: self.clock.taskExecutor) { await self.followMembers() }
    }
    return session
  }

  /// Learns the members while no request does, since all known servers may be replaced meanwhile.
  private func followMembers() async {
    // The clock of a caller's own test may end every sleep at once.
    let pace: any NodeClock = self.clock.executing == nil ? SystemClock() : self.clock
    while !Task.isCancelled {
      await pace.sleep(for: ServerList.idleInterval)
      for address in self.servers.withLock({ $0.addressesToAsk(at: self.clock.now()) }) {
        guard !Task.isCancelled,
          let session = try? await self.requestGreeting(address, within: Self.firstLimit)
        else { continue }
        if self.servers.withLock({ $0.noteMembers(in: session, of: address) }) { break }
      }
    }
  }

  /// Greets the leader beside the writes, which go there only once it has responded.
  func probe(leader address: String) {
    guard self.servers.withLock({ $0.shouldProbe(address, at: self.clock.now()) }) else { return }
    Task(executorPreference: self.clock.taskExecutor) {
      guard (try? await self.greet(address, within: Self.firstLimit)) != nil else { return }
      self.servers.withLock { $0.noteReached(leader: address) }
    }
  }
}
