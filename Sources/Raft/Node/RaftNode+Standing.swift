import Synchronization

extension RaftNode {
  /// Whether this node leads, as far as it knows; also while it rejects writes, see
  /// ``acceptsWrites``.
  public var isLeader: Bool { self.metrics.state == .leader }

  /// Whether this node leads and would take a write now, as far as it knows.
  ///
  /// A leader rejects writes without quorum contact, while it transfers its leadership, and when
  /// its disk is nearly full.
  public var acceptsWrites: Bool {
    let metrics = self.metrics
    if case .short? = metrics.storageTrouble { return false }
    return metrics.state == .leader && metrics.hasQuorumContact && metrics.transferTarget == nil
  }

  /// The leader as far as this node knows, which may be this node itself; `nil` if it knows none.
  public var leader: LeaderHint? {
    let metrics = self.metrics
    return metrics.leader.map { id in
      LeaderHint(id: id, member: metrics.effectiveMembership.membership?.member(id))
    }
  }

  /// Whether this node leads with quorum contact, or has received a message from such a leader
  /// within the shortest election timeout (``Configuration/promise``, if that is set).
  ///
  /// Use it for health checks: on a node that is cut off, ``leader`` still names the last leader.
  public var hasLeaderContact: Bool {
    get async { await self.standing.hasLeaderContact }
  }

  /// Whether this node has had no contact with a leader for longer than a failover takes.
  package var isCutOff: Bool {
    let end = Instant(nanoseconds: self.core.leaderContactEnd.load(ordering: .relaxed))
    let now: Instant = self.core.clock.now()
    return end < now && end + self.configuration.electionTimeoutMax * 2 < now
  }

  /// The metrics, together with the values that depend on the current time.
  package var standing: NodeStanding {
    get async {
      let hasContact = await self.core.hasLeaderContact
      return NodeStanding(metrics: self.metrics, now: self.now, hasLeaderContact: hasContact)
    }
  }

  /// The current time on the clock of the metrics' timestamps.
  package var now: Timestamp { self.core.timestamp(of: self.core.clock.now()) }

  /// The voters of the effective membership, sorted.
  public var voterIDs: [NodeID] { self.metrics.effectiveMembership.membership?.voters ?? [] }

  /// The learners of the effective membership, sorted.
  public var learnerIDs: [NodeID] { self.metrics.effectiveMembership.membership?.learners ?? [] }

  /// The member with this id in the effective membership; `nil` if there is none.
  public func member(_ id: NodeID) -> Member? {
    self.metrics.effectiveMembership.membership?.member(id)
  }

  /// The member with this name in the effective membership; `nil` if there is none.
  public func member(named name: String) -> Member? {
    self.metrics.effectiveMembership.membership?.member(named: name)
  }

  /// Calls the body with the node's state after all earlier requests, and returns the body's
  /// result.
  ///
  /// In contrast, ``metrics`` may be a turn older. The call waits until the node has read its
  /// stores. The body runs in the calling task.
  ///
  /// - Throws: ``ReadError/stopped(_:)`` if the node does not run.
  public func withState<Value>(
    _ body: (Metrics) -> Value
  ) async throws(ReadError) -> Value {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<Metrics, ReadError>, Never>) in
      self.core.send(StateRequest(reply: continuation))
    }
    return body(try result.get())
  }

  /// Whether the node has a log or a vote; only a node without them can bootstrap a cluster.
  ///
  /// The call waits until the node has read its stores.
  ///
  /// - Throws: ``ReadError/stopped(_:)`` if the node does not run.
  public var isInitialized: Bool {
    get async throws(ReadError) {
      try await self.withState { $0.lastLogID != nil || $0.vote != .initial }
    }
  }

  /// Waits until the machine has applied what this node's log held at the start, and what the first
  /// leader after it reported as committed; call it once after a start.
  ///
  /// Entries that turn out never to have been committed are left out. Before this returns,
  /// a local read may show an older state than before the restart.
  ///
  /// - Returns: The metrics that meet this condition.
  /// - Throws: ``WaitError`` if no leader sends a message or the log is not applied in time.
  @discardableResult
  public func waitForRecovery(within limit: Duration) async throws(WaitError) -> Metrics {
    let clock = self.core.clock
    let deadline = clock.now().advanced(byNanoseconds: limit.nanoseconds)
    func wait(
      _ name: String, _ isMet: @escaping @Sendable (Metrics) -> Bool
    ) async throws(WaitError) -> Metrics {
      let rest = max(0, clock.now().nanoseconds(to: deadline))
      return try await self.wait(
        for: WaitCondition(name, isMet), within: .nanoseconds(rest))
    }
    let first = try await wait("a message from a leader") { $0.leaderCommit != nil }
    let end = (first.lastLogID?.index).nextIndex
    let committed = first.leaderCommit.nextIndex
    return try await wait("the log from before the start is applied") { metrics in
      // Uncommitted entries may have been truncated meanwhile.
      let goal = max(committed, min(end, (metrics.lastLogID?.index).nextIndex))
      return metrics.leaderCommit.nextIndex >= goal
        && (metrics.applied?.index).nextIndex >= goal
    }
  }
}

/// What a monitoring system needs to know about a node.
package struct NodeStanding: Sendable {
  package var metrics: Metrics
  /// The current time on the clock of the metrics' timestamps, which never jumps when the system's
  /// date is set.
  package var now: Timestamp
  package var hasLeaderContact: Bool
}

extension RaftCore {
  var hasLeaderContact: Bool {
    get async {
      // A node that still reads its stores knows no leader, and would keep the request waiting.
      guard self.board.latest.leader != nil else { return false }
      let result = await withUnsafeContinuation { self.send(LeaderContactRequest(reply: $0)) }
      return (try? result.get()) ?? false
    }
  }
}

private struct LeaderContactRequest: Request {
  let reply: Reply<Bool, ReadError>

  func begin(in driver: inout EngineDriver) {
    let hasContact = driver.engine.hasLeaderContact(at: driver.now)
    driver.deferredResponses.append { self.reply.resume(returning: .success(hasContact)) }
  }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) {
    self.reply.resume(returning: .failure(.stopped(failure)))
  }
}
