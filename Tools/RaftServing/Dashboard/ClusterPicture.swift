import RaftService

/// What the servers of a cluster have last said, and the rates of the last minutes.
struct ClusterPicture: Sendable {
  /// The last response of a server.
  struct Server: Sendable {
    var address: String
    var status: ServerStatus
    var time: Instant
    /// Since when it has responded without a break.
    var since: Instant
    var hasFailed = false
    /// The status with which the next flow begins.
    var base: (status: ServerStatus, time: Instant)
    var flow: Flow?
    var details: Details?
    var detailsDue: Instant
    var calls: Calls = .unknown
  }

  /// What a server has last said about its operations and queries.
  enum Calls: Sendable {
    case unknown
    case reported(CallReport)
    /// It runs a release that does not measure them.
    case unsupported
  }

  /// What costs a server more than its status.
  struct Details: Sendable {
    let time: Instant
    var host: HostStatus?
    var effects: EffectList?
    var timers: TimerList?
    var failure: String?
  }

  /// What a server did between two responses.
  struct Flow: Sendable {
    /// Per second.
    var writes: Double?
    var failures: Double?
    /// The batches of sync, commit and apply; empty for release 0.4.0.
    var stages: [(count: Int, seconds: Double)] = []
  }

  /// The flows of the responding servers at one time.
  struct Sample: Sendable {
    let time: Instant
    let leader: NodeID?
    let flows: [Flow]
  }

  /// After this time without a response, what a server has said no longer counts.
  static let lifetime = Duration.seconds(5)
  static let samplesMax = 300
  static let effectsMax = 50
  static let timersMax = 10

  let seeds: [String]
  let start: Instant
  var now: Instant
  private(set) var cluster: ClusterID?
  private(set) var members: [ServerStatus.MemberState] = []
  /// When each member was first named.
  private(set) var learnedAt: [NodeID: Instant] = [:]
  private(set) var servers: [NodeID: Server] = [:]
  /// Why the last request to an address has failed.
  private(set) var failures: [String: String] = [:]
  /// The seeds at which no server of the cluster has ever responded.
  private(set) var unknownSeeds: Set<String>
  private(set) var samples: [Sample] = []
  /// How far the log was committed at the server that has named the members.
  private var membersIndex: LogIndex = 0

  init(seeds: [String], at now: Instant) {
    (self.seeds, self.unknownSeeds, self.start, self.now) = (seeds, Set(seeds), now, now)
  }

  /// The addresses to ask; a seed may be the only way to a server, such as a tunnel.
  var addresses: [String] { Set(self.seeds + self.members.map(\.member.address)).sorted() }

  /// The members that respond, by ID; all servers that do while no members are known.
  var responding: [Server] {
    self.servers.values.filter { server in
      !server.hasFailed && self.now - server.time < Self.lifetime
        && (self.members.isEmpty || self.learnedAt[server.status.id] != nil)
    }.sorted { $0.status.id < $1.status.id }
  }

  var leader: ServerStatus? {
    self.responding.map(\.status).filter(\.hasQuorumContact).max { $0.term < $1.term }
  }

  var isHost: Bool {
    self.servers.values.contains { $0.status.health?.isHost ?? ($0.details?.host != nil) }
  }

  mutating func record(_ status: ServerStatus, from address: String) {
    if let own = self.cluster, let other = status.cluster, own != other {
      guard self.responding.allSatisfy({ $0.address == address }), self.seeds.contains(address)
      else {
        return self.record(failure: "\(address) is of another cluster, \(other)", from: address)
      }
      // The cluster was replaced, for example by a restore.
      self = ClusterPicture(seeds: self.seeds, at: self.now)
    }
    self.cluster = self.cluster ?? status.cluster
    self.failures[address] = nil
    self.unknownSeeds.remove(address)
    var server = Server(
      address: address, status: status, time: self.now, since: self.now, base: (status, self.now),
      detailsDue: self.now)
    if let old = self.servers[status.id], !old.hasFailed, self.now - old.time < Self.lifetime {
      (server.details, server.detailsDue, server.since) = (old.details, old.detailsDue, old.since)
      server.calls = old.calls
      let seconds = (self.now - old.base.time) / .seconds(1)
      // A server that is asked at two addresses responds twice in quick succession.
      if seconds < 0.5 {
        (server.base, server.flow) = (old.base, old.flow)
      } else {
        server.flow = Flow(from: old.base.status, to: status, in: seconds, isHost: self.isHost)
      }
    }
    self.servers[status.id] = server
    // A removed or lagging server may know former members.
    let (index, leader) = (status.committed ?? 0, self.leader)
    let isCurrent = status.hasQuorumContact && status.term >= leader?.term ?? status.term
    if !status.members.isEmpty, isCurrent || leader == nil && index >= self.membersIndex {
      (self.members, self.membersIndex) = (status.members, index)
      let times = status.members.map { ($0.member.id, self.learnedAt[$0.member.id] ?? self.now) }
      self.learnedAt = Dictionary(times, uniquingKeysWith: min)
      self.servers = self.servers.filter { self.learnedAt[$0.key] != nil }
    }
  }

  mutating func record(failure: String, from address: String) {
    self.failures[address] = failure
    for (id, server) in self.servers where server.address == address {
      self.servers[id]?.hasFailed = true
    }
  }

  /// A host visits all its groups for these, so it is asked less often if they are many, or it is slow.
  mutating func record(_ details: Details, of id: NodeID) {
    // A request from before an outage says nothing about the server as it is now.
    guard let server = self.servers[id], server.since <= details.time else { return }
    let pause = max(
      .milliseconds(max(1500, details.host?.groupCount ?? 0)),
      min((self.now - details.time) * 10, .seconds(15)))
    self.servers[id]?.details = details
    self.servers[id]?.detailsDue = self.now + min(pause, .seconds(60))
  }

  mutating func record(_ calls: Calls, of id: NodeID) { self.servers[id]?.calls = calls }

  mutating func takeSample() {
    let flows = self.responding.compactMap(\.flow)
    self.samples.append(Sample(time: self.now, leader: self.leader?.id, flows: flows))
    self.samples.removeFirst(max(0, self.samples.count - Self.samplesMax))
  }
}

extension ClusterPicture.Flow {
  /// `nil` if the server has restarted meanwhile.
  fileprivate init?(from old: ServerStatus, to new: ServerStatus, in seconds: Double, isHost: Bool)
  {
    if let before = old.health, let after = new.health {
      self.writes = (Double(after.writeCount) - Double(before.writeCount)) / seconds
      self.failures = (Double(after.failedWriteCount) - Double(before.failedWriteCount)) / seconds
      self.stages = [\ServerHealth.sync, \.commit, \.apply].map {
        let (before, after) = (before[keyPath: $0], after[keyPath: $0])
        return (after.count &- before.count, after.seconds - before.seconds)
      }
    } else if new.health == nil, !isHost, let before = old.committed, let after = new.committed {
      // Release 0.4.0 counts no writes, so its leader's entries stand in for them.
      let count = Double(after.rawValue) - Double(before.rawValue)
      self.writes = old.hasQuorumContact && new.hasQuorumContact ? count / seconds : 0
    }
    guard self.writes ?? 0 >= 0, self.failures ?? 0 >= 0,
      self.stages.allSatisfy({ $0.count >= 0 && $0.seconds >= 0 })
    else { return nil }
  }
}
