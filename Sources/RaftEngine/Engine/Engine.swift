/// The Raft protocol as a value: a step takes one ``Input`` and produces instructions, which are
/// values of the type ``Instruction``.
///
/// The engine has no clock, no IO, no payloads, and no randomness but its seeded generator. The
/// same inputs at the same times give the same instructions, in any process.
package struct Engine: Hashable, Sendable {
  /// What a node has stored, as it is known when the node starts.
  package struct Recovered: Hashable, Sendable {
    /// The incarnation of the node's data; `nil` if the runtime states none.
    package var incarnation: Incarnation?
    package var cluster: ClusterID?
    package var vote: Vote?
    package var log = LogIDList()
    package var membership = MembershipState()
    package var committed: LogID?
    package var applied: LogID?
    package var snapshot: LogID?
    /// The length of the snapshot's content.
    package var snapshotSize: UInt64 = 0
    package var lastTimestamp = Timestamp.epoch

    package init() {}
  }

  package let id: NodeID
  /// The incarnation of this node's data; `nil` if the runtime states none.
  package let incarnation: Incarnation?
  package let configuration: EngineConfiguration
  /// Which activities this node begins by itself.
  package internal(set) var switches: EngineSwitches
  package internal(set) var cluster: ClusterID?
  package internal(set) var vote: Vote
  package internal(set) var log: LogIDList
  package internal(set) var membership: MembershipState
  /// The newest membership entry known to exclude this node, which was a member before.
  var removal: LogID?
  /// The highest commit position received from a leader since the start, or reached as leader; the
  /// local log may end before it.
  package internal(set) var leaderCommit: LogID?
  /// The last position known to be committed.
  package internal(set) var committed: LogID?
  /// The last position handed to the state machine.
  package internal(set) var applying: LogID?
  /// The last position that the state machine reported as applied.
  package internal(set) var applied: LogID?
  /// The last position contained in the newest durable snapshot.
  package internal(set) var snapshot: LogID?
  package internal(set) var role = Role.following(Following())
  /// The leader's own state: one element while the role is ``Role/leading``, otherwise none.
  ///
  /// It is an array so that a step moves a reference instead of copying about 200 bytes.
  package internal(set) var leaderships: [Leadership] = []
  package internal(set) var io: IOCursor
  /// Instructions for the runtime.
  package var instructions = InstructionQueue()

  var now: Instant
  var random: SeededGenerator
  /// When the election timeout ends.
  var electionDue: Instant
  /// Whether the next campaign skips the pre-vote.
  var skipsPreVote = false
  /// The promise given to a leader: until it expires, this node neither votes for others nor
  /// campaigns.
  var promise: Promise?
  /// The end of leader stickiness, regardless of the promise; `nil` if no leader's message has
  /// arrived, or if their connection has closed since.
  var leaderExpectedUntil: Instant?
  /// The backoff between attempts of an early election, after the leader's connection closed; `nil`
  /// if the normal election timeout applies.
  var earlyElectionBackoff: Int64?
  /// The highest term in which this node rejected a candidate.
  var termRejected: Term = 0
  /// The pre-vote in progress.
  var preVote: PreVote?
  /// Whether a voter with a longer log has rejected this node since its last campaign.
  var hasSeenLongerLog = false
  /// Whether this learner may campaign, because a candidate with a shorter log requested its vote;
  /// a message from a leader with a quorum resets it (see ``allowCampaignIfNeeded(of:)``).
  var isNeededAsCandidate = false
  /// The last position that this node is known to have had before its data was rolled back.
  package var lostThrough: LogID?
  /// Whether this node, which started as the only voter, stays out of elections until a leader or its
  /// server confirms its membership.
  package var isUnconfirmed = false
  /// A committed position that came with the confirmation; this node elects no log that lacks it.
  var electionFloor: LogID?
  /// Whether this node must neither campaign nor lead, for example since it may be running on a copy
  /// of the data of a member at another address.
  ///
  /// The runtime sets it. A vote request or a leader's message clears it.
  package var isHeld = false
  package internal(set) var lastTimestamp: Timestamp
  var lastSessionNumber: UInt64 = 0
  var lastMessageNumber: UInt64 = 0
  /// Whether heartbeats are sent to all peers at the end of this step.
  var isHeartbeatWanted = false
  /// Whether peers without a recent response are sent heartbeats at the end of this step.
  var isHeartbeatDue = false
  /// When idle peers are sent a commit index that no append has carried; `nil` if none needs it.
  package internal(set) var commitNoticeDue: Instant?
  var isBuildingSnapshot = false
  /// Whether a requested snapshot waits for the present build, or for entries that are being applied.
  var isSnapshotWanted = false
  /// Whether the next snapshot is built even if it reaches no further than the last one.
  package var isSnapshotCorrupt = false
  /// Whether entries that a snapshot contains stay in the log for a peer that needs them.
  var isPurgeHeld = false
  /// The first entry that the log archive lacks; it is kept as for a peer, but on all replicas.
  var firstUnarchived: LogIndex?
  /// The number of the write that makes the current vote durable.
  var voteWrite: UInt64 = 0
  /// The last applied index when the last attempt to build a snapshot began.
  var snapshotTried: LogIndex?
  /// When the last attempt to build a snapshot began, or the node started.
  var snapshotTriedAt: Instant
  /// Whether the disk is nearly full.
  package internal(set) var isLowOnDiskSpace = false
  /// Whether the machine has paused applying.
  package internal(set) var isPaused = false
  /// The bytes applied since the last attempt to build a snapshot, or since the start.
  var bytesApplied = 0
  /// The length of the log after the newest snapshot.
  var growth: LogGrowth
  var quiescence = Quiescence()

  /// A promise given to a leader.
  struct Promise: Hashable {
    /// The leader's node; `nil` if it is not known any more, as after a restart.
    let holder: NodeID?
    let until: Instant
  }

  /// Starts a node with what it has stored.
  ///
  /// It never resumes leading after a restart, so each ``LeaderID`` leads at most once.
  package init(
    id: NodeID, configuration: EngineConfiguration, recovered: Recovered, seed: UInt64,
    at now: Instant
  ) {
    precondition(
      recovered.log.last.isAtLeast(recovered.committed)
        && recovered.committed.isAtLeast(recovered.applied), "started with \(recovered)")
    self.id = id
    self.incarnation = recovered.incarnation
    self.configuration = configuration
    self.switches = configuration.switches
    self.cluster = recovered.cluster
    self.vote = recovered.vote ?? .initial
    self.log = recovered.log
    self.membership = recovered.membership
    self.committed = recovered.committed
    self.applying = recovered.applied
    self.applied = recovered.applied
    self.snapshot = recovered.snapshot
    self.growth = LogGrowth(
      configuration.snapshotGrowth, snapshotSize: recovered.snapshotSize)
    self.lastTimestamp = recovered.lastTimestamp
    self.io = IOCursor(durable: recovered.log.last?.index)
    self.now = now
    self.random = SeededGenerator(seed: seed)
    self.electionDue = now
    self.snapshotTriedAt = now
    self.startTimers()
    if configuration.allowsQuiescence { self.startQuiescent() }
    self.applyReady()
  }

  /// Handles one input; debug builds then check the invariants and trap if one is violated.
  package mutating func step(_ input: Input, at time: Instant) {
    #if DEBUG
    let before = InvariantBaseline(self)
    #endif
    self.stepUnchecked(input, at: time)
    #if DEBUG
    do throws(InvariantViolation) {
      try self.check(since: before)
    } catch {
      preconditionFailure(error.evidence)
    }
    #endif
  }

  /// Handles one input without checking the invariants; ``instructions`` has what is to be done.
  package mutating func stepUnchecked(_ input: consuming Input, at time: Instant) {
    self.now = max(self.now, time)
    switch consume input {
    case .proposed(let count, let byteCount, let timestamp):
      self.proposed(count: count, byteCount: byteCount, timestamp: timestamp)
    case .bootstrapRequested(let membership, let timestamp, let requestID):
      self.bootstrapRequested(membership, timestamp: timestamp, requestID)
    case .membershipChangeRequested(
      let change, let retainingRemoved, let expected, let timestamp, let requestID):
      self.membershipChangeRequested(
        .init(
          change: change, retainingRemoved: retainingRemoved, expected: expected,
          timestamp: timestamp, requestID: requestID))
    case .readRequested(let options, let requestID):
      self.readRequested(options, requestID)
    case .transferWanted(let target, let limit, let requestID):
      self.transferWanted(to: target, within: limit, requestID)
    case .barrierProposed(let timestamp):
      self.barrierProposed(timestamp: timestamp)
    case .electionRequested:
      self.electionRequested()
    case .campaignRequested:
      self.campaignRequested()
    case .heartbeatRequested:
      self.heartbeatRequested()
    case .timeSkipped:
      self.timeSkipped()
    case .snapshotRequested:
      self.snapshotRequested()
    case .purgeRequested(let index):
      self.purgeRequested(through: index)
    case .switched(let switches):
      self.switched(to: switches)
    case .reversionAllowed(let peer, let requestID):
      self.reversionAllowed(peer, requestID)
    case .appendReceived(let header, let runs, let sender, let requestID):
      self.appendReceived(header, runs, from: sender, requestID)
    case .voteRequested(let request, let sender, let requestID):
      self.voteRequested(request, from: sender, requestID)
    case .preVoteRequested(let request, let sender, let requestID):
      self.preVoteRequested(request, from: sender, requestID)
    case .transferRequested(let request, let requestID):
      self.transferRequested(request, requestID)
    case .snapshotOffered(let vote, let meta, let sender, let requestID):
      self.snapshotOffered(meta, under: vote, from: sender, requestID)
    case .appendResponded(let outcome, let sent, let incarnation):
      self.appendResponded(outcome, sent, by: incarnation)
    case .voteResponded(let response, let peer, let vote):
      self.voteResponded(response, from: peer, under: vote)
    case .preVoteResponded(let response, let peer, let vote):
      self.preVoteResponded(response, from: peer, under: vote)
    case .snapshotResponded(let vote, let logID, let sent, let incarnation):
      self.snapshotResponded(vote, through: logID, sent, by: incarnation)
    case .contactRejected(let peer, let incarnation):
      self.contactRejected(by: peer, reached: incarnation)
    case .appendSent(let last, let byteCount, let sent):
      self.appendSent(through: last, byteCount: byteCount, sent)
    case .peerFailed(let failure, let sent):
      self.peerFailed(failure, sent)
    case .connectionEnded(let peer):
      self.connectionEnded(with: peer)
    case .transferResponded(let response, let peer, let vote):
      self.transferResponded(response, from: peer, under: vote)
    case .flushed(let io):
      self.flushed(io)
    case .applied(let logID, let byteCount):
      self.applied(through: logID, byteCount: byteCount)
    case .snapshotBuilt(let meta):
      self.snapshotBuilt(meta)
    case .snapshotBuildFailed:
      self.snapshotBuildFailed()
    case .snapshotReceived(let meta, let requestID):
      self.snapshotReceived(meta, requestID)
    case .snapshotReceptionFailed(let requestID):
      self.snapshotReceptionFailed(requestID)
    case .snapshotInstalled(let logID):
      self.snapshotInstalled(through: logID)
    case .shortageChanged(let isShort):
      self.shortageChanged(isShort)
    case .versionWanted(let version): self.versionWanted(version)
    case .envelopesWanted(let undoing): self.envelopesWanted(undoing: undoing)
    case .commitAwaited(let peer, let byWriters): self.commitAwaited(at: peer, byWriters: byWriters)
    case .supportLearned(let support, let peer): self.supportLearned(support, of: peer)
    case .applyingPaused: self.applyingPaused()
    case .presenceChanged(let servers): self.presenceChanged(to: servers)
    case .woken: self.woken()
    case .elapsed:
      self.elapsed()
    }
    self.sendPendingHeartbeats()
    if self.configuration.allowsQuiescence { self.updateQuiescence() }
  }
}

