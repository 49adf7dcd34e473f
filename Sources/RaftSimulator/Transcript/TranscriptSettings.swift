import Raft
import RaftEngine

/// The settings of transcripts: delays are short and fixed, and election timeouts are so long that
/// many commands pass before one fires.
struct TranscriptSettings {
  /// How long each command takes: four heartbeats.
  static let pause: Int64 = 200 * milliseconds
  /// What each message takes.
  static let messageDelay: Int64 = milliseconds
  /// The cluster that all prepared nodes belong to.
  static let cluster = ClusterID(high: 1, low: 1)

  /// How many nodes there are.
  var nodeCount = 1
  /// Which nodes run as witnesses.
  var witnesses: Set<NodeID> = []
  var rule = LeadershipRule.manyPerTerm
  var isPreVoteEnabled = true
  /// How many entries an append carries, and how many appends wait for their responses.
  var appendEntriesMax = 64
  var appendWindow = 1
  /// After how many applied entries a snapshot is built; `nil` for never.
  var snapshotAfter: Int?
  /// How many entries stay behind a snapshot.
  var entriesKept = 0
  /// Whether engines have timers and promises; an exhaustive search has neither.
  var usesTime = true

  /// How long node 1 waits for a leader; each other node half a second longer than the one before,
  /// so that it is always clear who stands first.
  static func timeout(of id: NodeID) -> Int64 {
    (4500 + 500 * Int64(id.rawValue)) * milliseconds
  }

  /// The incarnation of the data on a node's first disk.
  static func incarnation(of id: NodeID) -> Incarnation { Incarnation(id.rawValue) }

  func configuration(of id: NodeID) -> Configuration {
    var configuration = Configuration()
    configuration.electionTimeoutMin = .nanoseconds(Self.timeout(of: id))
    configuration.electionTimeoutMax = .nanoseconds(Self.timeout(of: id) + milliseconds)
    configuration.isPreVoteEnabled = self.isPreVoteEnabled
    configuration.heartbeatInterval = .milliseconds(50)
    configuration.promise = .milliseconds(100)
    configuration.appendEntriesMax = self.appendEntriesMax
    configuration.appendWindow = self.appendWindow
    configuration.appendTimeout = .seconds(30)
    configuration.snapshotTimeout = .seconds(60)
    configuration.readTimeout = .seconds(1)
    configuration.isHandoverAtShutdownEnabled = false
    configuration.abandonWritesAfter = .seconds(3)
    configuration.backoffMin = .milliseconds(10)
    configuration.backoffMax = .milliseconds(10)
    configuration.snapshotAfter = self.snapshotAfter
    configuration.entriesKept = self.entriesKept
    configuration.entriesKeptForPeers = 0
    return configuration
  }
}

extension Plan {
  /// The plan of a world in which a transcript is run.
  init(_ settings: TranscriptSettings) {
    self.nodeCount = settings.nodeCount
    self.voterCount = settings.nodeCount
    self.rule = settings.rule
    self.configuration = settings.configuration(of: 1).engine
    self.otherPromises = []
    self.registerCount = SimulatedMachine.keyCount
    self.entriesPerMessage = .max
    self.networkDelay = TranscriptSettings.messageDelay
    self.flushDelay = 1
    self.machineDelay = 1
    self.lossPerMille = 0
    self.duplicatesPerMille = 0
    self.drift = 0
    self.callsMax = 64
    self.faultGap = 1
    self.clientGap = 1
    self.script = settings
    self.witnesses = settings.witnesses
  }

  /// What a node is configured with.
  func configuration(of id: NodeID) -> EngineConfiguration {
    var configuration = self.script?.configuration(of: id).engine ?? self.configuration
    if self.script?.usesTime == false {
      (configuration.isTickEnabled, configuration.diskStallLimit) = (false, nil)
      (configuration.promise, configuration.leaderStickiness) = (0, 0)
      configuration.commitNoticeDelay = milliseconds
    }
    configuration.role = self.role(of: id)
    return configuration
  }
}

extension NodeProfile {
  /// The profile of nodes with which a transcript is run.
  init(_ settings: TranscriptSettings) {
    self.init()
    self.nodeCount = settings.nodeCount
    self.witnesses = settings.witnesses
    self.driftPerMillion = 0
    self.wallClockError = 0
    self.networkDelay = TranscriptSettings.messageDelay...TranscriptSettings.messageDelay
    self.diskLatency = 1000...1000
    self.leadershipRule = settings.rule
    self.script = settings
  }

  /// What a node is configured with.
  func configuration(of id: NodeID) -> Configuration {
    var configuration = self.script?.configuration(of: id) ?? self.configuration
    configuration.role = self.role(of: id)
    return configuration
  }

  /// What kind of member a node is.
  func role(of id: NodeID) -> Member.Role { self.witnesses.contains(id) ? .witness : .replica }

  /// The description of a node.
  func member(_ id: NodeID) -> Member {
    Member(id: id, address: "node-\(id)", role: self.role(of: id))
  }
}
