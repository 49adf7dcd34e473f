import RaftEngine

/// The parameters of one run, all drawn from its seed.
struct Plan {
  let nodeCount: Int
  let voterCount: Int
  /// The nodes that are witnesses for as long as they are members.
  let witnesses: Set<NodeID>
  let rule: LeadershipRule
  let configuration: EngineConfiguration
  /// Promises, in nanoseconds, one of which each later run of a node is configured with; none if
  /// they all have the same.
  let otherPromises: [Int64]
  let registerCount: Int
  /// How many entries fit into one message.
  let entriesPerMessage: Int
  /// The longest usual delays of a message, a flush and a piece of the machine's work.
  let networkDelay: Int64
  let flushDelay: Int64
  let machineDelay: Int64
  /// How many messages of a thousand are lost, or come twice.
  let lossPerMille: Int
  let duplicatesPerMille: Int
  /// The greatest drift of a clock, in millionths.
  let drift: Int
  /// How many clients wait for a response at most.
  let callsMax: Int
  /// The longest time between two faults, and between two bursts of client calls.
  let faultGap: Int64
  let clientGap: Int64
  /// The settings of a transcript; `nil` in runs with random faults.
  let script: TranscriptSettings?

  init(_ scenario: Scenario, random: inout Random) {
    let profile = scenario.profile
    let drawn = random.number(in: 1...5) + (random.happens(perMille: 250) ? 0 : 2)
    self.nodeCount = scenario.nodeCount ?? drawn
    let voters = scenario.nodeCount == nil ? random.number(in: 1...5) : 5
    self.voterCount = min(self.nodeCount, voters)
    self.rule = random.isHeads() ? .manyPerTerm : .onePerTerm
    var configuration = EngineConfiguration()
    configuration.appendEntriesMax = random.pick([1, 2, 3, 8, 64])
    configuration.appendWindow = random.pick([1, 0, 2, 4])
    configuration.commitNoticeDelay = random.pick([0, 1, 10]) * milliseconds
    let after = random.pick(profile.snapshotsAfter)
    configuration.snapshotAfter = after == 0 ? nil : after
    configuration.entriesKept = random.pick([0, 3, 10])
    configuration.purgeBatch = random.pick([1, 4])
    configuration.isPreVoteEnabled = random.happens(perMille: 700)
    configuration.promise = random.pick([20, 100, 150]) * milliseconds
    configuration.leaderStickiness = random.pick([
      configuration.promise, configuration.electionTimeoutMin,
    ])
    configuration.inflightBytesMax = random.pick([8, 64, 1 << 20])
    configuration.entriesKeptForPeers = random.pick([0, 5, 10_000])
    configuration.snapshotsSentMax = random.pick([1, 2])
    self.drift = random.pick(profile.drifts)
    configuration.clockDriftPerMillion = self.drift
    // Disks stall for up to two seconds.
    configuration.diskStallLimit = 2 * configuration.electionTimeoutMax
    self.otherPromises =
      random.happens(perMille: 300) ? [20, 80, 149].map { $0 * milliseconds } : []
    self.entriesPerMessage = random.pick([1, 3, 1000, 1000])
    configuration.appendBytesMax = SimulatedEntry.byteCount * self.entriesPerMessage
    self.configuration = configuration
    self.registerCount = random.number(in: 2...8)
    self.networkDelay = random.pick([1, 5, 20, 60]) * milliseconds
    self.flushDelay = random.pick(profile.diskDelays) * milliseconds
    self.machineDelay = random.pick([0, 1, 10, 80]) * milliseconds
    self.lossPerMille = random.pick(profile.losses)
    self.duplicatesPerMille = random.pick([0, 10, 100])
    self.faultGap = random.pick(profile.gaps) * milliseconds
    self.callsMax = random.pick([4, 16, 64])
    self.clientGap = random.pick([5, 20, 60]) * milliseconds
    self.script = nil
    self.witnesses = Self.witnesses(
      of: scenario, nodeCount: self.nodeCount, voterCount: self.voterCount)
  }

  /// In one run of three some nodes are witnesses; never the first one, and so few that the first
  /// voters can be founders.
  ///
  /// They are drawn by a generator of their own, so that they change no other draw.
  static func witnesses(of scenario: Scenario, nodeCount: Int, voterCount: Int) -> Set<NodeID> {
    var random = Random(seed: ~scenario.seed)
    guard nodeCount > 1, random.happens(perMille: 333) else { return [] }
    var ids = (2...nodeCount).map { NodeID(UInt64($0)) }
    random.shuffle(&ids)
    var witnesses: Set<NodeID> = []
    for id in ids.prefix(random.number(in: 1...max(1, nodeCount / 2))) {
      let founders = witnesses.filter { $0.rawValue <= UInt64(voterCount) }.count
      guard id.rawValue > UInt64(voterCount) || founders < voterCount / 2 else { continue }
      witnesses.insert(id)
    }
    return witnesses
  }

  /// What kind of member a node is.
  func role(of id: NodeID) -> Member.Role { self.witnesses.contains(id) ? .witness : .replica }

  /// The description of a node.
  func member(_ id: NodeID) -> Member {
    Member(id: id, address: "node-\(id)", role: self.role(of: id))
  }
}
