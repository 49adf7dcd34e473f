import RaftConcurrency
import RaftService
import RaftTesting

// Full disks do not block their own way out: timers that free space fire, locks are renewed, and effects go on.
extension Deployment {
  /// With less room, the renewal of a lock or the attempt of an effect may not fit.
  private static var upkeepBytesMin: Int { 512 }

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
    var isExcused: Bool = false
    func watchReserve(for seconds: Int64) async throws {
      for _ in 0..<seconds {
        await self.cluster.clock.sleep(for: .seconds(1))
        let node: RaftNode<Server.Machine> = try await self.leader(of: load.group).node
        let room: Int = node.room.byteCount(for: .upkeep, reserveSize: node.disk.reserveSize)
        if !fitsSnapshot, room < Self.upkeepBytesMin { isExcused = true }
      }
    }
    let hasKeptLock: Bool = try await self.keepsLock(in: load.group) {
      try fill()
      await self.cluster.clock.sleep(for: .seconds(3))
      _ = try await self.writeUntilRejected(expires: true)
      try await watchReserve(for: BallastExpiry.delay.components.seconds - 5)
      if load.hasJobs, !isExcused, load.receiver.events(.succeeded, of: job).isEmpty {
        throw Violation("down on full disks: \(job) is not retried\(self.files)")
      }
      try await watchReserve(for: 10)
    }
    guard hasKeptLock || isExcused else {
      throw Violation("down on full disks: a lock is lost\(self.files)")
    }
    let found: Int = try await self.retrying("a deletion") { try await self.changeBallast(by: nil) }
    guard found <= BallastExpiry.growth else {
      throw Violation("down on full disks: \(found) bytes have not expired\(self.files)")
    }
  }

  /// Runs the body under a lock, and returns whether that has lasted.
  private func keepsLock(in group: String, _ body: () async throws -> Void) async throws -> Bool {
    let server: RaftServer<Server.Machine> = try await self.leader(of: group)
    let isHeld = Guarded(false)
    let isLost = Guarded(false)
    return try await withThrowingDiscardingTaskGroup { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask {
        try? await server.runOnOneServer("full disks", lease: .seconds(5)) { _ in
          isHeld.withLock { $0 = true }
          _ = await Promise<Void>().value()
          isLost.withLock { $0 = true }
        }
      }
      try await self.wait { isHeld.withLock { $0 } ? nil : "lock stuck: nobody gets it" }
      try await body()
      return !isLost.withLock { $0 }
    }
  }
}
