internal import Raft

extension StoreFixture {
  /// Runs a node's recovery on the stores, and expects the state of the model and these values.
  ///
  /// Without `committed`, the log must be committed exactly through `applied`.
  func expectRecovery(
    committed: LogID? = nil, applied: LogID? = nil, membership: MembershipState = .init()
  ) async throws {
    let recovery = try await self.recover()
    let found = recovery.engine
    try expect(recovery.incarnation, is: self.model.incarnation, "incarnation")
    try expect(found.cluster, is: self.model.cluster, "cluster")
    try expect(found.vote, is: self.model.vote, "vote")
    try expect(found.log, is: self.model.shape, "shape of the log")
    try expect(
      found.lastTimestamp, is: self.model.entries.map(\.timestamp).max() ?? .epoch,
      "last timestamp")
    try expect(found.snapshot, is: applied, "last position of the snapshot")
    try expect(found.applied, is: applied, "last position applied")
    try expect(recovery.snapshot?.meta.lastLogID, is: applied, "snapshot to restore")
    try expect(found.committed, is: committed ?? applied, "last committed position")
    try expect(
      found.membership.committed, is: membership.committed, "membership known to be committed")
    try expect(found.membership.effective, is: membership.effective, "effective membership")
    try await self.expectContents()
  }

  /// Runs a node's recovery on the stores, and expects a corruption error.
  func expectRejection() async throws {
    let expected = "the error \"corrupted\" when a node starts over the stores"
    do {
      _ = try await self.recover()
    } catch let error as StorageError where error.kind == .corrupted {
      return
    } catch {
      throw ExpectationFailure(expected: expected, error: error)
    }
    throw ExpectationFailure(expected: expected, found: "a node that started")
  }

  /// Appends a membership entry.
  ///
  /// - Returns: The membership with its position.
  func appendLogged(_ membership: Membership) -> LoggedMembership {
    let logID = LogID(leader: self.leader, index: self.model.next)
    self.append(membership)
    return LoggedMembership(logID: logID, membership: membership)
  }

  /// Stores a snapshot of the state at this position.
  func storeSnapshot(at logID: LogID, _ membership: LoggedMembership = .none) async throws {
    try await self.store(SnapshotMeta(lastLogID: logID, membership: membership), pieces: [[1]])
  }
}

extension LogModel {
  /// The leadership of each entry.
  fileprivate var shape: LogIDList {
    var shape = LogIDList(purged: self.purged)
    for entry in self.entries {
      shape.append(
        entry.logID.leader, from: entry.logID.index, through: entry.logID.index)
    }
    return shape
  }
}
