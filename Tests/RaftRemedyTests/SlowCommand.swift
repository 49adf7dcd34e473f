import Raft
import RaftConcurrency
import RaftTesting

/// Lets a command of a ``Worker`` take virtual time.
///
/// The time passes only after the command has begun. Before that, it would also pass during a sync that a
/// busy computer delays, and the server would report a stalled disk.
final class SlowCommand: Sendable {
  private let clock = Guarded<(any NodeClock)?>(nil)
  private let begun = Guarded(Promise<Void>())

  /// The work of the command.
  func run(for duration: Duration) async {
    self.begun.withLock { $0 }.fulfill(())
    await self.clock.withLock { $0 }?.sleep(for: duration)
  }

  /// Writes the number whose command calls ``run(for:)``, and calls the body when that has begun.
  func write(
    _ number: Int, in cluster: TestCluster<RaftServer<Worker>>,
    meanwhile body: () async throws -> Void
  ) async throws {
    let begun = Promise<Void>()
    self.clock.withLock { $0 = cluster.clock }
    self.begun.withLock { $0 = begun }
    let write = cluster.task {
      defer { begun.fulfill(()) }
      try await cluster[1].write(number)
    }
    await begun.wait()
    cluster.letTimePassDuringWork(true)
    try await body()
    try await cluster.wait(for: write)
    cluster.letTimePassDuringWork(false)
  }
}
