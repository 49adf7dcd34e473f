import Raft
import RaftMemoryStore

/// A simulated server: its disk and its clock outlast the processes that run on it.
final class NodeServer: @unchecked Sendable {
  let id: NodeID
  let world: NodeWorld
  let clock: ServerClock
  let disk: NodeDisk
  private(set) var snapshots = MemorySnapshotStore()
  /// The process that runs; `nil` while none does.
  var process: NodeProcess?
  /// The host in that process, if the node is a group's.
  var host: SimulatedHost?
  var processes = 0
  /// Whether it is meant for another cluster.
  var isOutsider = false
  /// Until when the machine stands still.
  var pausedUntil: Int64 = 0
  /// How slow the state machine is, and whether it fails.
  var machine = MachineFaults()
  /// The store of the newest process, in runs with changes.
  weak var changes: SimulatedChanges?

  init(id: NodeID, world: NodeWorld) {
    self.id = id
    self.world = world
    let drift = world.profile.driftPerMillion
    self.clock = ServerClock(
      world: world, origin: world.draw(0...1_000_000_000_000),
      driftPerMillion: world.draw(-drift...drift),
      wallClockOffset: world.draw(-world.profile.wallClockError...world.profile.wallClockError))
    self.disk = NodeDisk(world: world, id: id)
    self.clock.server = self
    if let wrong = world.profile.wrongClock {
      self.clock.wallClockOffset = wrong == id ? ServerClock.grossError : 0
    }
  }

  /// The disk and everything on it is replaced by an empty one.
  func replaceDisk() {
    self.disk.replace()
    self.snapshots = MemorySnapshotStore()
  }

  /// The disk is rolled back to an earlier copy.
  func restore(_ copy: DiskCopy) {
    self.disk.restore(copy)
    self.snapshots = copy.snapshots
  }

  var isPaused: Bool { self.pausedUntil > self.world.now }

  /// Waits for the end of a pause.
  func untilAwake() async {
    while self.isPaused { await self.world.executor.wait(until: self.pausedUntil) }
  }

  /// Does something as soon as the machine does not stand still.
  func whenAwake(_ action: @escaping () -> Void) {
    guard self.isPaused else {
      action()
      return
    }
    self.world.executor.at(self.pausedUntil) { self.whenAwake(action) }
  }
}

/// What is wrong with a state machine.
struct MachineFaults {
  /// How long each apply takes at most, in nanoseconds.
  var delayMax: Int64 = 0
  /// Whether the next apply throws.
  var failsNext = false
}

/// One run of a node's process, from start to crash or end.
final class NodeProcess: @unchecked Sendable {
  let host: NodeServer
  let number: Int
  let startedAt: Int64
  let node: RaftNode<SimulatedMachine>
  /// `nil` unless servers form the cluster themselves.
  var server: SimulatedServer?
  /// The position that a heartbeat has shown it to have lost.
  var reportedLoss: LogID?
  /// Cut from disk and network: nothing that it does is seen any more.
  var isDead = false
  /// Whether its `run()` has returned.
  var hasEnded = false
  /// What was seen of it last.
  var seen: Metrics?
  var seenVersion: UInt64?
  /// Who waits for the end of `run()`.
  private var waiters: [UnsafeContinuation<Void, Never>] = []

  init(server: NodeServer, number: Int, node: RaftNode<SimulatedMachine>) {
    self.host = server
    self.number = number
    self.startedAt = server.world.now
    self.node = node
  }

  func end() {
    self.hasEnded = true
    self.server.take()?.stop()
    let waiters = self.waiters
    self.waiters = []
    for waiter in waiters { waiter.resume() }
  }

  /// Waits until `run()` has returned.
  func untilEnded() async {
    guard !self.hasEnded else { return }
    await withUnsafeContinuation { self.waiters.append($0) }
  }
}
