import RaftConcurrency

extension RaftNode {
  /// Calls the observer with every input right before the engine gets it; for simulations.
  ///
  /// It must be set before the node runs. The node's core calls the observer and waits for it.
  package func observeInputs(_ observer: @escaping @Sendable (Input) -> Void) {
    self.core.setup.withLock { $0.observer = observer }
  }

  /// The node's state at the end of its last turn.
  public var metrics: Metrics { self.core.board.latest }

  /// Grows with each change of ``metrics``, and is much cheaper to compare.
  package var metricsVersion: UInt64 { self.core.board.version }

  /// The node's state as it changes, beginning with the present one.
  public var metricsUpdates: Watch<Metrics> { self.watch(\.self) }

  /// A value of the metrics as it changes, beginning with the present one.
  ///
  /// Only changes of this value are reported: `watch(\.server)` is not disturbed by writes. To
  /// follow writes, watch `\.flushed`, `\.vote`, `\.committed`, `\.applied` or `\.snapshot`; for
  /// the leader, `\.leader`.
  ///
  /// - Parameter path: The value; it can be a computed property in an extension of ``Metrics``.
  public func watch<Value: Equatable & Sendable>(
    _ path: any KeyPath<Metrics, Value> & Sendable
  ) -> Watch<Value> {
    Watch(path, on: self.core.board, clock: self.core.clock)
  }

  /// Waits until a condition holds, and returns the metrics that meet it.
  ///
  /// - Throws: ``WaitError``, with the condition's name and the last metrics.
  @discardableResult
  public func wait(
    for condition: WaitCondition, within limit: Duration
  ) async throws(WaitError) -> Metrics {
    try await self.metricsUpdates.wait(
      until: condition.name, within: limit, condition.isMet)
  }

  /// On a leader: the time that a new entry would get; `nil` on other nodes, and until a quorum has
  /// responded to a new leader.
  ///
  /// Use it instead of this server's clock to decide when to write a command that expires
  /// something. It is the ``majorityTime``, unless the clocks were set back behind the log's time.
  public var clusterTime: Timestamp? {
    self.core.logClock.withLock { $0 }?
      .time(own: self.core.clock.timestamp(), at: self.core.clock.now())
  }

  /// The ``clusterTime``, unless the next entry would wait for the members' clocks.
  package var certainClusterTime: Timestamp? {
    let (own, now) = (self.core.clock.timestamp(), self.core.clock.now())
    return self.core.logClock.withLock { $0 }.flatMap {
      $0.isInDoubt(own: own, at: now) ? nil : $0.time(own: own, at: now)
    }
  }

  /// On a leader: the time by the clocks of a majority; `nil` when ``clusterTime`` is.
  ///
  /// It goes back when these clocks do. Compare it with dates that come from outside the cluster.
  public var majorityTime: Timestamp? {
    self.core.logClock.withLock { $0?.offset }.map {
      ClusterClock.time(offset: $0, own: self.core.clock.timestamp(), at: self.core.clock.now())
    }
  }

  /// On a leader whose log is far ahead of the majority's clocks: by how many seconds.
  package var logLeadSeconds: Int? {
    guard self.isLogAhead, let log = self.clusterTime, let clocks = self.majorityTime else {
      return nil
    }
    return Int((log - clocks).components.seconds)
  }

  /// Whether this node leads a log whose time is far ahead of the majority's clocks.
  package var isLogAhead: Bool {
    self.core.logClock.withLock { $0 }?
      .time(aheadBy: ClusterClock.lagMax, at: self.core.clock.now()) != nil
  }

  /// Passes what an operator must know to this logger instead of standard error: that the node has
  /// paused applying, that its state cannot be encoded, that a clock is wrong, or at which entry
  /// the previous process ended.
  ///
  /// A SQLite machine without a logger of its own uses this one too.
  ///
  /// Call it before ``run()``. `logEvents(to:)` of `RaftService` does this, and logs all events
  /// too.
  public func reportWarnings(to logger: NodeLogger) {
    self.core.setup.withLock { $0.warnings = logger }
    (self.durableStore as? any LoggingStore)?.adopt(logger.of(self.id))
  }
}
