import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore

/// Whether a host is fit for its groups; the host's heartbeats report it to the others.
final class HostHealth: Sendable {
  struct State {
    /// Whether the stored replicas run.
    var isOpen = false
    var openedAt: Instant?
    /// The revision of the directory that the replicas first followed.
    var firstRevision: UInt64?
    var firstFollowedAt: Instant?
    /// The revision that they last followed, and the last one whose versions they have all reached.
    var revision: UInt64?
    var raisedRevision: UInt64?
    /// The version of the machine that new groups have.
    var machineVersion = 1
    /// The servers whose heartbeats the creation of a group has awaited in vain.
    var silentServers: Set<NodeID> = []
    /// Whether the replicas are those that the directory names.
    var isCurrent: Bool { self.firstRevision != nil }
    /// Whether the server has been drained, or is shutting down.
    var isDraining = false
    var isStopping = false
    /// Whether the server's removal has begun.
    var isForgotten = false
    /// When the probe began that the disk has not finished.
    var probedAt: Instant?
  }

  let state = Guarded(State())
  private let node: RaftNode<GroupRegistry>
  private let store: SharedStore
  private let limit: Duration?
  private let machineVersion: Int

  init(_ node: RaftNode<GroupRegistry>, _ store: SharedStore, limit: Duration?, machineVersion: Int)
  {
    (self.node, self.store, self.limit, self.machineVersion) = (node, store, limit, machineVersion)
  }

  /// For how long the disk has hung, if that is beyond the limit.
  var stall: Duration? {
    guard let limit, let since = self.state.withLock({ $0.probedAt }) else { return nil }
    let time = self.node.clock.now() - since
    return time < limit ? nil : time
  }

  var beat: HostHeartbeats.Heartbeat {
    let state = self.state.withLock { $0 }
    var beat = HostHeartbeats.Heartbeat(
      cluster: self.node.metrics.cluster, isWorking: state.isOpen && self.stall == nil,
      takesLeaders: state.isCurrent && !state.isDraining && !state.isStopping
        && self.store.shortage == nil)
    (beat.machineVersion, beat.raisedRevision) = (self.machineVersion, state.raisedRevision)
    return beat
  }

  /// Tries the disk once a second, since silent groups would not notice that it hangs (tikv/tikv#18916).
  func probe() async {
    while !Task.isCancelled {
      self.state.withLock { $0.probedAt = self.node.clock.now() }
      guard (try? await self.store.probe()) != nil else { return }
      self.state.withLock { $0.probedAt = nil }
      await self.node.clock.sleep(for: min(.seconds(1), self.limit ?? .seconds(1)))
    }
  }
}
