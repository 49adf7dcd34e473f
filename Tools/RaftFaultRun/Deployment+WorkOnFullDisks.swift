import RaftConcurrency
import RaftService
import RaftTesting

// Full disks do not block their own way out: timers that free space fire, locks are renewed, and effects go on.
extension Deployment {
  /// With less room, the renewal of a lock or the attempt of an effect may not fit.
  private static var upkeepBytesMin: Int { 512 }

  /// Where locks and effects have used up their part of the reserve.
  private struct UpkeepShortage {
    /// When that was last so at the leader or at a majority, which stops them everywhere.
    var lastInCluster: Instant?
    /// At the server with the lock, which cannot learn of renewals that it cannot store.
    var isAtHolder: Bool = false
  }

  /// Fills the disks while a lock is held and an effect waits for its retry, and lets the ballast expire.
  ///
  /// - Parameters:
  ///   - fitsSnapshot: Whether the disks keep room for a snapshot. Otherwise locks and effects may stop, once they have
  ///     used up their part of the reserve.
  ///   - fill: Limits the disks.
  func expireBallast(fitsSnapshot: Bool, after fill: () throws -> Void) async throws {
    let load: Load = self.loads[0]
    let job = Job(number: load.nextJobNumber(), receiver: .flaky, attemptsMax: nil, pause: 5000)
    if load.hasJobs { try await self.write([JobRecord(kind: .ask, job: job)], to: load.group) }
    for _ in 0..<2 {
      _ = try await self.retrying("a write before the disks are full") {
        try await self.changeBallast(by: self.ballastSize, expires: true)
      }
    }
    let holder: RaftServer<Server.Machine> = try await self.leader(of: load.group)
    let shortage = Guarded(UpkeepShortage())
    let watch: Task<Void, any Error>? =
      fitsSnapshot ? nil : self.watchReserves(of: load.group, and: holder, noting: shortage)
    defer { watch?.cancel() }
    let hasKeptLock: Bool = try await self.keepsLock(at: holder) {
      try fill()
      await self.cluster.clock.sleep(for: .seconds(3))
      _ = try await self.writeUntilRejected(expires: true)
      await self.cluster.clock.sleep(for: BallastExpiry.delay - .seconds(5))
      // A shortage that has ended long before leaves time for the retry.
      let isExcused: Bool =
        shortage.withLock { $0.lastInCluster }.map { self.cluster.clock.now() < $0 + .seconds(10) }
        ?? false
      if load.hasJobs, !isExcused, load.receiver.events(.succeeded, of: job).isEmpty {
        throw Violation("down on full disks: \(job) is not retried\(self.files)")
      }
      await self.cluster.clock.sleep(for: .seconds(10))
    }
    guard hasKeptLock || shortage.withLock({ $0.lastInCluster != nil || $0.isAtHolder }) else {
      throw Violation("down on full disks: the lock of \(holder.node.id) is lost\(self.files)")
    }
    let found: Int = try await self.retrying("a deletion") { try await self.changeBallast(by: nil) }
    guard found <= BallastExpiry.growth else {
      throw Violation("down on full disks: \(found) bytes have not expired\(self.files)")
    }
  }

  /// Notes each shortage until the task is cancelled; a snapshot can end one within seconds.
  private func watchReserves(
    of group: String, and holder: RaftServer<Server.Machine>,
    noting shortage: Guarded<UpkeepShortage>
  ) -> Task<Void, any Error> {
    self.cluster.task { [cluster, bytesMin = Self.upkeepBytesMin] in
      func isShort(_ room: DiskRoom?) -> Bool {
        let reserveSize: Int = holder.node.disk.reserveSize
        return room.map { $0.byteCount(for: .upkeep, reserveSize: reserveSize) < bytesMin } ?? false
      }
      while !Task.isCancelled {
        await cluster.clock.sleep(for: .milliseconds(500))
        if isShort(holder.node.disk.room) { shortage.withLock { $0.isAtHolder = true } }
        for id in cluster.running where (try? cluster[id].metrics(of: group))?.state == .leader {
          guard let leader = try? await cluster[id].replica(of: group), isShort(leader.node.room)
          else { continue }
          shortage.withLock { $0.lastInCluster = cluster.clock.now() }
        }
      }
    }
  }

  /// Runs the body under a lock, and returns whether that has lasted.
  private func keepsLock(at server: RaftServer<Server.Machine>, _ body: () async throws -> Void)
    async throws -> Bool
  {
    let isHeld = Guarded(false)
    let isLost = Guarded(false)
    return try await withThrowingDiscardingTaskGroup { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask {
        try? await server.runOnOneServer("full disks", lease: .seconds(5)) { _ in
          isHeld.withLock { $0 = true }
          _ = await Promise<Void>().value()
          isLost.withLock { $0 = true }
          throw CancellationError()
        }
      }
      try await self.wait { isHeld.withLock { $0 } ? nil : "lock stuck: nobody gets it" }
      try await body()
      return !isLost.withLock { $0 }
    }
  }
}
