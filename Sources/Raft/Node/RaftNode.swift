/// One server's part in a cluster: the handle through which the application uses the library.
///
/// Create a node, let ``run()`` run in a task of yours, and pass the messages of other servers to
/// the `respond` methods. The handle is a small value; all copies refer to the same node and can be
/// used from any thread.
///
/// ```swift
/// let node = try RaftNode(
///   id: 1, machine: Counter(), logStore: store.log, snapshotStore: store.snapshots,
///   transport: transport)
/// async let end: Void = node.run()
/// try await node.bootstrap(with: [Member(id: 1, address: "10.0.0.1:7000")])
/// let count = try await node.write(.increment)
/// ```
public struct RaftNode<Machine: StateMachine>: Sendable {
  @usableFromInline let core: RaftCore
  @usableFromInline let box: MachineBox<Machine>

  /// Creates a node; it does nothing until ``run()`` is called.
  ///
  /// - Parameters:
  ///   - id: This server's node ID.
  ///   - machine: The state machine in its initial state; at the start, a stored snapshot or the
  ///     state that the machine itself persisted replaces it.
  ///   - logStore: Where log and vote are kept; only this node may use it.
  ///   - snapshotStore: Where snapshots are kept.
  ///   - transport: How this node reaches other servers.
  ///   - configuration: Timeouts, limits and policies.
  ///   - clock: The source of time.
  ///   - seed: The seed of random election timeouts and of the ID of a cluster that this node
  ///     bootstraps. It must differ between nodes and between starts, except in tests.
  /// - Throws: ``ConfigurationError`` if the configuration breaks a rule.
  @inlinable
  public init(
    id: NodeID, machine: Machine, logStore: any LogStore, snapshotStore: any SnapshotStore,
    transport: any Transport, configuration: Configuration = Configuration(),
    clock: any NodeClock = SystemClock(), seed: UInt64 = .random(in: .min ... .max)
  ) throws(ConfigurationError) {
    try self.init(
      id: id, box: MachineBox(machine), applyInline: nil, logStore: logStore,
      snapshotStore: snapshotStore, transport: transport, configuration: configuration,
      clock: clock, seed: seed)
  }

  /// Creates a node whose machine can apply commands synchronously; it does nothing until ``run()``
  /// is called.
  ///
  /// - Parameters:
  ///   - id: This server's node ID.
  ///   - machine: The state machine in its initial state; at the start, a stored snapshot or the
  ///     state that the machine itself persisted replaces it.
  ///   - logStore: Where log and vote are kept; only this node may use it.
  ///   - snapshotStore: Where snapshots are kept.
  ///   - transport: How this node reaches other servers.
  ///   - configuration: Timeouts, limits and policies.
  ///   - clock: The source of time.
  ///   - seed: The seed of random election timeouts and of the ID of a cluster that this node
  ///     bootstraps. It must differ between nodes and between starts, except in tests.
  /// - Throws: ``ConfigurationError`` if the configuration breaks a rule.
  @inlinable
  public init(
    id: NodeID, machine: Machine, logStore: any LogStore, snapshotStore: any SnapshotStore,
    transport: any Transport, configuration: Configuration = Configuration(),
    clock: any NodeClock = SystemClock(), seed: UInt64 = .random(in: .min ... .max)
  ) throws(ConfigurationError) where Machine: SynchronousStateMachine {
    let box = MachineBox(machine)
    try self.init(
      id: id, box: box, applyInline: { try box.applyInline($0, $1, &$2) }, logStore: logStore,
      snapshotStore: snapshotStore, transport: transport, configuration: configuration,
      clock: clock, seed: seed)
  }

  @inlinable
  init(
    id: NodeID, box: MachineBox<Machine>,
    applyInline: EntryApplying.Inline?, logStore: any LogStore,
    snapshotStore: any SnapshotStore, transport: any Transport, configuration: Configuration,
    clock: any NodeClock, seed: UInt64
  ) throws(ConfigurationError) {
    try configuration.validate(machineVersion: Machine.version)
    self.box = box
    self.core = RaftCore(
      id: id, configuration: configuration, logStore: logStore, snapshotStore: snapshotStore,
      transport: transport, clock: clock, seed: seed,
      machine: box,
      applying: EntryApplying(waiting: { try await box.apply($0) }, inline: applyInline),
      notices: box.notices)
  }

  /// This server's node ID.
  public var id: NodeID { self.core.id }

  /// The configuration that the node was made with.
  public var configuration: Configuration { self.core.configuration }

  // MARK: Running and stopping

  /// Reads the stores, and takes part in the cluster until ``shutdown()`` is called or the calling
  /// task is cancelled; both stop the node gracefully.
  ///
  /// When it returns, the log store is closed and all tasks of the node have ended, unless the
  /// machine or the transport hangs for longer than ``Configuration/shutdownTimeout``. It may be
  /// called once.
  ///
  /// - Throws: ``NodeFailure`` if the node stopped by itself; never ``NodeFailure/shutdown``.
  public func run() async throws(NodeFailure) {
    try await self.run(on: nil)
  }

  /// Runs the node as ``run()`` does, with the core on this executor.
  ///
  /// If the executor is the event loop that serves the transport's sockets, a message needs no
  /// change of threads. The machine's worker, and long computations such as snapshots, run on threads of
  /// the library, so the node does not need the global pool.
  ///
  /// - Throws: ``NodeFailure`` if the node stopped by itself; never ``NodeFailure/shutdown``.
  public func run(on executor: (any TaskExecutor)?) async throws(NodeFailure) {
    let core = self.core
    // In a task of its own, the work is not cancelled: cancellation asks the node to stop.
    let failure = await withTaskCancellationHandler {
      await Task(executorPreference: core.clock.taskExecutor) { await core.run(on: executor) }.value
    } onCancel: {
      core.requestStop(.shutdown)
    }
    guard case .shutdown = failure else { throw failure }
  }

  /// Asks the node to stop, and waits until it takes no more requests.
  ///
  /// A leader transfers its leadership first, unless ``Configuration/isHandoverAtShutdownEnabled``
  /// is off or no voter can take over.
  ///
  /// Writers whose entries are not committed get ``WriteError/outcomeUnknown``; the machine has
  /// ``Configuration/shutdownTimeout`` to apply the other entries. ``run()`` returns when the
  /// stores are closed. A node that has never run cannot be started afterwards. Cancelling the
  /// calling task does not end the wait.
  public func shutdown() async {
    await self.core.stop()
  }
}
