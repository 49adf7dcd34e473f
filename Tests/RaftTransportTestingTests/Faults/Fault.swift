/// What a transport can do wrong.
enum Fault: String, CaseIterable, Sendable {
  case losesTheSendersIncarnation
  case sendsPreVotesAsVotes
  case saysThatTransfersAreAccepted
  case losesThePolicyOfReads
  case cutsThePayload
  case losesTheDigest
  case losesThePromise
  case changesAByteOfLargeAppends
  case sendsWhatIsTooLarge
  case losesTheLastPieceOfSnapshots
  case inventsTheResponseToASnapshot
  case swapsTwoAppends
  case respondsToAppendsTwice
  case dropsTheResponseToAnAppend
  case failsTwiceWhenThePeerIsDown
  case returnsAnotherCallsResponse
  case letsHeartbeatsWaitBehindAppends
  case letsHeartbeatsWaitBehindSnapshots
  case sendsAllToOneMember
  case hidesWhyAMessageWasRejected
  case takesABusyNodeForUnreachable
  case takesADownPeerForAnOldOne
  case ignoresTheTimeLimit
  case saysThatAnPendingMessageWasNotSent
  case returnsALateResponse
  case neverComesBackAfterACut
  case saysThatAReceivedMessageWasNotSent
  case endsNoCallsWhenItCloses
  case reusesAClosedConnection
  case neverConnectsAgain
  case losesASlotWithEachConnection
  case keepsTheEndOfConnectionsToItself
  case hidesWhyAStreamedAppendWasRejected
  case streamsHeartbeatsBehindAppends
  case forgetsAppendsWhenItCloses
  case waitsWhileItStreams
  case losesTheStatus
  case declaresNoLimit
  case sendsAllOfASnapshotFirst
  case neverStreamsAgain
  case hidesTheReasonOfThePeer

  /// The name of a case that finds it.
  var finder: String {
    switch self {
    case .losesTheSendersIncarnation: "A vote request and its answer arrive unchanged"
    case .sendsPreVotesAsVotes:
      "A pre-vote request and its answer arrive unchanged, if the transport has pre-votes"
    case .saysThatTransfersAreAccepted: "A transfer request and its answer arrive unchanged"
    case .losesThePolicyOfReads:
      "The question for a read and its answer arrive unchanged, if the transport has it"
    case .cutsThePayload: "An append arrives unchanged"
    case .losesTheDigest, .losesTheStatus: "Each answer to an append arrives unchanged"
    case .losesThePromise: "A heartbeat arrives unchanged"
    case .changesAByteOfLargeAppends: "A large append arrives unchanged"
    case .sendsWhatIsTooLarge:
      "An append above the limit is refused as too large, and harms no other message"
    case .losesTheLastPieceOfSnapshots: "A snapshot arrives whole, with its description"
    case .inventsTheResponseToASnapshot:
      "A snapshot whose content cannot be read to its end is not answered as installed"
    case .keepsTheEndOfConnectionsToItself:
      "A node learns that the connection of a peer ended, after the peer's last message"
    case .hidesWhyAStreamedAppendWasRejected:
      "The refusal of a streamed append reaches the sender as the node gave it"
    case .streamsHeartbeatsBehindAppends:
      "Streamed heartbeats do not wait for a streamed append that the peer is still storing"
    case .forgetsAppendsWhenItCloses:
      "Streamed appends get one reply also when the connection closes, and later ones fail"
    case .swapsTwoAppends, .waitsWhileItStreams: "Streamed appends arrive in the order of the calls"
    case .respondsToAppendsTwice, .dropsTheResponseToAnAppend:
      "Each streamed append gets its own answer, exactly once"
    case .failsTwiceWhenThePeerIsDown:
      "A streamed append to a peer that is down fails, exactly once"
    case .returnsAnotherCallsResponse: "Concurrent calls get their own answers"
    case .letsHeartbeatsWaitBehindAppends:
      "Heartbeats and votes do not wait for an append that the peer is still storing"
    case .letsHeartbeatsWaitBehindSnapshots:
      "Heartbeats, votes and appends do not wait for a snapshot that is under way"
    case .sendsAllToOneMember: "Each member gets its own messages"
    case .hidesWhyAMessageWasRejected:
      "The refusal of a message reaches the sender as the node gave it"
    case .takesABusyNodeForUnreachable, .hidesTheReasonOfThePeer:
      "Another error of the node reaches the sender as one of the peer"
    case .takesADownPeerForAnOldOne:
      "A peer that is down is neither unknown to this kind of message nor answering it"
    case .ignoresTheTimeLimit, .saysThatAnPendingMessageWasNotSent:
      "A call ends within its time limit if the peer does not answer"
    case .returnsALateResponse:
      "An answer that comes too late is not taken for that to a later message"
    case .neverComesBackAfterACut:
      "A call ends within its time limit while the link is cut, and messages arrive again after it"
    case .saysThatAReceivedMessageWasNotSent, .endsNoCallsWhenItCloses:
      "Closing a connection ends its calls, and they are not said to be unsent"
    case .declaresNoLimit: "The longest command that a node accepts for this transport arrives"
    case .sendsAllOfASnapshotFirst:
      "A snapshot's call ends if the peer responds without reading the content"
    case .neverStreamsAgain:
      "Real nodes form a cluster, fail over, and take back nodes that have started again"
    case .reusesAClosedConnection: "A closed connection takes no more calls"
    case .neverConnectsAgain:
      "Old and new connections work after the peer has started again at its address"
    case .losesASlotWithEachConnection:
      "Many connections that open and close at once leave the node reachable"
    }
  }
}
