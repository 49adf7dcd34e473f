import Raft
import RaftCluster

/// Gets deleted rows out of the Raft logs of databases with `secure_delete`.
///
/// SQLite overwrites a deleted row in the database, but the Raft log has every page as it was written. A
/// log with few writes would keep those for ever. So each replica of such a database periodically takes a
/// snapshot, which costs it only a sync, purges its log, and has the store remove the purged bytes.
///
/// Invariant: only entries that a snapshot covers are purged. A step that is late or fails is therefore
/// harmless, and the next round makes up for it.
struct LogEraser<Machine: StateMachine> {
  /// What is known of one replica's log.
  private struct Progress {
    /// The end of the purged entries when their erasure was last requested.
    var erasedEnd: LogIndex = 0
    /// An entry that a snapshot covers but that is not purged yet, and since when.
    var waiting: (index: LogIndex, since: Instant)?
  }

  /// The time for each of the two steps before an erasure; a round takes twice as long.
  private static var stepTime: Duration { .seconds(15) }
  /// How long a leader keeps entries for a member that is down, which otherwise needs the whole database.
  private static var absenceMax: Duration { .seconds(3600) }

  private let clock: any NodeClock
  private var progress: [ObjectIdentifier: Progress] = [:]

  /// Runs rounds for the replicas of a server or a host, until the task is cancelled.
  static func run(on clock: any NodeClock, replicas: () -> [RaftServer<Machine>]) async {
    var eraser = Self(clock: clock)
    while !Task.isCancelled {
      let erasing: [RaftServer<Machine>] = replicas()
        .filter { $0.forwarding.changeStore?.status.erasesDeletedData == true }
      await eraser.performRound(on: erasing)
    }
  }

  private mutating func performRound(on replicas: [RaftServer<Machine>]) async {
    let known = Set(replicas.map(ObjectIdentifier.init))
    self.progress = self.progress.filter { known.contains($0.key) }
    for node in replicas.map(\.node)
    where node.metrics.snapshot.nextIndex < node.metrics.applied.nextIndex {
      node.triggers.buildSnapshot()
    }
    await self.clock.sleep(for: Self.stepTime)
    guard !Task.isCancelled else { return }
    for replica in replicas { self.purge(replica) }
    await self.clock.sleep(for: Self.stepTime)
    guard !Task.isCancelled else { return }
    for replica in replicas { self.erase(replica) }
  }

  private mutating func purge(_ replica: RaftServer<Machine>) {
    let (metrics, now): (Metrics, Instant) = (replica.node.metrics, self.clock.now())
    var waiting = self.progress[ObjectIdentifier(replica)]?.waiting
    if waiting.map({ $0.index < metrics.purged.nextIndex }) ?? true {
      waiting = metrics.snapshot.flatMap {
        $0.index < metrics.purged.nextIndex ? nil : ($0.index, now)
      }
    }
    self.progress[ObjectIdentifier(replica), default: Progress()].waiting = waiting
    guard let waiting else { return }
    replica.node.purgeForErasure(sparesAbsentPeers: now < waiting.since + Self.absenceMax)
  }

  private mutating func erase(_ replica: RaftServer<Machine>) {
    // A store that is short of space would decline, and would not be asked again.
    guard replica.node.metrics.storageTrouble == nil else { return }
    let end: LogIndex = replica.node.metrics.purged.nextIndex
    guard
      exchange(&self.progress[ObjectIdentifier(replica), default: Progress()].erasedEnd, with: end)
        != end
    else { return }
    replica.node.erasePurgedEntries()
  }
}
