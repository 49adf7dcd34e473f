import RaftCommandLine
import RaftConcurrency
import SensorFleetModel

/// The shards of one server: those that it owns, the copies of others, and the requests that wait.
///
/// Only the store's thread reads and writes files. All other state is under a lock that is held
/// briefly.
final class FleetHost: Sendable {
  struct State {
    var configuration = FleetConfiguration()
    /// The index of the log entry that made the configuration.
    var index: UInt64 = 0
    /// How often this server had started when this process did; `nil` until the log has the start.
    var starts: UInt64?
    var shards: [ShardID: ShardState] = [:]
    var ownership: Ownership
    var wakeupStreams: [ServerID: AsyncStream<Void>.Continuation] = [:]
    var acknowledgedCount = 0
    /// Whether a tenure could not begin, since the disk had no room for its first record.
    var isAssignmentDue = false
    /// The fleet's time; `nil` until a majority has agreed on one.
    var time: FleetTime?

    /// The time before which readings expire: both a majority and this server must find them too
    /// old.
    var expiry: Int64 {
      self.time.map { self.configuration.expiry(at: min($0.confirmed, WallClock.now)) } ?? .min
    }

    /// Whether this server has applied the log through the start of this process.
    func hasBegun(_ id: ServerID) -> Bool {
      self.starts.map { self.configuration.server(id)?.starts ?? 0 >= $0 } ?? false
    }

    /// The latest epoch of a shard that this server knows; `nil` until it has applied the log
    /// through its own start.
    func knownEpoch(of shard: ShardID, on id: ServerID) -> Epoch? {
      guard self.hasBegun(id) else { return nil }
      return max(
        self.shards[shard]?.known ?? .zero, self.configuration.shard(shard)?.epoch ?? .zero)
    }
  }

  /// How long ownership lasts after it was requested.
  static let ownershipLength: Duration = .milliseconds(1200)
  /// How long a replica may lag before the primary continues without it.
  static let timeout: Duration = .milliseconds(2500)
  /// How long readings wait for the replicas.
  static let ingestTimeout: Duration = .seconds(8)
  /// How many batches of one shard may wait.
  static let waitersMax = 4096

  /// This server.
  let id: ServerID
  /// The files.
  let store: StoreThread
  let state: Guarded<State>
  /// The servers to which records are sent, each reported once when it becomes known.
  let peers: AsyncStream<ServerID>
  private let peersFound: AsyncStream<ServerID>.Continuation

  init(id: ServerID, store: StoreThread) {
    self.id = id
    self.store = store
    self.state = Guarded(State(ownership: Ownership(length: Self.ownershipLength)))
    (self.peers, self.peersFound) = AsyncStream.makeStream()
  }

  /// This server's view of the configuration.
  var configuration: FleetConfiguration { self.state.withLock { $0.configuration } }
  /// The index of the log entry that made it.
  var index: UInt64 { self.state.withLock { $0.index } }

  /// The time before which readings are rejected; none while a start replays the log.
  var expiry: Int64 { self.state.withLock { $0.hasBegun(self.id) ? $0.expiry : .min } }
  /// How many milliseconds this server's clock is ahead of the fleet's time.
  var clockSkew: Int64 { self.state.withLock { $0.time }?.skew ?? 0 }

  /// Whether the disk has no room for readings.
  var isFull: Bool { self.store.tally.withLock { $0.isFull } }

  /// Has the store look for room on the disk soon.
  func lookForRoom() {
    // The thread looks before each batch of jobs.
    self.store.submit { _ throws(StoreError) in nil }
  }

  // MARK: Following the log

  /// Handles a new configuration; to be called in the order of the log.
  func follow(_ configuration: FleetConfiguration, at index: UInt64) {
    self.store.submit { store throws(StoreError) in
      try self.assign(configuration, at: index, store)
    }
  }

  /// Notes that the log has the start of this process, which may now be a primary.
  func started(_ starts: UInt64) {
    self.store.submit { store throws(StoreError) in
      let (configuration, index) = self.state.withLock { state in
        state.starts = starts
        return (state.configuration, state.index)
      }
      return try self.assign(configuration, at: index, store)
    }
  }

