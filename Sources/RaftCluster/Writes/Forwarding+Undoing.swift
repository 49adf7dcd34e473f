import Raft
import RaftConcurrency

// Decides from which entry on an operation in memory that fails is undone, and no dead letter is dropped.
//
// Release 0.7.0 keeps what such an operation has changed, and only 1000 dead letters. Its entries must keep that
// meaning. So the rules begin with a membership, which the leader appends before a write once all replicas have them.
// That release ignores the membership's flag, so a cluster can still return to it. Whenever a rule has given
// another state, an entry follows at which that release pauses.
extension Forwarding {
  /// Whether the leader should find out if the rule can begin.
  var mayBeginUndoing: Bool {
    self.application?.buffer.undoesFailures == false
      && !self.versions.isKnownToLack(.wholeOperations)
  }

  /// Whether the rule is to begin before the next write.
  func beginsUndoing() async -> Bool {
    guard self.mayBeginUndoing else { return false }
    return await self.versions.allowsForNewState(.wholeOperations)
  }

  /// Appends the entry that pauses a replica which has kept a change that the others have undone.
  ///
  /// - Returns: `false` if this node does not lead.
  func logUndoNotice() -> Bool {
    guard let leadership = self.comparer.withLock({ $0.leadership }) else { return false }
    self.node.submit(ForwardedBatch([WriteEnvelope(.undoNotice)], as: leadership).entries)
    return true
  }
}
