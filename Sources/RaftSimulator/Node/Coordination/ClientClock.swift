import Raft

/// The clock of a client's process, which may stand still for a while without noticing.
final class ClientClock: NodeClock, @unchecked Sendable {
  private let world: NodeWorld
  private let clock: ServerClock
  private var stoppedUntil: Int64 = 0

  init(_ world: NodeWorld, _ random: inout Random) {
    self.world = world
    let drift = world.profile.driftPerMillion
    self.clock = ServerClock(
      world: world, origin: random.draw(0...1_000_000_000_000),
      driftPerMillion: random.draw(-drift...drift), wallClockOffset: 0)
  }

  func now() -> Instant { self.clock.now() }

  func timestamp() -> Timestamp { self.clock.timestamp() }

  func sleep(until deadline: Instant) async {
    await self.clock.sleep(until: deadline)
    await self.untilAwake()
  }

  /// The process stands still for so many nanoseconds, from now on.
  func stop(for nanoseconds: Int64) {
    self.stoppedUntil = max(self.stoppedUntil, self.world.now + nanoseconds)
  }

  /// Waits until the process goes on.
  func untilAwake() async {
    while self.stoppedUntil > self.world.now {
      await self.world.executor.wait(until: self.stoppedUntil)
    }
  }
}