  /// Extends the ownership: this server has applied everything that was committed when it asked.
  func renewOwnership(askedAt: Duration) {
    // On the store's thread, so that it runs after the configurations that were known before.
    self.store.submit { store throws(StoreError) in
      let (done, isAssignmentDue) = self.state.withLock { state in
        for (shard, state) in state.shards {
          if let tenure = state.tenure {
            store.logs[shard]?.acknowledge(through: tenure.acknowledged)
          }
        }
        state.ownership.renew(askedAt: askedAt)
        // Only a configuration that is known to be current may remove readings.
        let expiry = Expiry(time: state.expiry, confirmedAt: askedAt)
        if state.ownership.holds(at: SteadyClock.now) { store.expiry = expiry }
        defer { state.isAssignmentDue = false }
        return (
          state.shards.keys.flatMap { self.takeAcknowledged($0, &state) }, state.isAssignmentDue
        )
      }
      Self.notify(done)
      guard isAssignmentDue else { return nil }
      let (configuration, index) = self.state.withLock { ($0.configuration, $0.index) }
      return try self.assign(configuration, at: index, store)
    }
  }

  private func assign(
    _ configuration: FleetConfiguration, at index: UInt64, _ store: ShardStore
  ) throws(StoreError) -> (@Sendable () -> Void)? {
    var begun: [(ShardID, UInt64)] = []
    var lost: [ShardState.Waiter] = []
    for assignment in configuration.shards {
      let isMember = assignment.members.contains(self.id)
      // After a start from a snapshot, only the disk knows of a copy that moved away meanwhile.
      guard isMember || store.logs[assignment.shard] != nil else { continue }
      let log = try store.log(of: assignment.shard)
      if self.isNeededNoMore(assignment, log.shape.last, in: configuration)
        || configuration.isAbandoned(assignment.shard, endingAt: log.shape.last)
      {
        store.drop(assignment.shard)
      }
      let last = log.shape.last
      let beginning = self.state.withLock { state -> ShardRecord? in
        var shard = state.shards[assignment.shard] ?? ShardState()
        shard.last = last.sequence
        shard.known = max(shard.known, assignment.epoch, last.epoch)
        defer { state.shards[assignment.shard] = shard }
        let isLed =
          assignment.primary == self.id && state.starts != nil
          && configuration.server(self.id)?.starts == state.starts
        guard isLed, assignment.epoch >= shard.known else {
          lost += shard.endTenure()
          return nil
        }
        if shard.tenure?.tenure == assignment.tenure {
          shard.tenure?.assign(assignment)
          return nil
        }
        lost += shard.endTenure()
        shard.begin(
          PrimaryEpochState(
            of: self.id, assignment, beginning: last.sequence + 1,
            opensAt: self.opening(of: assignment, in: configuration)))
        shard.last += 1
        let point = LogPoint(sequence: last.sequence + 1, epoch: assignment.epoch)
        return ShardRecord(point: point, payload: [])
      }
      guard let beginning else { continue }
      guard try store.append([beginning], to: assignment.shard) else {
        self.state.withLock { state in
          lost += state.shards[assignment.shard]?.endTenure() ?? []
          state.shards[assignment.shard]?.last = last.sequence
          state.isAssignmentDue = true
        }
        continue
      }
      begun.append((assignment.shard, beginning.point.sequence))
    }
    self.state.withLock { state in
      state.configuration = configuration
      // A longer time counts at once: older readings are admitted from now on.
      store.expiry.time = min(store.expiry.time, state.expiry)
      state.index = max(state.index, index)
      for server in configuration.servers where server.id != self.id {
        if state.wakeupStreams[server.id] == nil {
          let (_, bell) = AsyncStream<Void>.makeStream()
          state.wakeupStreams[server.id] = bell
          self.peersFound.yield(server.id)
        }
      }
    }
    Self.notify(lost, .unknown)
    self.wakeAllSenders()
    let stored = begun
    return { for (shard, sequence) in stored { self.stored(shard, through: sequence) } }
  }

  /// Whether this server's copy of a shard can be deleted: the server is no replica, and the shard
  /// has all its replicas.
  ///
  /// The log must say so after this process started, and no later epoch may be known: a primary
  /// that is ahead in the log may already be filling this server again.
  private func isNeededNoMore(
    _ assignment: ShardAssignment, _ last: LogPoint, in configuration: FleetConfiguration
  ) -> Bool {
    // The configuration is not the state's yet.
    let (starts, known) = self.state.withLock { state in
      (state.starts, state.shards[assignment.shard]?.known ?? .zero)
    }
    return starts != nil && configuration.server(self.id)?.starts == starts
      && assignment.mayForget(
        self.id, known: max(known, last.epoch), replicas: configuration.parameters.replicas)
  }

  /// When the ownership of the shard's former primary has certainly ended.
  private func opening(
    of assignment: ShardAssignment, in configuration: FleetConfiguration
  ) -> Duration {
    // The first primary of a shard has no predecessor.
    assignment.tenure == Epoch(1)
      ? .zero : SteadyClock.now + Ownership.waiting(for: Self.ownershipLength)
  }

  // MARK: Owning

