/// The state that only a leader has.
package struct Leadership: Hashable, Sendable {
  /// A linearizable read that no quorum has confirmed yet.
  struct PendingRead: Hashable {
    let requestID: RequestID
    /// The last message sent before the read arrived; only responses to later ones prove that this
    /// node still led when it arrived.
    let after: UInt64
    /// The position that must be applied before the read.
    let logID: LogID
    let options: ReadOptions
    let deadline: Instant
  }

  /// A membership change that waits until the leader's first entry is committed, or until a change
  /// that the leader started by itself is complete.
  struct DeferredChange: Hashable {
    let change: MembershipChange
    let retainingRemoved: Bool
    /// The entry of the membership that must be effective; `nil` for any.
    let expected: LogID?
    let timestamp: Timestamp
    let requestID: RequestID
  }

  /// The leader's first entry, a no-op; earlier entries are committed only together with it.
  let first: LogID
  /// The progress of all other members, sorted by id.
  package internal(set) var progress: [Progress]
  /// The quorum contact: a quorum has acknowledged messages sent at this time or later.
  package internal(set) var contact: Instant
  /// When the next heartbeats are due.
  var heartbeatDue: Instant
  /// While appends postpone the heartbeats: when the work that comes with them is due anyway.
  var maintenanceDue = Instant.distantFuture
  /// Whether writers were notified that their outcome is unknown.
  var hasAbandonedWrites = false
  /// Peers that wait to get a snapshot, in their order.
  var snapshotQueue: [NodeID] = []
  var reads: [PendingRead] = []
  /// The last message sent before the current round of heartbeats for pending reads; `nil` if no
  /// round is in flight.
  var readRound: UInt64?
  /// When the next round may start even if the current one is still in flight.
  var nextReadRound = Instant.distantFuture
  var deferredChanges: [DeferredChange] = []
  /// The caller that waits for the current membership change.
  var changeRequestID: RequestID?
  /// The transfer in progress.
  package internal(set) var transfer: Transfer?
  /// Whether this leadership has sent a transfer request, which ends its lease for good.
  package internal(set) var isLeaseEnded = false
  /// The time by which a removed leader steps down.
  var stepDownDeadline: Instant?
  /// The membership without this leader's vote for which it has already tried a transfer.
  var transferTriedFor: LogID?
  /// The transfer targets tried since this leader became unhealthy.
  var triedTransferTargets: [NodeID] = []
  /// When they are tried again; `nil` until all were tried.
  var transferRetryAt: Instant?
  /// Whether the leader started the current membership change by itself.
  var isMaintaining = false
  /// Whether a member has stated its incarnation since incarnations were last added to the
  /// membership.
  var hasUnrecordedIncarnations = true
  /// Whether callers may wait for a commit at some peer.
  var isCommitAwaited = false

  /// Whether a membership change is in progress or waits.
  package var isChanging: Bool {
    self.isMaintaining || self.changeRequestID != nil || !self.deferredChanges.isEmpty
  }

  init(first: LogID, contact: Instant, heartbeatDue: Instant) {
    self.first = first
    self.progress = []
    self.contact = contact
    self.heartbeatDue = heartbeatDue
  }

  /// Whether the members include witnesses.
  @inline(__always)
  var hasWitnesses: Bool {
    for index in self.progress.indices where self.progress[index].role == .witness { return true }
    return false
  }

  /// The time at which the leader's next timeout expires.
  @inline(__always)
  var deadline: Instant {
    var deadline = min(self.heartbeatDue, self.maintenanceDue)
    deadline = min(deadline, self.transfer?.deadline ?? deadline)
    guard !self.reads.isEmpty else { return deadline }
    for index in self.reads.indices { deadline = min(deadline, self.reads[index].deadline) }
    return self.hasReadsAwaitingRound ? min(deadline, self.nextReadRound) : deadline
  }

  /// Whether a read needs a round of heartbeats, and arrived after the last round began.
  var hasReadsAwaitingRound: Bool {
    for index in self.reads.indices.reversed() {
      if let round = self.readRound, self.reads[index].after <= round { return false }
      if self.reads[index].options.requestsQuorum { return true }
    }
    return false
  }

  /// Starts a round of heartbeats for pending reads; rounds overlap if a voter has a high latency.
  mutating func beginReadRound(after message: UInt64, at now: Instant) {
    self.readRound = message
    self.nextReadRound = .distantFuture
    for index in self.progress.indices
    where self.progress[index].isVoter && self.progress[index].path.isHighLatency {
      let oldest = now.advanced(byNanoseconds: -self.progress[index].path.roundTrip)
      self.nextReadRound = min(
        self.nextReadRound, PeerFlowControl.nextRequest(after: now, oldest: oldest))
    }
  }

  /// Whether any peer needs a commit notice for this index.
  @inline(__always)
  func needsCommitNotice(_ committed: LogIndex?) -> Bool {
    for index in self.progress.indices where self.progress[index].needsCommitNotice(committed) {
      return true
    }
    return false
  }

  /// The progress of this peer.
  package func progress(of id: NodeID) -> Progress? {
    self.index(of: id).map { self.progress[$0] }
  }

  /// The index of a peer in ``progress``.
  ///
  /// It is a loop because a closure would get copies of the elements.
  @inline(__always)
  func index(of id: NodeID) -> Int? {
    for index in self.progress.indices where self.progress[index].id == id { return index }
    return nil
  }

  /// The last index through which this peer's log agrees; `nil` if none is known.
  @inline(__always)
  func matched(of id: NodeID) -> LogIndex? {
    guard let index = self.index(of: id) else { return nil }
    return self.progress[index].matched
  }

  /// When the newest message that this peer acknowledged was sent; `nil` before any response.
  @inline(__always)
  func acknowledgedAt(of id: NodeID) -> Instant? {
    guard let index = self.index(of: id) else { return nil }
    return self.progress[index].acknowledgedAt
  }

  /// The index of the peer that got this request; `nil` if the session has ended.
  @inline(__always)
  func index(of sent: SentRequest) -> Int? {
    guard let index = self.index(of: sent.peer), self.progress[index].session == sent.session
    else { return nil }
    return index
  }
}
