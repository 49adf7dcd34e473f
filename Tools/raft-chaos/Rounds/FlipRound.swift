import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftHTTPTransport
import RaftServing

/// Flips bits in the files of all servers at once, and checks that they repair each other.
struct FlipRound: Sendable {
  /// How many voters the cluster has.
  private static let voters: Int = 3
  /// How long a server may take to find and repair a flip.
  private static let repairLimit: Duration = .seconds(30)
  /// How many complete files of its log a server has before a bit is flipped.
  private static let segmentsMin = 2

  let cluster: ChaosCluster
  let seed: UInt64
  let count: Int
  let timeline: Timeline
  let directory: String

  /// Runs the round.
  func run() async throws(Failure) -> Tally {
    let tally = Guarded(Tally())
    let (history, ledger) = (HistoryLog(), Ledger())
    try await self.cluster.found(Self.voters)
    let load = Workload(
      client: self.cluster.client, history: history, ledger: ledger, seed: self.seed)
    let loading = Task { await load.run() }
    var findings: [String] = []
    do throws(Failure) {
      var random = SeededGenerator(seed: self.seed)
      for number in 1...self.count {
        try await self.corruptAll(number, tally, &random)
        let before = ledger.acknowledged.count
        try await self.cluster.wait(for: "a write after the repairs") {
          ledger.acknowledged.count > before
        }
      }
    } catch {
      if error.code == .interrupted || Task.isCancelled {
        loading.cancel()
        throw error
      }
      findings.append(error.message)
    }
    for line in self.cluster.servers.flatMap(\.process.logLines) where line.contains(" repaired ") {
      let kind = line.contains("fetched from") ? "repairs from a peer" : "repairs without a peer"
      tally.withLock { $0.count(kind) }
    }
    let check = FinalCheck(
      cluster: self.cluster, history: history, ledger: ledger, timeline: self.timeline)
    findings += Round.unexpectedEvents(self.cluster)
    if findings.isEmpty { findings += await check.recover() }
    loading.cancel()
    await loading.value
    if findings.isEmpty { findings += await check.compare(tally) }
    findings += check.checkLinearizability()
    return Round.sum(
      tally.withLock { $0 }, self.cluster, history, ledger, findings, seed: self.seed,
      in: self.directory)
  }

  /// Flips one bit on each server, running or killed, and waits until all are intact again.
  private func corruptAll(_ number: Int, _ tally: Guarded<Tally>, _ random: inout SeededGenerator)
    async throws(Failure)
  {
    let servers = self.cluster.servers
    try await self.cluster.wait(for: "all servers to seal files of their logs") {
      servers.allSatisfy {
        ((try? SealedData(in: $0.data).segments().count) ?? 0) >= Self.segmentsMin
      }
    }
    let killsAll = Int.random(in: 0..<3, using: &random) == 0
    for server in servers where killsAll || Bool.random(using: &random) {
      await server.process.kill()
    }
    var flips: [(server: ChaosServer, flip: SealedData.Flip)] = []
    for server in servers.shuffled(using: &random) {
      // Only one snapshot is hit, since the others may be the only copies of purged entries.
      guard let flip = try FaultInjector.flip(server, withSnapshot: flips.isEmpty, &random) else {
        continue
      }
      flips.append((server, flip))
      self.timeline.report(
        "\(number): server \(server.id) \(server.isRunning ? "runs" : "is down"), flipped: \(flip)")
    }
    for server in servers { try await self.cluster.start(server) }
    for (server, flip) in flips {
      try await self.cluster.wait(
        for: "server \(server.id) to repair \(flip)", within: Self.repairLimit
      ) {
        !flip.isInUse(in: server.data)
      }
      guard server.rebuildCount == 0 else {
        throw Failure(.unusable, "server \(server.id) gave up its data after \(flip)")
      }
      tally.withLock { $0.count(.bytesFlipped) }
    }
  }
}

extension SealedData.Flip {
  /// Whether the changed byte is still part of the log or of the newest snapshot.
  fileprivate func isInUse(in data: String) -> Bool {
    guard !self.path.hasSuffix(".snapshot") else {
      return (try? SealedData(in: data).newestSnapshot())?.path ?? self.path == self.path
    }
    guard let file = try? SystemFileSystem().open(self.path, .readOnly) else { return false }
    defer { file.close() }
    return (try? file.read(exactly: 1, at: self.offset)) != [self.original]
  }
}
