import RaftCollections
package import RaftConcurrency
import Synchronization

/// What the nodes of many groups share in one process: timers, threads, budgets, a flight recorder,
/// and the knowledge of which servers are present.
package final class NodeHost: Sendable {
  /// The nodes that wait for a turn, each once.
  private struct Backlog {
    var groups = Deque<UInt64>()
    /// Whether each node is to be woken, or only notified of which servers are present.
    var wakes: [UInt64: Bool] = [:]
    var isDraining = false
  }

  /// How many nodes of the backlog get a turn at once, and the pause after them.
  ///
  /// The timer fires only between iterations of the event loop, so a busy loop lowers the rate.
  private static let pace: (count: Int, nanoseconds: Int64) = (128, 4_000_000)
  /// How many threads have the same job, such as applying commands to databases.
  private static let threadsMax = 4

  package let id: NodeID
  package let clock: any NodeClock
  /// The memory of writes and recent entries.
  package let memory: Budget
  package let executor: (any TaskExecutor)?
  /// Few snapshots are built at once, so that many groups do not take all threads and the disk.
  let snapshotBuilds = Permits(NodeHost.threadsMax)
  let flight: FlightMapping?
  let recorder: Guarded<FlightRecorder?>
  let leaders = Atomic(0)
  let awake = Atomic(0)
  /// Grows with each change of ``present``.
  let presenceVersion = Atomic<UInt64>(1)
  /// Few snapshots are sent at once, since they share the bandwidth with appends.
  private let snapshotSends = Permits(NodeHost.threadsMax)
  let timer: (any TimingExecutor)?
  private let servers: Guarded<[NodeID]>
  private let table = Guarded<[UInt64: HostedNode]>([:])
  private let stops = Atomic<UInt64>(0)
  private let backlog = Guarded(Backlog())
  private let threads = Guarded<[String: (all: [BackgroundThread], next: Int)]>([:])
  package let markers: MarkerFile?
  package let databases: DatabaseBudget

  /// Creates a host whose nodes run on this executor.
  ///
  /// - Throws: `StorageError` if there is no memory for the flight recorder.
  package init(
    id: NodeID, on executor: (any TaskExecutor)?, clock: any NodeClock, memoryBytesMax: Int,
    flightRecords: Int, openDatabasesMax: Int = DatabaseBudget.defaultSlotCount,
    markers: MarkerFile? = nil
  ) throws(StorageError) {
    self.markers = markers
    (self.id, self.executor, self.clock) = (id, executor, clock)
    self.timer = clock is SystemClock ? executor as? any TimingExecutor : nil
    self.memory = Budget(memoryBytesMax)
    self.databases = DatabaseBudget(slotCount: openDatabasesMax) { [timer = self.timer] in
      Self.run($0, after: DatabaseBudget.sweepNanoseconds, on: timer, clock)
    }
    self.servers = Guarded([id])
    self.flight = flightRecords > 0 ? try FlightMapping(capacity: flightRecords) : nil
    let header = FlightHeader(
      capacity: flightRecords, node: id, incarnation: Incarnation(0), startInstant: clock.now(),
      startTime: clock.timestamp())
    self.recorder = Guarded(self.flight.map { FlightRecorder($0, header: header) })
  }

  // MARK: Nodes

  /// The running node of a group.
  package func node(of group: UInt64) -> HostedNode? { self.table.withLock { $0[group] } }

  /// All running nodes, by their groups.
  package var nodes: [HostedNode] {
    self.table.withLock { Array($0.values) }.sorted { $0.group < $1.group }
  }

  /// How many nodes lead.
  package var leaderCount: Int { self.leaders.load(ordering: .relaxed) }

  /// How many nodes are not quiescent.
  package var awakeCount: Int { self.awake.load(ordering: .relaxed) }

  /// How many nodes have stopped so far.
  package var stopCount: UInt64 { self.stops.load(ordering: .relaxed) }

  package func add(_ node: HostedNode) { self.table.withLock { $0[node.group] = node } }

  func remove(_ node: HostedNode) {
    self.table.withLock { if $0[node.group] === node { $0[node.group] = nil } }
    self.stops.wrappingAdd(1, ordering: .relaxed)
  }

  // MARK: Presence

  /// The servers that respond, and whose disks work; sorted.
  package var present: [NodeID] { self.servers.withLock { $0 } }

  /// Replaces ``present``; each node learns it in its next turn, and gets one soon.
  package func notePresent(_ servers: [NodeID]) {
    let sorted = servers.sorted()
    guard self.servers.withLock({ exchange(&$0, with: sorted) }) != sorted else { return }
    self.presenceVersion.wrappingAdd(1, ordering: .releasing)
    self.enqueue(self.table.withLock { Array($0.keys) }.sorted(), waking: false)
  }

  /// Wakes these quiescent groups, at a limited rate.
  package func wake(_ groups: [UInt64]) { self.enqueue(groups, waking: true) }

  private func enqueue(_ groups: [UInt64], waking: Bool) {
    guard !groups.isEmpty else { return }
    let wasDraining = self.backlog.withLock { backlog in
      for group in groups {
        if backlog.wakes[group] == nil { backlog.groups.append(group) }
        backlog.wakes[group] = waking || backlog.wakes[group] == true
      }
      return exchange(&backlog.isDraining, with: true)
    }
    if !wasDraining { self.drain() }
  }

  private func drain() {
    let (due, isDone) = self.backlog.withLock { backlog in
      var due: [(UInt64, Bool)] = []
      while due.count < Self.pace.count, let group = backlog.groups.popFirst() {
        due.append((group, backlog.wakes.removeValue(forKey: group) == true))
      }
      if due.isEmpty { backlog = Backlog() }
      return (due, due.isEmpty)
    }
    for (group, wakes) in due {
      self.node(of: group)?.core?.post(wakes ? .input(.woken) : .watched)
    }
    if !isDone { self.run(after: Self.pace.nanoseconds) { self.drain() } }
  }

  // MARK: Shared resources

  /// Whether ``submit(_:)`` works: the nodes share an event loop, or the thread of a test's clock.
  var hasLoop: Bool { self.timer != nil || self.clock.executing != nil }

  /// Runs a job soon on the thread of the nodes; `false` if that has ended.
  func submit(_ job: @escaping @Sendable () -> Void) -> Bool {
    if let timer { return timer.submit(job) }
    Task.detached(executorPreference: self.executor ?? self.clock.taskExecutor, operation: job)
    return true
  }

  /// Runs a job after some nanoseconds, from the executor's queue of timers if it has one.
  package func run(after nanoseconds: Int64, _ job: @escaping @Sendable () -> Void) {
    Self.run(job, after: nanoseconds, on: self.timer, self.clock)
  }

  private static func run(
    _ job: @escaping @Sendable () -> Void, after nanoseconds: Int64,
    on timer: (any TimingExecutor)?, _ clock: any NodeClock
  ) {
    if let timer { return timer.run(after: nanoseconds, job) }
    let deadline = clock.now().advanced(byNanoseconds: nanoseconds)
    Task(executorPreference: clock.taskExecutor) {
      await clock.sleep(until: deadline)
      job()
    }
  }

  /// A thread of the small pool with this name, chosen round-robin.
  func thread(named name: String, isUrgent: Bool) -> BackgroundThread? {
    self.threads.withLock { threads in
      var pool = threads[name] ?? ([], 0)
      defer { threads[name] = pool }
      if pool.all.count < (name == "raft-digest" ? 1 : Self.threadsMax),
        let thread = try? BackgroundThread(named: name, isUrgent: isUrgent)
      {
        pool.all.append(thread)
      }
      pool.next += 1
      return pool.all.isEmpty ? nil : pool.all[(pool.next - 1) % pool.all.count]
    }
  }

  /// Waits for a permit to send a snapshot; throws for an absent server, whose transfer would only
  /// delay the others.
  func permitToSendSnapshot(to server: NodeID) async throws -> Permits {
    let permit = try await self.snapshotSends.acquire()
    guard !self.present.contains(server) else { return permit }
    permit.release()
    throw TransportError.unreachable("the server does not respond")
  }
}