  /// Whether this server owns the shard now, so that it may acknowledge and show readings.
  static func owns(_ shard: ShardID, _ state: State, at now: Duration) -> Bool {
    guard let tenure = state.shards[shard]?.tenure else { return false }
    return tenure.isOpen(at: now) && state.ownership.holds(at: now)
  }

  /// Stores readings of a shard, and returns when all replicas in sync have them.
  ///
  /// - Parameter attempt: `nil` if a server of the first released version sends them.
  func ingest(
    _ payload: [UInt8], count: Int, into shard: ShardID, _ attempt: IngestAttempt?
  ) async -> IngestOutcome {
    let outcome = Promise<IngestOutcome>()
    self.store.submit { store throws(StoreError) in
      let now = SteadyClock.now
      let record = self.state.withLock { state -> ShardRecord? in
        guard Self.owns(shard, state, at: now), let tenure = state.shards[shard]?.tenure,
          let known = state.shards[shard]?.known, tenure.epoch >= known,
          state.shards[shard]?.waiters.count ?? 0 < Self.waitersMax,
          attempt.map({ state.shards[shard]?.admits($0, at: now) == true }) ?? true
        else { return nil }
        let sequence = (state.shards[shard]?.last ?? 0) + 1
        return ShardRecord(
          point: LogPoint(sequence: sequence, epoch: tenure.epoch), payload: payload)
      }
      guard let record, try store.append([record], to: shard) else {
        outcome.fulfill(record == nil ? .notOwner : .full)
        return nil
      }
      self.state.withLock { state in
        state.shards[shard]?.last = record.point.sequence
        state.shards[shard]?.waiters.append(
          .init(sequence: record.point.sequence, count: count, since: now, outcome: outcome))
      }
      self.wakeSenders(shard)
      return { self.stored(shard, through: record.point.sequence) }
    } orElse: {
      outcome.fulfill(.unknown)
    }
    return await outcome.value() ?? .unknown
  }

  /// Notes that this server's own disk has a shard's records through this one.
  private func stored(_ shard: ShardID, through sequence: UInt64) {
    let done = self.state.withLock { state in
      state.shards[shard]?.tenure?.store(through: sequence)
      return self.takeAcknowledged(shard, &state)
    }
    Self.notify(done)
    self.wakeSenders(shard)
  }

  /// Removes the requests whose readings can be acknowledged now; only the shard's owner
  /// acknowledges.
  func takeAcknowledged(
    _ shard: ShardID, _ state: inout State
  ) -> [(ShardState.Waiter, Epoch)] {
    guard Self.owns(shard, state, at: SteadyClock.now),
      let epoch = state.shards[shard]?.tenure?.epoch
    else { return [] }
    let waiters = state.shards[shard]?.takeAcknowledged() ?? []
    state.acknowledgedCount += waiters.reduce(0) { $0 + $1.count }
    return waiters.map { ($0, epoch) }
  }

  static func notify(_ waiters: [(ShardState.Waiter, Epoch)]) {
    for (waiter, epoch) in waiters { waiter.outcome.fulfill(.acknowledged(epoch)) }
  }

  static func notify(_ waiters: [ShardState.Waiter], _ outcome: IngestOutcome) {
    for waiter in waiters { waiter.outcome.fulfill(outcome) }
  }

  /// Ends the requests that have waited longer than the limit.
  func endWaiting(olderThan limit: Duration) {
    let now = SteadyClock.now
    let late = self.state.withLock { state -> [ShardState.Waiter] in
      var late: [ShardState.Waiter] = []
      for shard in state.shards.keys {
        late += state.shards[shard]?.waiters.filter { now - $0.since >= limit } ?? []
        state.shards[shard]?.waiters.removeAll { now - $0.since >= limit }
      }
      return late
    }
    Self.notify(late, .unknown)
  }

  // MARK: Signals to send

  /// A stream with an element whenever there may be records to send to this server.
  func wakeups(for peer: ServerID) -> AsyncStream<Void> {
    let (stream, bell) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    self.state.withLock { $0.wakeupStreams[peer] = bell }
    bell.yield()
    return stream
  }

  func wakeSenders(_ shard: ShardID) {
    self.state.withLock { state in
      for peer in state.shards[shard]?.tenure?.receivers ?? [] {
        state.wakeupStreams[peer]?.yield()
      }
    }
  }

  func wakeAllSenders() {
    self.state.withLock { state in
      for bell in state.wakeupStreams.values { bell.yield() }
    }
  }

  /// Ends all streams.
  func close() {
    self.peersFound.finish()
    self.state.withLock { state in
      for bell in state.wakeupStreams.values { bell.finish() }
    }
    self.endWaiting(olderThan: .zero)
  }
}
