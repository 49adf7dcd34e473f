/// Continues with the data of one server after a majority of the voters was lost for good.
///
/// The server becomes the only voter of a cluster that begins with its log. Entries that the others
/// acknowledged without it are lost, and consensus cannot detect this; therefore it is called
/// unsafe. Perform it once, on the stores of one server that does not run. The membership keeps a
/// record.
///
/// ```swift
/// // `last` is the end of the chosen server's log, after a look at all servers that are left.
/// let store = try await FileStore.open(directory: "/var/lib/fleet/raft", node: 1)
/// let recovery: UnsafeRecovery
/// do {
///   recovery = try await UnsafeRecovery.examine(
///     1, logStore: store.log, snapshotStore: store.snapshots)
/// } catch {
///   await store.close()
///   throw error
/// }
/// try await recovery.perform(
///   acknowledging: .everythingAfterMayBeLost(last),
///   reason: "Ann: the hall with servers 2 and 3 burned down")
/// ```
///
/// The recovered cluster has the next *generation*: its members reject messages of the servers that
/// were left behind, and the other way round. Such a server can join again with an empty directory.
///
/// When the node starts, its log continues at a far higher index, so versions and fencing tokens
/// that are made of indexes do not go back; see `docs/operating/recovery.md`.
public struct UnsafeRecovery: Sendable {
  /// What the caller must state, which requires having read the result of the examination.
  @nonexhaustive
  public enum Acknowledgement: Hashable, Sendable {
    /// The log that is continued ends here, and entries that the others acknowledged after it may
    /// be lost.
    case everythingAfterMayBeLost(LogID?)
  }

  /// The server whose data is continued.
  public let node: NodeID
  /// The cluster that the server belongs to.
  public let cluster: ClusterID
  /// The recovered cluster: the same with the next generation.
  public let successor: ClusterID
  /// The server's vote.
  public let vote: Vote
  /// The end of its log; all entries through it take effect.
  public let lastLogID: LogID?
  /// The last position that it knows to be committed; clients may not know of later entries.
  public let committed: LogID?
  /// The effective membership in its log.
  public let membership: Membership

  let logStore: any LogStore
  let incarnation: Incarnation
  let lastTimestamp: Timestamp
  /// What the node has found to be wrong with this data; the recovery ends that.
  let problems: [ReplicaProblem]

  /// Reads the stores of a node that does not run, and checks whether its data can be continued.
  ///
  /// Writes only what a start of the node would repair. Close the log store if you do not continue.
  ///
  /// - Throws: ``UnsafeRecoveryError`` with the reason. Stores in a directory that a running node
  ///   uses cannot even be opened.
  public static func examine(
    _ node: NodeID, logStore: any LogStore, snapshotStore: any SnapshotStore
  ) async throws(UnsafeRecoveryError) -> UnsafeRecovery {
    let recovery = try await self.examineBackup(
      node, logStore: logStore, snapshotStore: snapshotStore)
    guard recovery.membership.voters != [node] || recovery.problems[.rolledBack] != nil else {
      throw .notNeeded(node)
    }
    return recovery
  }

  /// Examines an old copy of a node's stores, also if the node was the only voter.
  ///
  /// Such a copy could start as it is, but would use the indexes of the lost entries again.
  ///
  /// - Throws: ``UnsafeRecoveryError`` as ``examine(_:logStore:snapshotStore:)`` does.
  public static func examineBackup(
    _ node: NodeID, logStore: any LogStore, snapshotStore: any SnapshotStore
  ) async throws(UnsafeRecoveryError) -> UnsafeRecovery {
    let found: Recovery
    do throws(StorageError) {
      found = try await Recovery(logStore: logStore, snapshotStore: snapshotStore)
      try found.checkVoteAndMembership()
    } catch {
      throw error == Recovery.otherRole(than: .replica) ? .witness(node) : .storage(error)
    }
    let state = found.engine
    guard let cluster = state.cluster, let membership = state.membership.effective.membership
    else { throw .noMembership(node) }
    guard let member = membership.member(node) else { throw .notMember(node, membership) }
    guard member.role == .replica else { throw .witness(node) }
    guard membership.acceptsIncarnation(found.incarnation, as: node) else { throw .replaced(node) }
    guard cluster.generation < .max else { throw .tooOften(cluster) }
    return UnsafeRecovery(
      node: node, cluster: cluster,
      successor: ClusterID(
        high: cluster.high, low: cluster.low, generation: cluster.generation + 1),
      vote: state.vote ?? .initial, lastLogID: state.log.last, committed: state.committed,
      membership: membership, logStore: logStore, incarnation: found.incarnation,
      lastTimestamp: state.lastTimestamp,
      problems: (try? await logStore.storedProblems(of: found)) ?? [])
  }

  /// The other members, which are left behind.
  public var leftBehind: [Member] { self.membership.members.filter { $0.id != self.node } }

  /// The number of entries that take effect although this node does not know them to be committed.
  public var undecidedCount: Int {
    self.committed.nextIndex.distance(to: self.lastLogID.nextIndex)
  }
}

extension UnsafeRecovery: CustomStringConvertible {
  /// The data, the recovered cluster, and possible losses, in some lines for people.
  public var description: String {
    func text(_ logID: LogID?) -> String { logID.map(String.init(describing:)) ?? "nothing" }
    let others = self.leftBehind.map { "node \($0.id) (\($0.address))" }.joined(separator: ", ")
    return """
      node \(self.node) of cluster \(self.cluster), members \(self.membership)
      its log ends at \(text(self.lastLogID)); known to be committed: \(text(self.committed))
      it becomes the only voter of cluster \(self.successor)
      left behind: \(others)
      lost: what these acknowledged after \(text(self.lastLogID)) without node \(self.node)
      taking effect: \(self.undecidedCount) entries that are not known to be committed
      """
        + self.problems.map { "\nprefer another server, since this one has a problem: \($0)" }
        .joined()
  }
}
