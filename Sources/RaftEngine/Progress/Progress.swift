/// What a leader knows about one peer's log, and the appends in flight to it.
///
/// Invariants:
/// - `matched < next`
/// - ``State/probing``: at most one append is in flight, and `next` is fixed until its response.
/// - ``State/replicating``: `next` advances with each append.
/// - ``State/snapshotting(message:)``: no append is sent.
package struct Progress: Hashable, Sendable {
  /// How the leader replicates to the peer.
  package enum State: Hashable, Sendable {
    /// Searches for the last position where the two logs agree, with one append at a time.
    case probing
    /// Sends appends without waiting for the responses.
    case replicating
    /// Waits for the response to the snapshot with this message number.
    case snapshotting(message: UInt64)
  }

  /// An append that has no response yet.
  struct Inflight: Hashable {
    let message: UInt64
    let first: LogIndex
    var through: LogIndex
    /// The size of its entries in bytes; `nil` until it is known.
    var byteCount: Int?
    /// The commit index in its header.
    let committed: LogIndex?
    let at: Instant
    /// The bytes that were in flight before it.
    let bytesAhead: Int
  }

  package let id: NodeID
  /// The address under which the membership lists the peer.
  let address: String
  /// The replication session; responses of other sessions are ignored.
  package let session: UInt64
  /// The peer's role, also after its removal.
  package let role: Member.Role
  /// Whether the effective membership gives the peer a vote.
  var isVoter = true
  /// The incarnation in the membership; `nil` if it has none yet.
  package internal(set) var memberIncarnation: Incarnation?
  /// The first incarnation that the peer reported in this session; no other one counts.
  package internal(set) var reportedIncarnation: Incarnation?
  /// The incarnation that responds now, if it differs from the expected one.
  package internal(set) var replacedBy: Incarnation?
  /// The peer's software; `nil` before it has responded.
  package internal(set) var support: PeerSupport?
  package internal(set) var state = State.probing
  /// The last index through which the peer's log agrees with the leader's and is durable.
  package internal(set) var matched: LogIndex?
  /// The first index of the next append.
  package internal(set) var next: LogIndex
  var inflight: [Inflight] = []
  /// The distance and bandwidth; measured only if the window is automatic.
  package internal(set) var path = PeerFlowControl()
  /// During a search: the index after the last one at which the logs can agree.
  var searchEnd: LogIndex?
  /// How many rejections in a row had a hint that did not match this log.
  var rejections = 0
  /// The number of the last message sent when `matched` last advanced.
  ///
  /// If the peer rejects a position up to `matched` in response to a later message, it has lost
  /// entries.
  var lastMessageAtMatch: UInt64 = 0
  /// The backoff: until when no appends are sent, and why.
  var pause: Pause?
  /// How many requests in a row have failed.
  var failures = 0
  /// Why replication to the peer is failing.
  package internal(set) var fault: PeerTrouble?
  /// For a peer that lost entries: the first entry that was appended after this became known.
  var refillFence: LogIndex?
  /// The most entries in one append, after the peer found one too large.
  var entriesMax: Int?
  /// While a snapshot is in flight: the first index that the peer needs after it.
  var afterSnapshot: LogIndex?
  /// The send time of the newest acknowledged message.
  package internal(set) var acknowledgedAt: Instant?
  /// The number of the newest message that the peer has acknowledged.
  package internal(set) var acknowledgedMessage: UInt64 = 0
  /// The end of the peer's promise, by this leader's clock; `nil` if no promise counts.
  package internal(set) var promisedUntil: Instant?
  /// The highest commit index that the peer can derive from the messages sent to it, and the first
  /// message that carried it.
  private(set) var committedSent: LogIndex?
  private var committedSentWith: UInt64 = 0
  /// Callers at the peer wait until it knows that the entries before this index are committed.
  var awaitedEnd: LogIndex = 0
  /// Set while a removed peer is still to be notified of its removal; `nil` for a member.
  var pendingRemoval: PendingRemoval?

  /// The entry that removed a peer, and until when the leader tries to notify the peer.
  struct PendingRemoval: Hashable {
    let removedAt: LogIndex
    let until: Instant
  }

  /// A backoff, and the failure that caused it.
  struct Pause: Hashable {
    let until: Instant
    let cause: PeerFailure
  }

  init(
    id: NodeID, at address: String = "", named: Incarnation? = nil, session: UInt64, next: LogIndex,
    role: Member.Role = .replica
  ) {
    self.id = id
    self.address = address
    self.memberIncarnation = named
    self.session = session
    self.role = role
    self.next = next
  }

  /// Whether an append may be sent now.
  ///
  /// It waits while the size of the last append is unknown, because that append may be cut short,
  /// and may fill the byte limit. With a `window` of 0, ``path`` sets the limits.
  @inline(__always)
  func canSend(window: Int, bytesMax: Int, at now: Instant) -> Bool {
    if let pause = self.pause, now < pause.until { return false }
    if self.hasLostData { return false }
    switch self.state {
    case .probing:
      return self.inflight.isEmpty
    case .replicating:
      guard let newest = self.inflight.last else { return true }
      return newest.byteCount != nil
        && self.inflight.count < (window == 0 ? self.path.window : window)
        && self.inflightBytes < (window == 0 ? min(bytesMax, self.path.byteLimit) : bytesMax)
    case .snapshotting:
      return false
    }
  }

  /// The size in bytes of the entries in flight.
  @inline(__always)
  var inflightBytes: Int {
    var bytes = 0
    for index in self.inflight.indices { bytes += self.inflight[index].byteCount ?? 0 }
    return bytes
  }

  /// Whether the peer needs a commit notice: it has the committed entries, has no append in flight,
  /// and has not been sent this commit index.
  ///
  /// A peer with high latency gets one even with appends in flight, since their responses take
  /// long.
  @inline(__always)
  func needsCommitNotice(_ committed: LogIndex?) -> Bool {
    guard let committed, let matched = self.matched else { return false }
    guard self.inflight.isEmpty else {
      return self.path.isHighLatency && self.committedSent.nextIndex <= min(committed, matched)
    }
    return self.committedSent.nextIndex <= committed && matched >= committed
  }

  /// Notes that an append is sent; `byteCount` is `nil` if its size is not known.
  mutating func sent(
    through last: LogIndex, byteCount: Int?, committed: LogIndex?, message: UInt64, at now: Instant
  ) {
    self.inflight.append(
      Inflight(
        message: message, first: self.next, through: last, byteCount: byteCount,
        committed: committed, at: now, bytesAhead: self.inflightBytes))
    if byteCount != nil {
      self.recordCommitSent(committed: committed, proving: last, message: message)
    }
    if case .replicating = self.state { self.next = last.next }
  }

  /// Notes the size of an append, which may have fewer entries than asked for.
  mutating func recordAppendSize(through last: LogIndex, byteCount: Int, message: UInt64) {
    guard let index = self.inflight.lastIndex(where: { $0.message == message }),
      self.inflight[index].byteCount == nil || last < self.inflight[index].through,
      last >= self.inflight[index].first, last <= self.inflight[index].through
    else { return }
    // The append was cut short, so later appends leave a gap and the peer will reject them.
    self.inflight.removeSubrange((index + 1)...)
    self.inflight[index].byteCount = byteCount
    self.inflight[index].through = last
    self.recordCommitSent(
      committed: self.inflight[index].committed, proving: last, message: message)
    if case .replicating = self.state { self.next = last.next }
  }

  /// Whether a snapshot is in flight.
  @inline(__always)
  var isGettingSnapshot: Bool {
    if case .snapshotting = self.state { return true }
    return false
  }

  /// Notes that a snapshot is sent; after it, the peer needs the entries from `next` on.
  ///
  /// Appends in flight are forgotten, so that their responses do not end the wait for the snapshot.
  mutating func beginSnapshot(message: UInt64, after next: LogIndex) {
    self.inflight.removeAll(keepingCapacity: true)
    self.endSearch()
    self.state = .snapshotting(message: message)
    self.afterSnapshot = next
  }

  /// Records the commit index that a message carries; the peer adopts it only through the last
  /// entry that the message proves to match.
  mutating func recordCommitSent(committed: LogIndex?, proving proven: LogIndex?, message: UInt64) {
    guard let committed, let proven else { return }
    let index = min(committed, proven)
    guard index >= self.committedSent.nextIndex else { return }
    self.committedSent = index
    self.committedSentWith = message
  }

  /// Notes that the committed membership entry at this index removes the peer.
  mutating func removed(at index: LogIndex, until: Instant) {
    self.pendingRemoval = self.pendingRemoval ?? PendingRemoval(removedAt: index, until: until)
  }

  /// Whether the leader can stop tracking a removed peer: it knows of the removal, or the deadline
  /// has passed.
  @inline(__always)
  func canBeDropped(at now: Instant) -> Bool {
    guard let farewell = self.pendingRemoval else { return false }
    let hasReceived =
      self.committedSent.nextIndex > farewell.removedAt
      && self.acknowledgedMessage >= self.committedSentWith
      && self.matched.nextIndex > farewell.removedAt
    return hasReceived || farewell.until <= now
  }

  /// The incarnation whose responses count; `nil` if none is known.
  package var incarnation: Incarnation? { self.memberIncarnation ?? self.reportedIncarnation }

  /// Whether the membership now names a different incarnation than the one tracked in this session.
  func differs(from named: Incarnation?) -> Bool {
    if let known = self.memberIncarnation { return named != known }
    guard let named, let stated = self.reportedIncarnation else { return false }
    return named != stated
  }

  /// Records a response: the peer is reachable, and still followed this leader after the message
  /// was sent.
  ///
  /// This ends a backoff (openraft#1723), unless its cause was an oversized message, which would
  /// fail again.
  mutating func acknowledged(_ sent: SentRequest) {
    self.acknowledgedAt = max(self.acknowledgedAt ?? sent.at, sent.at)
    self.acknowledgedMessage = max(self.acknowledgedMessage, sent.message)
    guard self.pause?.cause != .tooLarge else { return }
    self.failures = 0
    self.pause = nil
    if case .failing(let failure) = self.fault, failure != .tooLarge { self.fault = nil }
  }

  /// Measures round trip and bandwidth; call it before the append is removed from those in flight.
  mutating func measure(_ sent: SentRequest, at now: Instant, slack: Int64) {
    self.path.responded(to: sent.at, at: now, overlaps: sent.overlaps)
    guard let index = self.index(of: sent.message) else { return }
    let byteCount = self.inflight[index].bytesAhead + (self.inflight[index].byteCount ?? 0)
    self.path.delivered(byteCount, since: sent.at, at: now, slack: slack)
  }

  /// Notes until when the peer's promise lasts, by this leader's clock.
  mutating func promised(until end: Instant?) {
    guard let end else { return }
    self.promisedUntil = max(self.promisedUntil ?? end, end)
  }

  /// Notes that the peer's log agrees through this index, in response to an append or a heartbeat.
  ///
  /// - Parameter messages: The number of the last message sent.
  mutating func matched(through index: LogIndex?, message: UInt64, messages: UInt64) {
    if let index, index >= self.matched.nextIndex {
      self.matched = index
      self.lastMessageAtMatch = messages
    }
    // Only an append's own response removes it. Heartbeats are sent independently, so their
    // responses say nothing about the appends in flight.
    if let position = self.index(of: message) {
      let responded = self.inflight[position]
      // Appends are sent in order, so this response also covers all earlier ones.
      if self.inflight.count == 1 {
        self.inflight.removeLast()
      } else {
        self.inflight.removeSubrange(...position)
      }
      self.delivered()
      if case .probing = self.state {
        if self.isSearching { self.beginBisection() } else { self.state = .replicating }
      }
      if index.nextIndex <= responded.through {
        // Only a part has arrived, so the peer will reject the appends after it.
        self.inflight.removeAll(keepingCapacity: true)
        self.next = self.matched.nextIndex
      }
    }
    self.next = max(self.next, self.matched.nextIndex)
  }

  /// The index of the append with this message number among those in flight.
  @inline(__always)
  private func index(of message: UInt64) -> Int? {
    for index in self.inflight.indices where self.inflight[index].message == message {
      return index
    }
    return nil
  }

  /// Forgets the appends in flight, and returns to probing.
  mutating func becomeProbe() {
    if case .replicating = self.state {
      self.next = self.matched.nextIndex
    }
    self.path.lost()
    self.inflight.removeAll(keepingCapacity: true)
    self.state = .probing
    self.endSearch()
  }
}

extension LogIndex? {
  /// The index that follows this one; 0 after nothing.
  package var nextIndex: LogIndex { self?.next ?? 0 }
}
