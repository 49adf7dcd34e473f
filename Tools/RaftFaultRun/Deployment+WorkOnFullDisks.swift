import RaftConcurrency
import RaftService
import RaftTesting

// Full disks do not block their own way out: timers that free space fire, locks are renewed, and effects go on.
extension Deployment {
  /// Fills the disks while a lock is held and an effect waits for its retry, and lets the ballast expire.
  ///
  /// - Parameter fill: Limits the disks.
  func expireBallast(after fill: () throws -> Void) async throws {
    let load: Load = self.loads[0]
    let job = Job(number: load.nextJobNumber(), receiver: .flaky, attemptsMax: nil, pause: 5000)
    if load.hasJobs { try await self.write([JobRecord(kind: .ask, job: job)], to: load.group) }
    for _ in 0..<2 {
      _ = try await self.retrying("a write before the disks are full") {
        try await self.changeBallast(by: self.ballastSize, expires: true)
      }
    }
    try await self.holdingLock(in: load.group) {
      try fill()
      await self.cluster.clock.sleep(for: .seconds(3))
      _ = try await self.writeUntilRejected(expires: true)
      await self.cluster.clock.sleep(for: BallastExpiry.delay - .seconds(5))
      if load.hasJobs, load.receiver.events(.succeeded, of: job).isEmpty {
        throw Violation("down on full disks: \(job) is not retried\(self.files)")
      }
      await self.cluster.clock.sleep(for: .seconds(10))
    }
    let found: Int = try await self.retrying("a deletion") { try await self.changeBallast(by: nil) }
    guard found <= BallastExpiry.growth else {
      throw Violation("down on full disks: \(found) bytes have not expired\(self.files)")
    }
  }

  /// Runs the body under a lock, which must not be lost meanwhile.
  private func holdingLock(in group: String, _ body: () async throws -> Void) async throws {
    let server: RaftServer<Server.Machine> = try await self.leader(of: group)
    let isHeld = Guarded(false)
    let isLost = Guarded(false)
    try await withThrowingDiscardingTaskGroup { tasks in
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
      guard !isLost.withLock({ $0 }) else {
        throw Violation("down on full disks: a lock is lost\(self.files)")
      }
    }
  }
}
