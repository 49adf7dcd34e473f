extension Coverage {
  /// A line of the table of what was met.
  struct Row {
    let name: String
    let path: any WritableKeyPath<Coverage, Int> & Sendable
    /// How often 100 runs of 100,000 steps must meet it, for each kind of run; 0 if they need not,
    /// absent if it is not counted there.
    private(set) var minimums: [Scenario.Kind: Int] = [:]

    init(
      _ name: String, _ path: any WritableKeyPath<Coverage, Int> & Sendable, minimum: Int? = 0,
      ofNodes: Int? = 0
    ) {
      self.name = name
      self.path = path
      if let ofNodes {
        self.minimums = [
          .nodes: ofNodes, .coordination: 0, .cluster: 0, .hosted: 0, .effects: 0, .repairs: 0,
        ]
      }
      self.minimums[.engines] = minimum
    }

    /// A line that only runs of coordination or of clusters have.
    init(
      _ name: String, _ path: any WritableKeyPath<Coverage, Int> & Sendable, ofCoordination: Int?,
      ofCluster: Int? = nil
    ) {
      self.name = name
      self.path = path
      self.minimums[.coordination] = ofCoordination
      self.minimums[.cluster] = ofCluster
      self.minimums[.effects] = ofCluster.map { _ in 0 }
    }

    /// A line that only runs with changes have.
    init(_ name: String, _ path: any WritableKeyPath<Coverage, Int> & Sendable, ofChanges: Int) {
      (self.name, self.path) = (name, path)
      self.minimums[.effects] = ofChanges
    }

    /// A line that only runs with corruption have.
    init(_ name: String, _ path: any WritableKeyPath<Coverage, Int> & Sendable, ofRepairs: Int) {
      (self.name, self.path) = (name, path)
      self.minimums[.repairs] = ofRepairs
    }
  }

  /// The table, in the order in which people read it.
  static let rows: [Row] = [
    Row("commits", \.commits, minimum: 100_000, ofNodes: 100_000),
    Row("leader changes", \.leaderChanges, minimum: 1000, ofNodes: 500),
    Row("crashes", \.crashes, ofNodes: 500),
    Row("crashes with lost tail", \.crashesWithLostTail, minimum: 100, ofNodes: 50),
    Row("torn tails", \.tornTails, ofNodes: nil),
    Row("nodes stopped by failures", \.failures, minimum: nil, ofNodes: 100),
    Row("disks lost", \.wipes, minimum: 20, ofNodes: 10),
    Row("messages to a former life", \.livesRefused, minimum: 100, ofNodes: nil),
    Row("voters rebuilt", \.rebuilds, minimum: 10, ofNodes: 10),
    Row("truncations", \.truncations, minimum: 100, ofNodes: 100),
    Row("snapshots built", \.snapshotsBuilt),
    Row("snapshot installs", \.snapshotInstalls, minimum: 100, ofNodes: 100),
    Row("positions kept by witnesses", \.positionsWithheld, minimum: 1000, ofNodes: 1000),
    Row("membership changes", \.membershipChanges, ofNodes: 100),
    Row(
      "changes finished by another leader", \.changesFinishedByAnother, minimum: 100, ofNodes: nil),
    Row("deposed with pending writes", \.deposedWithPendingWrites, minimum: 100, ofNodes: nil),
    Row("messages sent", \.messagesSent, minimum: nil),
    Row("messages lost", \.messagesLost, ofNodes: 1000),
    Row("messages duplicated", \.messagesDuplicated),
    Row("messages reordered", \.messagesReordered, ofNodes: nil),
    Row("messages held", \.messagesHeld, ofNodes: nil),
    Row("connections ended", \.connectionsEnded, minimum: 1000, ofNodes: 500),
    Row("partitions", \.partitions),
    Row("disk stalls", \.diskStalls),
    Row("leaders whose disk hung", \.leadersStalled, minimum: 10, ofNodes: nil),
    Row("disks emptied", \.disksEmptied, ofNodes: nil),
    Row("pauses", \.pauses),
    Row("clock changes", \.clockChanges),
    Row("elections requested", \.electionsRequested),
    Row("transfers requested", \.transfersRequested),
    Row("transfers finished", \.transfersFinished, minimum: 100),
    Row("transfers given up", \.transfersGivenUp, minimum: 100),
    Row("transfers replaced", \.transfersReplaced, minimum: 50),
    Row("writes acknowledged", \.writesAcknowledged, ofNodes: 10_000),
    Row("writes refused", \.writesRefused),
    Row("writes of unknown outcome", \.writesUnknown, ofNodes: 100),
    Row("reads answered", \.readsAnswered, ofNodes: 1000),
    Row("reads by lease", \.readsByLease, minimum: 100, ofNodes: nil),
    Row("reads of followers", \.readsOfFollowers, minimum: nil, ofNodes: 1000),
    Row("requests doubled", \.requestsDoubled, ofCoordination: 5000, ofCluster: 1000),
    Row("permits held", \.permitsHeld, ofCoordination: 2000, ofCluster: 200),
    Row("leases lost", \.leasesLost, ofCoordination: 500),
    Row("fencing tokens refused", \.tokensRefused, ofCoordination: 30, ofCluster: 200),
    Row("changes watched", \.changesWatched, ofCoordination: 50_000),
    Row("watches too far behind", \.watchGaps, ofCoordination: 20),
    Row("bootstraps", \.bootstraps, ofCoordination: nil, ofCluster: 50),
    Row("majorities lost", \.majoritiesLost, ofCoordination: nil, ofCluster: 2),
    Row("disks replaced when ready", \.replacementsWhenReady, ofCoordination: nil, ofCluster: 10),
    Row("outsiders started", \.outsiders, ofCoordination: nil, ofCluster: 20),
    Row("rolled-back servers refilled", \.refills, ofCoordination: nil, ofCluster: 10),
    Row("dead voters removed", \.deadVotersRemoved, ofCoordination: nil, ofCluster: 2),
    Row("long partitions", \.longPartitions, ofCoordination: nil, ofCluster: 2),
    Row("timers fired", \.timersFired, ofCoordination: nil, ofCluster: 500),
    Row("timers cancelled or replaced", \.timersWithdrawn, ofCoordination: nil, ofCluster: 100),
    Row("side effects performed", \.sideEffectsPerformed, ofCoordination: nil, ofCluster: 500),
    Row("side effects repeated", \.sideEffectsRepeated, ofCoordination: nil, ofCluster: 5),
    Row("events delivered", \.eventsDelivered, ofCoordination: nil, ofCluster: 1000),
    Row("subscribers resumed elsewhere", \.subscribersResumed, ofCoordination: nil, ofCluster: 20),
    Row("subscribers too far behind", \.eventGaps, ofCoordination: nil, ofCluster: 5),
    Row("effects computed", \.changesComputed, ofChanges: 5000),
    Row("effects behind others in flight", \.changesOverlapped, ofChanges: 1000),
    Row("pending effects discarded", \.changesDiscarded, ofChanges: 200),
    Row("restores between parts", \.restoresBetweenParts, ofChanges: 20),
    Row("entries corrupted", \.entriesCorrupted, ofRepairs: 5000),
    Row("last copies kept", \.lastCopiesKept, ofRepairs: 1000),
    Row("gaps fetched at a start", \.gapsFetchedAtStart, ofRepairs: 500),
    Row("gaps fetched while running", \.gapsFetched, ofRepairs: 500),
    Row("gaps purged at a start", \.gapsPurgedAtStart, ofRepairs: 50),
    Row("gaps purged while running", \.gapsPurged, ofRepairs: 50),
    Row("gaps truncated as superseded", \.gapsSuperseded, ofRepairs: 5),
    Row("gaps truncated as uncommitted", \.gapsUncommitted, ofRepairs: 5),
    Row("snapshots fetched", \.snapshotsFetched, ofRepairs: 50),
    Row("snapshots built again", \.snapshotsRebuilt, ofRepairs: 50),
    Row("crashes during repairs", \.crashesInRepairs, ofRepairs: 100),
    Row("stops for corruption", \.repairsGivenUp, ofRepairs: 0),
    Row("waits without a copy", \.stopsWithoutCopy, ofRepairs: 5),
    Row("histories undecided", \.undecidedHistories),
  ]

  /// Every count with its name, in the order in which people read them.
  public var counts: [(name: String, count: Int)] {
    Self.rows.map { ($0.name, self[keyPath: $0.path]) }
  }

  /// The counts that runs of this subject can have.
  public func counts(of subject: Scenario.Subject) -> [(name: String, count: Int)] {
    self.counts(in: Scenario(seed: 0, of: subject))
  }

  /// The counts that runs of this kind can have.
  public func counts(in scenario: Scenario) -> [(name: String, count: Int)] {
    Self.rows.filter { $0.minimums[scenario.kind] != nil }.map {
      ($0.name, self[keyPath: $0.path])
    }
  }

  /// What these runs have not met often enough.
  ///
  /// 100 runs of 100,000 steps of the profile ``Profile/chaos`` are measured against fixed
  /// numbers, and more must meet as much.
  public func shortfalls(of subject: Scenario.Subject) -> [String] {
    self.shortfalls(in: Scenario(seed: 0, of: subject))
  }

  /// What runs of this kind have not met often enough.
  public func shortfalls(in scenario: Scenario) -> [String] {
    Self.rows.compactMap { row in
      let count = self[keyPath: row.path]
      let minimum = row.minimums[scenario.kind] ?? 0
      return count >= minimum ? nil : "\(row.name): \(count) of \(minimum)"
    }
  }

  // MARK: Faults

  /// A fault of this kind came.
  mutating func count(fault name: String) {
    self.faults[name, default: 0] += 1
  }

  /// The kinds of faults that came, by name.
  public var faultCounts: [(name: String, count: Int)] {
    self.faults.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
  }

  /// What was met, from the names of the counts; names that are not known are passed over.
  public init(
    counts: [String: Int], faultCounts: [String: Int], simulatedTime: Int64
  ) {
    self.init()
    for row in Self.rows { self[keyPath: row.path] = counts[row.name] ?? 0 }
    self.faults = faultCounts
    self.simulatedTime = simulatedTime
  }
}
