import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport
import Synchronization

/// The state that all routers of one client share.
///
/// A client of hosts has a `ClientRouter` for each of possibly thousands of groups. They all use
/// one transport and one `ServerList`. A single background task refreshes that list, so that an
/// idle client still finds the cluster after all of its original servers were replaced.
final class ClientResources: Sendable {
  /// The background task that refreshes the server list, and the router that it uses.
  private struct Follower {
    var task: Task<Void, Never>?
    /// The router that last completed a greeting.
    ///
    /// The hosts' access filters are known to let its group connect.
    var router: ClientRouter?
  }

  let clock: any NodeClock
  /// Whether the clock is a test's virtual clock.
  let isUnderTest: Bool
  let caller: any ServiceCaller
  /// `caller` as a TCP transport, which can multiplex calls as frames, or `nil` for any other
  /// caller.
  let transport: TCPTransport?
  let servers: Guarded<ServerList>
  private let shares = ConnectionShares()
  private let hasGroups: Atomic<Bool> = Atomic(false)
  private let closed: Atomic<Bool> = Atomic(false)
  private let follower: Guarded<Follower> = Guarded(Follower())

  init(_ peers: [String], caller: any ServiceCaller, clock: any NodeClock) {
    self.clock = clock
    self.isUnderTest = clock.executing != nil
    self.caller = caller
    self.transport = caller as? TCPTransport
    self.servers = Guarded(ServerList(peers))
  }

  var isClosed: Bool { self.closed.load(ordering: .acquiring) }

  /// The scheduler that divides connections among groups.
  ///
  /// It is `nil` until the client uses a group, and if the caller is not a TCP transport and so has
  /// no known connection limit.
  var connectionShares: ConnectionShares? {
    self.transport != nil && self.hasGroups.load(ordering: .relaxed) ? self.shares : nil
  }

  /// Records that the client uses groups, which turns on `connectionShares`.
  func noteGroup() { self.hasGroups.store(true, ordering: .relaxed) }

  /// Stops the background task, and makes all requests fail after their current attempt.
  func close() {
    self.closed.store(true, ordering: .releasing)
    self.follower.withLock { exchange(&$0, with: Follower()) }.task?.cancel()
  }

  /// Starts the task that refreshes the server list, if necessary, and makes it use `router`.
  func followMembers(through router: ClientRouter) {
    let former: ClientRouter? = self.follower.withLock { follower in
      guard !self.isClosed else { return nil }
      // The task is detached so that it does not inherit a request's task-local values, which would
      // make a test's virtual clock wait for it.
      follower.task =
        follower.task
        ?? Task.detached(executorPreference: self.clock.taskExecutor) { await self.follow() }
      return exchange(&follower.router, with: router)
    }
    // Release the former router outside the lock, since that may close its connections.
    extendLifetime(former)
  }

  /// Refreshes the server list periodically until the client is closed.
  private func follow() async {
    // A custom clock may end every sleep at once, which would turn this into a busy loop.
    let pace: any NodeClock = self.isUnderTest ? self.clock : SystemClock()
    while !Task.isCancelled {
      await pace.sleep(for: ServerList.idleInterval)
      await self.follower.withLock { $0.router }?.askForMembers()
    }
  }
}