extension Engine {
  /// Whether this node leads now.
  @inline(__always)
  package var isLeader: Bool {
    if case .leading = self.role { return true }
    return false
  }

  /// The leadership under which this node leads now; `nil` if it does not.
  @inline(__always)
  package var leadership: LeaderID? { self.isLeader ? self.vote.leader : nil }

  /// The server state: learner, follower, candidate or leader.
  @inline(__always)
  package var serverState: ServerState {
    switch self.role {
    case .leading: .leader
    case .campaigning: .candidate
    case .following, .transitioning: self.isVoter ? .follower : .learner
    }
  }

  /// The leader that this node knows a quorum to have elected; `nil` if it knows none.
  ///
  /// A held node returns `nil`, or it would redirect clients to the cluster it was copied from.
  @inline(__always)
  package var leader: NodeID? {
    self.vote.isCommitted && !self.isHeld && (self.isLeader || self.vote.leader.node != self.id)
      ? self.vote.leader.node : nil
  }

  /// The effective membership; `nil` before any is known.
  @inline(__always)
  package var effective: Membership? { self.membership.effective.membership }

  /// The last index known to be committed in the cluster; the log may end before it.
  @inline(__always)
  package var clusterCommitIndex: LogIndex? {
    guard let received = self.leaderCommit?.index else { return self.committed?.index }
    return max(received, self.committed?.index ?? received)
  }

