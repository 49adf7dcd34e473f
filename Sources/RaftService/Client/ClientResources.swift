import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport
import Synchronization

/// What the routers of all groups of one client share: the transport, the known servers, and the task that follows them.
final class ClientResources: Sendable {
  private struct Follower {
    var task: Task<Void, Never>?
    /// The router that was greeted last, since the hosts' filters are known to let its group connect.
    var router: ClientRouter?
  }

  let clock: any NodeClock
  let isUnderTest: Bool
  let caller: any ServiceCaller
  /// The caller, if it has connections with frames.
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

  /// `nil` while one router may take all connections, or if the caller has no limit of them.
  var connectionShares: ConnectionShares? {
    self.transport != nil && self.hasGroups.load(ordering: .relaxed) ? self.shares : nil
  }

  /// Divides the connections among groups from now on.
  func noteGroup() { self.hasGroups.store(true, ordering: .relaxed) }

  /// Ends all requests after their present attempt.
  func close() {
    self.closed.store(true, ordering: .releasing)
    self.follower.withLock { exchange(&$0, with: Follower()) }.task?.cancel()
  }

  /// Keeps the servers of an idle client current from now on, since all of them may be replaced meanwhile.
  func followMembers(through router: ClientRouter) {
    let former: ClientRouter? = self.follower.withLock { follower in
      guard !self.isClosed else { return nil }
      // It belongs to no request, whose task-local values would tell a test's clock to wait for it.
      follower.task =
        follower.task
        ?? Task.detached(executorPreference: self.clock.taskExecutor) { await self.follow() }
      return exchange(&follower.router, with: router)
    }
    // The connections of a router are closed outside the lock.
    extendLifetime(former)
  }

  private func follow() async {
    // The clock of a caller's own test may end every sleep at once.
    let pace: any NodeClock = self.isUnderTest ? self.clock : SystemClock()
    while !Task.isCancelled {
      await pace.sleep(for: ServerList.idleInterval)
      await self.follower.withLock { $0.router }?.askForMembers()
    }
  }
}
