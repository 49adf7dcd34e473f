/// Stores the snapshots of a node's state machine.
///
/// A snapshot becomes visible as a whole or not at all. Methods are called from any task, also
/// while snapshots are written and read.
public protocol SnapshotStore: AnyObject, Sendable {
  /// The newest complete snapshot; `nil` if there is none.
  ///
  /// It must be durable, also if a process was killed while it committed it: the node purges the log
  /// through it.
  ///
  /// - Throws: ``StorageError``. A starting node then stops; a node that wants to send the snapshot
  ///   tries again.
  func latest() async throws(StorageError) -> (any StoredSnapshot)?

  /// Begins to write a snapshot, which becomes visible when the writer commits it.
  ///
  /// The committed snapshot has this description, with the length of the written content as its
  /// `byteCount`. Several writers may exist at once, also for the same position.
  ///
  /// - Throws: ``StorageError``; the node continues without the snapshot.
  func begin(_ meta: SnapshotMeta) async throws(StorageError) -> any SnapshotWriter

  /// Removes a snapshot with corrupt content from use.
  ///
  /// From then on ``latest()`` returns the one before it, if the store keeps several. A node that
  /// cannot restore its newest snapshot starts from that one, unless its log is purged beyond it.
  func setAside(_ snapshot: any StoredSnapshot) async
}

extension SnapshotStore {
  /// Does nothing, for stores that keep one snapshot.
  public func setAside(_ snapshot: any StoredSnapshot) async {}
}

/// A complete snapshot in a store.
///
/// It stays readable while it is referenced, even if a newer one has replaced it.
public protocol StoredSnapshot: Sendable {
  /// The snapshot's description, with the length of its content.
  var meta: SnapshotMeta { get }

  /// Opens the content for reading from the start; readers are independent of each other.
  ///
  /// - Throws: ``StorageError``.
  func read() async throws(StorageError) -> any SnapshotReader
}

/// Writes the content of a snapshot, piece by piece.
public protocol SnapshotWriter: AnyObject, Sendable {
  /// Adds bytes to the content.
  ///
  /// - Throws: ``StorageError``; the snapshot is abandoned, and the node continues.
  func write(_ bytes: [UInt8]) async throws(StorageError)

  /// Makes the snapshot durable and the newest one of its store, atomically.
  ///
  /// If the store has a snapshot that reaches further, that one stays the newest. Of two at the same
  /// position, the one that is committed later is the newer.
  ///
  /// - Returns: The snapshot that was written, also if it is not the newest.
  /// - Throws: ``StorageError``; the node then calls ``abandon()``.
  func commit() async throws(StorageError) -> any StoredSnapshot

  /// Discards what was written.
  func abandon() async
}

/// Reads the content of a snapshot, piece by piece.
public protocol SnapshotReader: AnyObject, Sendable {
  /// The next piece; `nil` at the end.
  ///
  /// - Throws: `StorageError` of the kind `corrupted` if the content is corrupt, and of the kind
  ///   ``StorageError/Kind/io`` if it is incomplete.
  func next() async throws(StorageError) -> [UInt8]?
}

extension SnapshotMeta {
  /// Checks that this content has the length and hash that a sender announced, if it announced any.
  ///
  /// No store needs to call it, since the node checks each snapshot that it receives.
  ///
  /// - Throws: `StorageError` of the kind `corrupted`.
  public func requireContent(announcedBy announced: SnapshotMeta) throws(StorageError) {
    guard announced.contentHash != 0 else { return }
    guard self.byteCount == announced.byteCount, self.contentHash == announced.contentHash else {
      throw StorageError(
        .corrupted,
        """
        the snapshot at \(announced.lastLogID) has \(self.byteCount) bytes with hash \
        \(self.contentHash), \(announced.byteCount) bytes with hash \(announced.contentHash) were \
        announced: it was changed in transit, or is corrupt at its source; it is sent again
        """)
    }
  }
}
