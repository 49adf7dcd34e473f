import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftServing
import SensorFleetModel

/// One run of faults under load, after which all acknowledged readings must exist.
struct FaultRun: Sendable {
  /// The kinds of faults.
  enum FaultKind: String, CaseIterable, Sendable {
    case primaryKilled = "primary killed"
    case backupKilled = "backup killed"
    case leaderKilled = "leader of the log killed"
    case primaryStopped = "primary stopped (SIGSTOP) beyond its ownership"
    case partition = "partition"
    case wrongClock = "wrong clock"
    case left = "server left and joined again"
    case diskFull = "disk full"
    case moved = "server back at new addresses"
    case emptied = "server back with an empty directory"

    /// Those of one run: the failures, and half of what operators do or meet.
    ///
    /// Two successive seeds have all of them.
    static func faults(of seed: UInt64) -> [FaultKind] {
      [.primaryKilled, .backupKilled, .leaderKilled, .primaryStopped, .partition, .wrongClock]
        + (seed % 2 == 0 ? [.left, .moved] : [.emptied, .diskFull])
    }
  }

  /// The results of a run.
  struct Tally: Sendable {
    var faults: [FaultKind: Int] = [:]
    var acknowledged = 0
    var unknown = 0
    var epochs = 0
  }

  private static let shards = 12
  /// How long a primary is suspended: longer than its ownership, and longer than others wait for
  /// it.
  private static let standstill: Duration = .milliseconds(3500)

  let rig: LocalFleet
  let seed: UInt64

  /// Causes the faults of the seed, in an order that depends on the seed.
  ///
  /// - Throws: ``Failure`` if an acknowledged reading is lost or servers contradict each other.
  func run() async throws(Failure) -> Tally {
    var random = SeededRandom(seed: self.seed)
    let replicas = 2 + Int(self.seed % 2)
    try await self.rig.form(servers: 5, shards: Self.shards, replicas: replicas, inMotion: 4)
    let ledger = FleetLedger()
    let source = ReadingSource(seed: self.seed, devices: 100, batch: 10)
    let stop = Promise<Void>()
    let load = FleetLoad(
      source: source, client: self.rig.client, ledger: ledger, clients: 16,
      pause: .milliseconds(5))
    let loading = Task { await load.run(until: stop) }
    var tally = Tally()
    do throws(Failure) {
      try await self.wait(until: ledger, has: 500)
      for fault in FaultKind.faults(of: self.seed).shuffled(using: &random) {
        try await self.run(fault, &random)
        tally.faults[fault, default: 0] += 1
        try await self.wait(until: ledger, has: ledger.count + 200)
      }
    } catch {
      stop.fulfill(())
      loading.cancel()
      _ = await loading.value
      throw error
    }
    stop.fulfill(())
    if let error = await loading.value {
      throw Failure(.failed, "readings could not be stored: \(error)")
    }
    return try await self.finish(ledger, &tally)
  }

  private func finish(_ ledger: FleetLedger, _ tally: inout Tally) async throws(Failure) -> Tally {
    try await self.rig.settle("all replicas to be in sync again") { fleet in
      fleet.servers.allSatisfy { $0.state == .inService }
    }
    let verification = FleetVerification(rig: self.rig, ledger: ledger)
    try await verification.run()
    try await verification.compareHistories()
    if let contradiction = ledger.contradiction { throw Failure(.failed, contradiction) }
    tally.acknowledged = ledger.count
    tally.unknown = ledger.unknownCount
    tally.epochs = ledger.epochCount
    try await self.rig.stopAll()
    return tally
  }

  private func wait(until ledger: FleetLedger, has count: Int) async throws(Failure) {
    try await self.rig.wait(for: "\(count) readings to be acknowledged") { ledger.count >= count }
  }

  // MARK: Faults

  private func run(_ fault: FaultKind, _ random: inout SeededRandom) async throws(Failure) {
    guard let fleet = await self.rig.configuration(),
      let shard = fleet.shards.filter({ $0.primary != nil && $0.inSync.count > 1 })
        .randomElement(using: &random)
    else {
      // No shard is stable at the moment; wait and try again.
      try await self.rig.settle("something to disturb")
      return try await self.run(fault, &random)
    }
    let pause = Duration.milliseconds(.random(in: 300...2500, using: &random))
    switch fault {
    case .primaryKilled:
      try await self.kill(shard.primary, "the primary of shard \(shard.shard)", pause)
    case .backupKilled:
      let backup = shard.inSync.first { $0 != shard.primary }
      try await self.kill(backup, "a backup of shard \(shard.shard)", pause)
    case .leaderKilled:
      try await self.kill(try await self.rig.leader().id, "the leader of the log", pause)
    case .primaryStopped:
      guard let server = shard.primary.flatMap(self.rig.server) else { return }
      self.rig.timeline.report("server \(server.id), a primary, is suspended (SIGSTOP)")
      server.child?.signal(SIGSTOP)
      try? await ContinuousClock().sleep(for: Self.standstill)
      server.child?.signal(SIGCONT)
      self.rig.timeline.report("server \(server.id) continues")
    case .partition:
      await self.partition(shard, fleet, &random)
    case .wrongClock:
      try await self.shiftClock(shard, &random)
    case .left:
      try await self.leave(shard)
    case .diskFull:
      await self.fillDisk(shard)
    case .moved:
      let backup = shard.inSync.first { $0 != shard.primary }
      try await self.kill(backup, "a backup of shard \(shard.shard)", pause, .addresses)
    case .emptied:
      // Nobody else has the readings of a shard that is just being copied.
      try await self.rig.settle("all replicas to be in sync")
      guard let server = shard.primary.flatMap(self.rig.server),
        let peer = self.rig.running.first(where: { $0.id != server.id })
      else { return }
      try await self.kill(
        server.id, "the primary of shard \(shard.shard)", pause, .directory(joining: peer.api))
      try await self.rig.settle("the empty directory to be filled") { fleet in
        fleet.server(server.id)?.state == .inService
      }
    }
  }