  @inline(__always)
  var isVoter: Bool { self.effective?.isVoter(self.id) ?? false }

  /// Whether this node may adopt the vote `new` while it holds `old`.
  ///
  /// A node without a membership does not know the cluster's leadership rule, but must still vote
  /// (transcript `lagging-voter-must-vote`). It adopts only what both rules allow.
  @inline(__always)
  func allows(_ new: Vote, after old: Vote) -> Bool {
    guard let membership = self.effective else {
      return LeadershipRule.allCases.allSatisfy { $0.allows(new, after: old) }
    }
    return membership.terms.leadershipRule.allows(new, after: old)
  }

  /// A copy of the leader's own state; `nil` unless the role is ``Role/leading``.
  ///
  /// Code that runs in each step uses ``leaderships`` instead.
  package var lead: Leadership? { self.leaderships.first }

  /// The index of the peer in the leader's progress; `nil` if the request's session has ended.
  @inline(__always)
  mutating func index(of sent: SentRequest) -> Int? {
    self.leaderships.isEmpty ? nil : self.leaderships[0].index(of: sent)
  }

  /// Lets `work` change the leader's own state; does nothing if this node does not lead.
  ///
  /// Meanwhile the role is ``Role/transitioning``.
  @inline(__always)
  mutating func withLeaderState(_ work: (inout Engine, inout Leadership) -> Void) {
    guard case .leading = self.role else { return }
    var taken: [Leadership] = []
    swap(&taken, &self.leaderships)
    self.role = .transitioning
    work(&self, &taken[0])
    self.role = .leading
    swap(&taken, &self.leaderships)
  }

  /// Moves the leader's state out until ``restoreLeaderState(_:)``; `nil` if this node does not
  /// lead.
  ///
  /// Meanwhile the role is ``Role/transitioning``.
  @inline(__always)
  mutating func takeLeaderState() -> Leadership? {
    guard case .leading = self.role else { return nil }
    self.role = .transitioning
    return self.leaderships.popLast()
  }

  /// Puts back the state that ``takeLeaderState()`` moved out, and restores the leader's role.
  @inline(__always)
  mutating func restoreLeaderState(_ lead: consuming Leadership) {
    self.leaderships.append(lead)
    self.role = .leading
  }

  /// Creates the ID of the next write from the current vote and the end of the log.
  @inline(__always)
  mutating func submit() -> IOID {
    self.io.submit(vote: self.vote, logID: self.log.last, at: self.now)
  }

  /// Stores the current vote; messages that rely on it must wait for this write.
  mutating func saveVote() -> IOID {
    let io = self.submit()
    self.voteWrite = io.sequence
    self.instructions.append(.saveVote(self.vote, io))
    return io
  }

  mutating func nextMessage() -> UInt64 {
    self.lastMessageNumber += 1
    return self.lastMessageNumber
  }
}
