import Raft

extension Input {
  /// Whether the trace records this input when the engine gets it; messages and disk events are
  /// recorded where they arrive.
  var isOwnAffair: Bool {
    switch self {
    case .proposed, .barrierProposed, .bootstrapRequested, .membershipChangeRequested,
      .readRequested, .transferWanted, .electionRequested, .campaignRequested, .heartbeatRequested,
      .snapshotRequested, .purgeRequested, .switched, .reversionAllowed, .peerFailed,
      .connectionEnded, .snapshotBuildFailed, .snapshotReceptionFailed, .snapshotInstalled,
      .shortageChanged, .versionWanted, .envelopesWanted, .applyingPaused, .presenceChanged, .woken,
      .commitAwaited, .timeSkipped, .elapsed:
      true
    case .appendReceived, .voteRequested, .preVoteRequested, .transferRequested, .snapshotOffered,
      .appendResponded, .voteResponded, .preVoteResponded, .snapshotResponded, .appendSent,
      .contactRejected, .supportLearned, .transferResponded, .flushed, .applied, .snapshotBuilt,
      .snapshotReceived:
      false
    }
  }
}
