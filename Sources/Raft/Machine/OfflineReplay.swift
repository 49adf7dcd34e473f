import RaftConcurrency

/// Applies a snapshot and entries to the machine of a node that never runs, and so performs no effect.
package struct OfflineReplay<Machine: StateMachine>: Sendable {
  /// Has the entries that are being applied, and those after them, which a replay reads ahead.
  private final class Store: LogStore, SnapshotStore {
    let slices = Guarded<[EntrySlice]>([])

    func entries(from first: LogIndex, through last: LogIndex, byteLimit: Int) -> [EntrySlice] {
      self.slices.withLock { $0.compactMap { $0.clamped(from: first, through: last) } }
    }

    func load() throws(StorageError) -> StoredLog { throw .storeClosed }
    func adopt(_: ClusterID, completion: IOCompletion) -> Durability { .flushed }
    func save(_: Vote, completion: IOCompletion) -> Durability { .flushed }
    func append(_: EntrySlice, completion: IOCompletion) -> Durability { .flushed }
    func truncate(after: LogID?) {}
    func purge(through: LogID) {}
    func note(committed: LogID) {}
    func close() {}
    func latest() -> (any StoredSnapshot)? { nil }
    func begin(_: SnapshotMeta) throws(StorageError) -> any SnapshotWriter { throw .storeClosed }
  }

  package let node: RaftNode<Machine>
  private let store = Store()
  private let failure = Promise<NodeFailure>()
  private let task = Guarded<Task<Void, Never>?>(nil)

  private var worker: MachineWorker { self.node.core.worker }

  /// - Parameters:
  ///   - machine: The machine in its initial state.
  ///   - transport: It is never used.
  ///   - checksDigests: Whether the replay fails if its state contradicts a digest in the entries.
  package init(_ machine: Machine, transport: any Transport, checksDigests: Bool)
    throws(ConfigurationError)
  {
    var configuration = Configuration()
    if !checksDigests { configuration.digestInterval = 0 }
    self.node = try RaftNode(
      id: 0, machine: machine, logStore: self.store, snapshotStore: self.store,
      transport: transport,
      configuration: configuration)
    // Nobody would take the events.
    _ = self.node.core.mailbox.close(.shutdown)
  }

  /// Opens the machine, which must be empty, and restores a snapshot unless the log begins at 0.
  package func start(from snapshot: (any StoredSnapshot)?) async throws(NodeFailure) {
    let worker = self.worker
    guard try await worker.recover().kept == nil else {
      throw .stateMachine("it has a state already: create it in the directory that it is given")
    }
    var position = MachineWorker.Position(applied: nil, membership: .none)
    if let snapshot { position = try await worker.take(snapshot, position) }
    let task = Task(executorPreference: worker.machineThreads(isInPool: false)) {
      [failure, position] in
      await worker.run(from: position) { event in
        if case .stop(let cause) = event { failure.fulfill(cause) }
        if case .paused(let pause) = event { failure.fulfill(pause.failure) }
      }
    }
    self.task.withLock { $0 = task }
  }

  /// Leaves out the commands of these entries.
  package func skip(_ skipped: Set<LogIndex>) {
    self.worker.changeStops { stops in for index in skipped { stops.listed[index] = true } }
  }

  /// Takes the next entries, and begins to apply the earlier ones; without any, it applies all.
  package func add(_ slices: [EntrySlice])
    async throws(NodeFailure)
  {
    let next = try await self.withMachine { _, applied, _ in applied.nextIndex }
    let waiting = self.store.slices.withLock { stored in
      stored.removeAll { $0.last < next }
      defer { stored += slices }
      return stored.last?.last
    }
    if let last = slices.last?.last { self.worker.note(storedUpTo: last.next) }
    if let waiting { self.worker.applyStored(next...waiting) }
  }

  /// Waits for the entries that are being applied, and looks at the machine unless it contradicts a digest.
  package func withMachine<Value: Sendable>(
    _ body: @escaping @Sendable (Machine, _ applied: LogID?, Timestamp) -> Value
  ) async throws(NodeFailure) -> Value {
    let value: Value
    do { value = try await self.node.withPosition(body) } catch {
      throw self.failure.current ?? .storage(error)
    }
    guard let divergence = self.node.stateCheck?.divergence else { return value }
    throw .stateMachine(
      "after entry \(divergence.index), the replay gives another state than the servers had: a build has changed what "
        + "an operation does, or one is not deterministic. Replay with the build that wrote the log, or pass "
        + "'acceptsDifferences: true' to take this state")
  }

  /// The state as of the last applied entry.
  package func snapshot() async throws(StorageError) -> any StoredSnapshot {
    try await self.node.core.frozenSnapshot()
  }

  package func close() async {
    self.worker.close()
    guard let task = self.task.withLock({ $0 }) else {
      return self.worker.durability?.store.close() ?? ()
    }
    await task.value
  }
}

extension RaftNode {
  /// Looks at the machine, together with its last entry and the time of that.
  package func withPosition<Value: Sendable>(
    _ body: @escaping @Sendable (Machine, _ applied: LogID?, Timestamp) -> Value
  ) async throws(StorageError) -> Value {
    try await self.core.withMachine { [box, worker = self.core.worker] in
      let position = worker.workerState.position
      return body(
        box.machine, position.persisted == nil ? position.applied : nil, position.timestamp)
    }
  }
}
