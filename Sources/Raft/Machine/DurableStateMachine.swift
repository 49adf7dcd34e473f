/// A state machine whose state is in a database, which the node syncs instead of copying it.
///
/// When a snapshot is due, the node syncs the ``durableStore`` and keeps only a *mark*: the
/// position, and the locks, idempotency keys and sessions. It calls ``StateMachine/freeze()`` only
/// for a peer or a backup, and writes the frozen state several times, so that must give the same
/// bytes each time. ``StateMachine/recover()`` returns the store's position. See
/// `docs/advanced/state-machines.md`.
///
/// Commands are applied on a thread of their own, so they may block. If a method throws a
/// ``StorageError``, the node stops with ``NodeFailure/storage(_:)``.
public protocol DurableStateMachine: StateMachine {
  /// The database; `nil` if this instance is in memory. It is read once, when the node is created.
  var durableStore: (any DurableStore)? { get }

  /// Writes what the machine has collected during a batch of commands; the default does nothing.
  ///
  /// It is called before ``DurableStore/commit(through:notes:)``.
  mutating func finishBatch() throws
}

extension DurableStateMachine {
  /// Does nothing.
  public mutating func finishBatch() throws {}
}

/// The database of a ``DurableStateMachine``; the node makes one call at a time, between commands.
///
/// *Notes* are bytes that the node stores with a batch: the responses that a retry can ask for. If
/// they are lost, such a retry learns that its response was discarded. The notes of a
/// `RaftApplication` also have its timers, events and effects, and must not be lost.
public protocol DurableStore: AnyObject, Sendable {
  /// About how many bytes the state has; a larger state keeps more of the log for its peers.
  var byteCount: UInt64 { get }

  /// Ends a batch: stores its effects, its last position and its notes, atomically and without a
  /// sync.
  func commit(through position: LogID, notes: [UInt8]) throws(StorageError)

  /// Makes all batches durable; the notes of those up to this index are no longer needed.
  func sync(discardingNotesThrough index: LogIndex?) throws(StorageError)

  /// The stored notes of each batch; called after ``StateMachine/recover()``.
  func notes() throws(StorageError) -> [[UInt8]]

  /// Takes a function that stops the node, for corruption that is found outside of its calls.
  func observeFailures(_ handler: @escaping @Sendable (StorageError) -> Void)

  /// Closes the database, and drops an unfinished batch; the node's last call.
  func close()
}

extension DurableStore {
  /// Does nothing.
  public func observeFailures(_ handler: @escaping @Sendable (StorageError) -> Void) {}

  /// Does nothing.
  public func close() {}
}

/// A store that logs messages for operators.
package protocol LoggingStore: DurableStore {
  /// Takes the logger of the store's node; for any thread.
  func adopt(_ logger: NodeLogger)
}

/// A store that takes over from a state in memory at some entry; until then, snapshots are whole.
package protocol DeferredStore: DurableStore {
  /// Whether it has taken over; for any thread.
  var holdsState: Bool { get }
}

/// A durable machine with a part in memory, which is saved in marks and rebuilt from the log.
package protocol PartlyDurableMachine: DurableStateMachine {
  /// Returns the part in memory, followed by the given state.
  func freezeMemory(before rest: any FrozenState) -> any FrozenState

  /// Replaces the part in memory by that of a mark or snapshot, and returns what follows it.
  mutating func restoreMemory(reading content: any SnapshotReader) async throws
    -> any SnapshotReader

  /// Applies a command that the database already has to the part in memory.
  mutating func replay(_ command: Command, in context: ApplyContext) throws
}
