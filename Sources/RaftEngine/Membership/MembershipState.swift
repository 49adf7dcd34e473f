/// The last two memberships of a node's log.
///
/// The last one is *effective* as soon as it is appended, committed or not (thesis §4.1). A leader
/// appends a membership only when the one before it is committed. So all but the last one are known
/// to be committed, and truncating the log can undo only the last one.
package struct MembershipState: Hashable, Sendable {
  /// The last membership known to be committed.
  package private(set) var committed: LoggedMembership
  /// The last membership in the log.
  package private(set) var effective: LoggedMembership

  package init(committed: LoggedMembership = .none, effective: LoggedMembership = .none) {
    precondition(
      effective.logID.isAtLeast(committed.logID),
      "effective membership \(effective) before committed \(committed)")
    self.committed = committed
    self.effective = effective
  }

  /// Notes that a membership entry was appended.
  package mutating func append(_ logged: LoggedMembership) {
    precondition(
      logged.logID.isAfter(self.effective.logID), "\(logged) appended after \(self.effective)")
    self.committed = self.effective
    self.effective = logged
  }

  /// Notes that the log is committed through this index.
  package mutating func commit(through index: LogIndex) {
    guard let logID = self.effective.logID, logID.index <= index else { return }
    self.committed = self.effective
  }

  /// Notes that the entries from this index on were truncated.
  ///
  /// - Precondition: the entry of ``committed`` is not among them.
  package mutating func truncate(from index: LogIndex) {
    guard let logID = self.effective.logID, logID.index >= index else { return }
    precondition(
      self.committed.logID.nextIndex <= index, "committed \(self.committed) cut from \(index) on")
    self.effective = self.committed
  }

  /// Notes that a snapshot replaced the log through its end; later memberships stay if the log
  /// does.
  package mutating func install(_ snapshot: LoggedMembership, keepingLog: Bool) {
    if !keepingLog || !self.effective.logID.isAfter(snapshot.logID) {
      self.effective = snapshot
    }
    self.committed =
      self.committed.logID.isAfter(snapshot.logID) && keepingLog ? self.committed : snapshot
  }

  /// Whether the effective membership is known to be committed.
  package var isEffectiveCommitted: Bool { self.committed.logID == self.effective.logID }
}
