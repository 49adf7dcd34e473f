/// Stores the log and the vote of a node.
///
/// The node's core calls the writing methods one after the other, and reads at the same time.
///
/// **All writes form one ordered sequence**: a write may become durable only together with, or
/// after, all earlier ones. It is *readable* as soon as the call returns, and *durable* when
/// nothing that the store is meant to survive can take it back: on a disk, when a sync that covers
/// it has returned. The store must not report a write as durable before. It reports by returning
/// ``Durability/flushed``, or later through the ``IOCompletion``. If several writes are finished,
/// reporting the newest one is enough.
///
/// Writes must return quickly, so a store with a disk needs a thread of its own.
///
/// If a write or a sync fails, the store reports that through the completion and must reject all
/// further writes; the node stops. It must never retry a failed sync and then report success
/// (fsyncgate, Rebello et al. ATC'20).
///
/// Terms and indices are below 2^62, because the engine rejects messages with larger ones. The
/// formats of `RaftStoreCoding` have room for numbers below 2^63, and the checks of
/// `RaftStoreTesting` ask for that.
///
/// `RaftStoreTesting` checks an implementation against this contract.
public protocol LogStore: AnyObject, Sendable {
  /// Reads what the store holds; called once, before any other method except ``close()``.
  ///
  /// The result may include writes that a killed process left readable, but not durable. They precede
  /// all new writes in the sequence. The node saves the vote again and waits for it, before it relies
  /// on them.
  ///
  /// - Throws: ``StorageError``, and the node does not start. The kind is
  ///   ``StorageError/Kind/corrupted`` if anything that was durable has changed.
  func load() async throws(StorageError) -> StoredLog

  /// Binds the store to a cluster permanently; only a later generation of the same cluster can
  /// replace it.
  ///
  /// A node passes no other cluster than the one that ``load()`` returned.
  func adopt(_ cluster: ClusterID, completion: IOCompletion) -> Durability

  /// Stores the vote, which replaces the earlier one.
  func save(_ vote: Vote, completion: IOCompletion) -> Durability

  /// Adds entries; their first index follows the last one in the store.
  func append(_ entries: EntrySlice, completion: IOCompletion) -> Durability

  /// Removes all entries after this position; `nil` removes all.
  ///
  /// Only uncommitted entries are removed in this way. There is no completion, because an append or
  /// a purge follows. A position after the end removes nothing.
  func truncate(after last: LogID?)

  /// Removes all entries through this position.
  ///
  /// Afterwards ``StoredLog/purged`` is this position. If it is after the end of the log, the log
  /// is empty and continues after it.
  func purge(through logID: LogID)

  /// Stores how far the log is committed, as a hint for the next start.
  ///
  /// It needs no sync of its own: it must be durable when a later write is.
  func note(committed: LogID)

  /// Why the store should currently get no commands, such as a disk that is nearly full; `nil` if
  /// it can take them.
  ///
  /// This is an early warning: a leader rejects writes, and transfers leadership if another node
  /// can lead; a follower tells its leader, and rejects messages with commands. The store must
  /// still accept votes, truncations, purges, the few entries that leaders write themselves, and
  /// commands that were already in flight. The node asks in each turn, so this must be fast.
  var shortage: StorageError? { get }

  /// Reads entries from the first index on.
  ///
  /// May return fewer than requested, but at least one; stops after about `byteLimit` bytes of
  /// payload. An empty range gives no entries. ``LogEntries`` and ``EntryPage`` implement this.
  ///
  /// - Throws: ``StorageError`` with kind ``StorageError/Kind/missing`` if the first entry is
  ///   purged or does not exist.
  func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) async throws(StorageError) -> [EntrySlice]

  /// The outline of a range of entries that the store holds; called once at each start.
  ///
  /// The default implementation reads all entries. A store that knows where leaderships and
  /// memberships begin can return sooner, which shortens the start.
  ///
  /// - Throws: the same errors as ``entries(from:through:byteLimit:)``.
  func outline(
    from first: LogIndex, through last: LogIndex
  ) async throws(StorageError) -> LogOutline

  /// Finishes all writes and releases the store's resources; called once, after all other calls.
  ///
  /// A node that fails to start may call it without ``load()``.
  func close() async
}

extension LogStore {
  /// `nil`: the store takes commands as long as it can write them.
  public var shortage: StorageError? { nil }
}

/// Whether a write was durable when the call returned.
public enum Durability: Hashable, Sendable {
  /// It was durable; the completion is not called.
  case flushed
  /// It was not; the completion is called when this write, or a later one, is durable.
  case pending
}

/// The content of a log store when it was opened, without the entries.
public struct StoredLog: Hashable, Sendable {
  /// The incarnation of the node's data.
  public var incarnation: Incarnation
  /// The cluster that the store is bound to; `nil` if there is none yet.
  public var cluster: ClusterID?
  /// The last vote saved; `nil` if there is none.
  public var vote: Vote?
  /// The last purged position.
  public var purged: LogID?
  /// The last position in the log; the same as `purged` if no entry is left.
  public var last: LogID?
  /// The last position noted as committed; it may lag, even behind `purged`.
  public var committed: LogID?

  /// Makes a description of a store's content.
  public init(
    incarnation: Incarnation, cluster: ClusterID? = nil, vote: Vote? = nil, purged: LogID? = nil,
    last: LogID? = nil, committed: LogID? = nil
  ) {
    self.incarnation = incarnation
    self.cluster = cluster
    self.vote = vote
    self.purged = purged
    self.last = last
    self.committed = committed
  }
}
