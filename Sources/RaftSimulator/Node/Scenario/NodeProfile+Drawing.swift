import Raft

extension NodeProfile {
  /// The default of a scenario: the setup is drawn by the seed, within what the scenario's profile
  /// is about.
  public init(of scenario: Scenario) {
    var random = Random(seed: scenario.seed &* 0x9E37_79B9 &+ 7)
    self.init()
    self.nodeCount = random.number(in: 3...5)
    self.founderCount = random.number(in: min(3, self.nodeCount)...self.nodeCount)
    if random.below(10) == 0 { self.founderCount = 1 }
    self.clientCount = random.number(in: 2...6)
    self.isStreaming = random.isHeads()
    self.leadershipRule = random.isHeads() ? .manyPerTerm : .onePerTerm
    if random.below(6) == 0 { self.diskLatency = 0...0 }
    self.configuration = Self.configuration(&random)
    self.configuration.clockDriftPerMillion = Int(self.driftPerMillion)
    self.configuration.isPreVoteEnabled = random.happens(perMille: 700)
    self.witnesses = Plan.witnesses(
      of: scenario, nodeCount: self.nodeCount, voterCount: self.founderCount)
    switch scenario.profile.name {
    case Profile.calm.name:
      self.driftPerMillion = 100
    case Profile.elections.name, Profile.membership.name:
      self.faultPause = 20_000_000...400_000_000
    case Profile.disks.name:
      self.diskLatency = 50_000...20_000_000
    case Profile.snapshots.name:
      self.configuration.snapshotAfter = random.pick([3, 5, 20])
      self.configuration.entriesKept = random.pick([0, 5])
    default: break
    }
    self.configuration.commitNoticeDelay = .milliseconds(random.pick([0, 1, 10]))
    if scenario.kind == .nodes, scenario.profile.name != Profile.calm.name {
      self.mixesVersions = scenario.seed % 3 == 1
      if scenario.seed % 4 == 1 { self.wrongClock = NodeID(UInt64(random.number(in: 1...3))) }
    }
    if scenario.kind == .hosted, scenario.seed % 4 == 3 {
      self.configuration.commitNoticeDelay = self.configuration.heartbeatInterval
    }
    if scenario.kind.formsCluster {
      self.configuration.snapshotAfter = random.pick([3, 10, 30])
      self.configuration.entriesKept = random.pick([0, 5])
    }
    if scenario.kind == .effects { self.drawForChanges(&random) }
    if scenario.kind == .coordination {
      // The first one knows neither locks nor keys.
      self.clientCount += 1
      if scenario.seed.isMultiple(of: 2) { self.wallClockError = 0 }
    }
  }

  /// Keeps several changes in flight, and lets the node reject some of them or give them up.
  private mutating func drawForChanges(_ random: inout Random) {
    self.clientCount += 2
    self.networkDelay = 100_000...(random.pick([3, 10]) * milliseconds)
    self.configuration.abandonWritesAfter = .milliseconds(300)
    self.configuration.snapshotAfter = random.pick([10, 30, 100])
    self.configuration.writeBytesMax = random.pick([4000, 6000])
    self.configuration.pendingBytesMax = random.pick([6000, 12_000, 1 << 20])
  }

  private static func configuration(_ random: inout Random) -> Configuration {
    func milliseconds(_ range: ClosedRange<Int>) -> Duration {
      .milliseconds(random.number(in: range))
    }
    var configuration = Configuration()
    configuration.electionTimeoutMin = milliseconds(100...200)
    configuration.electionTimeoutMax =
      configuration.electionTimeoutMin + milliseconds(50...300)
    configuration.heartbeatInterval = milliseconds(15...45)
    configuration.appendEntriesMax = random.pick([1, 3, 16, 1024])
    configuration.appendBytesMax = random.pick([1, 100, 1000, 1 << 20])
    configuration.appendWindow = random.pick([1, 2, 0, 4])
    configuration.appendTimeout = milliseconds(50...300)
    configuration.snapshotTimeout = milliseconds(300...3000)
    configuration.readTimeout = milliseconds(50...400)
    configuration.abandonWritesAfter = milliseconds(300...3000)
    configuration.backoffMin = milliseconds(5...50)
    configuration.backoffMax = milliseconds(50...500)
    configuration.snapshotAfter = random.pick([nil, 10, 30, 100])
    configuration.entriesKept = random.pick([0, 5, 50])
    configuration.purgeBatch = random.number(in: 1...8)
    configuration.writeBytesMax = random.below(4) == 0 ? 4000 : 16_384
    configuration.pendingBytesMax =
      random.below(4) == 0 ? configuration.writeBytesMax : 1 << 20
    configuration.tailBytesMax = random.pick([0, 200, 8 << 20])
    configuration.inflightBytesMax = random.pick([1, 500, 16 << 20])
    configuration.entriesKeptForPeers = random.pick([0, 5, 10_000])
    configuration.snapshotsSentMax = random.number(in: 1...2)
    configuration.digestInterval = 4
    configuration.inlineApplyEntriesMax = random.pick([0, 1, 1024])
    // The slowest disks take up to 300 ms.
    configuration.diskStallLimit = .milliseconds(100)
    return configuration
  }
}
