import Raft
import RaftCommandLine
import RaftConcurrency

/// Injects faults into a cluster for a while, from three tasks at once: one for servers and their
/// disks, one for the network and clocks, and one for the membership.
///
/// The seed decides which faults come, upon whom and for how long; what they meet is decided by the
/// processes' own pace.
struct FaultInjector: Sendable {
  let cluster: ChaosCluster
  let seed: UInt64
  /// Which faults may come.
  let kinds: Set<FaultKind>
  let duration: Duration
  let tally: Guarded<Tally>
  let report: @Sendable (String) -> Void
  /// The server whose data was corrupted: one in a round, since the others rebuild it.
  let corrupt = Guarded<NodeID?>(nil)
  /// The servers whose disks were emptied, and that were not seen as voters since.
  let emptied = Guarded<Set<NodeID>>([])

  /// Between two faults of the same side, at most.
  private static let restMax = 600

  /// Brings faults until the time is over, and ends them all.
  ///
  /// - Throws: ``Failure`` if a server does what it must not.
  func run() async throws(Failure) {
    let deadline = ContinuousClock.now.advanced(by: self.duration)
    let failure = await withTaskGroup(of: Failure?.self) { group in
      for side in [0, 1, 2] as [UInt64] {
        group.addTask { await self.run(side, until: deadline) }
      }
      var first: Failure?
      for await failure in group {
        guard let failure, first == nil else { continue }
        first = failure
        group.cancelAll()
      }
      return first
    }
    if let failure { throw failure }
  }

  private func run(_ side: UInt64, until deadline: ContinuousClock.Instant) async -> Failure? {
    var random = SeededGenerator(seed: self.seed &* 3 &+ side)
    let kinds = FaultKind.allCases.filter { self.kinds.contains($0) && $0.side == side }
      .flatMap { repeatElement($0, count: $0 == .diskEmptied ? 4 : 1) }
    do throws(Failure) {
      while !Task.isCancelled, ContinuousClock.now < deadline,
        let kind = kinds.randomElement(using: &random)
      {
        try await self.inject(kind, &random)
        await self.sleep(0...Self.restMax, &random)
      }
      return nil
    } catch {
      return error
    }
  }

  private func inject(_ kind: FaultKind, _ random: inout SeededGenerator) async throws(Failure) {
    switch kind {
    case .killed, .stopped, .terminated, .powerCut, .diskFull, .writeFailed, .syncFailed,
      .diskStalled, .bytesFlipped, .diskEmptied:
      guard let server = await self.cluster.claim(&random, where: \.isRunning) else { return }
      defer { self.cluster.release([server]) }
      try await self.disturb(server, kind, &random)
    case .allKilled, .allPowerCut:
      let servers = self.cluster.claimAll()
      defer { self.cluster.release(servers) }
      try await self.crash(servers, kind, &random)
    case .split, .leaderIsolated, .oneWay, .partial:
      try await self.partitionNetwork(kind, &random)
    case .clockJumped:
      self.shiftClocks(&random)
    case .certificatesReplaced:
      for server in self.cluster.servers { try server.renewCertificate() }
      self.note(kind, "all servers")
    case .learnerAdded, .learnerPromoted, .memberRemoved, .memberReplaced, .serverJoined,
      .leaderTransferred:
      try await self.change(kind, &random)
    case .groupMoved, .serverDrained:
      await self.pick(kind, &random)
    }
  }

  /// Notes that a fault was done.
  func note(_ kind: FaultKind, _ what: String) {
    self.tally.withLock { $0.count(kind) }
    self.report("\(what): \(kind.rawValue)")
  }

  /// Waits for some time from a range of milliseconds.
  func sleep(_ milliseconds: ClosedRange<Int>, _ random: inout SeededGenerator) async {
    let time = Duration.milliseconds(Int.random(in: milliseconds, using: &random))
    try? await ContinuousClock().sleep(for: time)
  }
}

extension FaultKind {
  /// Which of the three tasks injects it: servers, network, membership.
  fileprivate var side: UInt64 {
    switch self.family {
    case "network", "clocks", "certificates": 1
    case "membership": 2
    default: 0
    }
  }
}