  /// Has a primary leave, which ends it, and join again with an empty directory.
  private func leave(_ shard: ShardAssignment) async throws(Failure) {
    guard let server = shard.primary.flatMap(self.rig.server),
      let peer = self.rig.running.first(where: { $0.id != server.id })
    else { return }
    try await self.rig.settle("all replicas to be in sync")
    try await self.rig.leave(server)
    self.rig.timeline.report("server \(server.id), a primary, has left")
    if let voters = await self.rig.voters(), voters.contains(server.id) {
      throw Failure(.failed, "server \(server.id) has left, but kept its vote")
    }
    try await server.restart(.directory(joining: peer.api))
    self.rig.refreshClient()
    self.rig.timeline.report("server \(server.id) joins again with an empty directory")
  }

  /// Sets the clock of a primary or the leader so that all readings seem expired, or in the future.
  ///
  /// It stays wrong while the next fault begins.
  private func shiftClock(_ shard: ShardAssignment, _ random: inout SeededRandom)
    async throws(Failure)
  {
    let kept = Int((WallClock.now - ReadingSource.start) / 86_400_000) + 30
    try await self.rig.wait(for: "a retention") {
      _ = try? await self.rig.client.ask(.post, "/keep", KeepSubcommand.request(days: kept))
      return await self.rig.configuration()?.retentionDays == kept
    }
    let days = Bool.random(using: &random) ? kept : -kept
    let primary = Bool.random(using: &random) ? shard.primary.flatMap(self.rig.server) : nil
    let server = if let primary { primary } else { try await self.rig.leader() }
    self.rig.timeline.report("the clock of server \(server.id) is wrong by \(days) days")
    try await self.rig.wait(for: "server \(server.id) to notice its wrong clock") {
      _ = try? await self.rig.http.send(
        HTTPRequest(.post, "/cut?clock-days=\(days)&servers=&milliseconds=8000"), to: server.api,
        within: .seconds(2))
      return (try? await self.rig.status(of: server)?["clock_skew_ms"].int64()) ?? 0 != 0
    }
    try? await ContinuousClock().sleep(for: .seconds(2))
  }

  /// Lets a primary run out of room for a while.
  private func fillDisk(_ shard: ShardAssignment) async {
    guard let server = shard.primary.flatMap(self.rig.server) else { return }
    self.rig.timeline.report("the disk of server \(server.id), a primary, is full")
    _ = try? await self.rig.http.send(
      HTTPRequest(.post, "/cut?disk&servers=&milliseconds=3000"), to: server.api,
      within: .seconds(2))
    try? await ContinuousClock().sleep(for: .milliseconds(3200))
    self.rig.timeline.report("it has room again")
  }

  private func kill(
    _ id: ServerID?, _ what: String, _ pause: Duration, _ change: FleetProcess.Change = .nothing
  ) async throws(Failure) {
    guard let server = id.flatMap(self.rig.server) else {
      throw Failure(.failed, "\(what) is not a server of this fleet")
    }
    await server.kill()
    self.rig.timeline.report("server \(server.id), \(what), is killed")
    try? await ContinuousClock().sleep(for: pause)
    try await server.restart(change)
    self.rig.refreshClient()
    let news =
      switch change {
      case .nothing: ""
      case .addresses: " at new addresses"
      case .directory: " with an empty directory"
      }
    self.rig.timeline.report("server \(server.id) is started again after \(pause.forPeople)\(news)")
  }

  /// Separates two servers, one of them a primary, from the three others.
  private func partition(
    _ shard: ShardAssignment, _ fleet: FleetConfiguration, _ random: inout SeededRandom
  ) async {
    var few = [shard.primary ?? ServerID(1)]
    if let other = fleet.servers.map(\.id).filter({ !few.contains($0) })
      .randomElement(using: &random)
    {
      few.append(other)
    }
    let many = fleet.servers.map(\.id).filter { !few.contains($0) }
    self.rig.timeline.report("servers \(few) are cut off from \(many)")
    for (side, others) in [(few, many), (many, few)] {
      for server in side.compactMap(self.rig.server) {
        let names = others.map(\.description).joined(separator: ",")
        _ = try? await self.rig.http.send(
          HTTPRequest(.post, "/cut?servers=\(names)&milliseconds=4000"), to: server.api,
          within: .seconds(2))
      }
    }
    try? await ContinuousClock().sleep(for: .milliseconds(4200))
    self.rig.timeline.report("the network is whole again")
  }
}

/// Random numbers from a seed.
struct SeededRandom: RandomNumberGenerator {
  private var state: UInt64

  init(seed: UInt64) {
    self.state = seed
  }

  mutating func next() -> UInt64 {
    self.state &+= 1
    return StableHash.of(self.state, 0x5EED)
  }
}
