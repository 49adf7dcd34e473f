import RaftConcurrency
import Synchronization

/// What a server knows about the room on its disk and on those of its peers; the groups of a host share one.
///
/// All thresholds are multiples of the reserve, and apply to the *slack*: the free bytes and those that the
/// reserve still has.
///
/// | slack | |
/// |---|---|
/// | below 4 | The disk is *tight*: logs are purged, and spare files removed. |
/// | below 2 | It is *low*, until there are 2.5 again: it has no room for growth. |
/// | 1 | An admitted write that adds data ends above this. |
/// | 3/4 | So does one that keeps work going; see ``SpaceUse``. |
/// | 1/2 | So does any other admitted write. |
/// | 3/8 | A follower takes no further commands. |
/// | 1/8 | The rest is for the log alone: for votes, purges and the first entries of leaders. |
package final class DiskLedger: Sendable {
  /// What the store, the machine and the node have last found, in bytes.
  package struct Measurements: Sendable {
    /// Free on the disk of the log.
    package var free = DiskRoom.bytesMax
    package var reserved = 0
    /// The size of the store's directory.
    package var dataSize: Int?
    /// A purge through this index would free a file.
    package var purgeTarget: LogIndex?
    /// Free on the disk of a standalone server's database.
    package var machineFree: Int = DiskRoom.bytesMax
    /// Whether a write has lacked space that the file system calls free, as under a quota.
    ///
    /// Then `free` is what the last *trial* could allocate, less what was written since.
    package var hasHiddenLimit: Bool = false
    /// The free pages within the databases that have any, by their claims.
    fileprivate var reusable: [ObjectIdentifier: Int] = [:]
    /// What the next snapshots of states in memory may take, by their claims.
    fileprivate var nextSnapshots: [ObjectIdentifier: NextSnapshot] = [:]

    /// What the reserve adds for the database: nothing if that evidently is on another disk.
    package var reservedForMachine: Int {
      self.free - self.machineFree > self.reserved ? 0 : self.reserved
    }

    /// `nil` if no disk has a known limit.
    package var leastFree: Int? {
      let free = min(self.free, self.machineFree)
      return free < DiskRoom.bytesMax ? free : nil
    }
  }

  /// Without room for it, no deletion from a state in memory would free any.
  struct NextSnapshot: Sendable {
    var size = 0
    var isBuilding = false
  }

  private struct Report {
    let peer: NodeID
    let room: DiskRoom
    let expiry: Instant
  }

  package let reserveSize: Int
  private let state = Guarded(Measurements())
  private let reports = Guarded<[Report]>([])
  // These follow from the measurements, and are read in each turn.
  private let knownSlack = Atomic(DiskRoom.bytesMax)
  private let growth = Atomic(DiskRoom.bytesMax)
  private let low = Atomic(false)
  private let tight = Atomic(false)
  private let isTrialRequested = Atomic(false)
  fileprivate let claims = Atomic(0)

  package init(reserveSize: Int) { self.reserveSize = min(reserveSize, DiskRoom.bytesMax / 16) }

  // MARK: This server

  package var measurements: Measurements { self.state.withLock { $0 } }
  package var slack: Int { self.knownSlack.load(ordering: .relaxed) }
  package var isLow: Bool { self.low.load(ordering: .relaxed) }
  package var isTight: Bool { self.tight.load(ordering: .relaxed) }
  /// The cost of the writes that were admitted or taken, but may not be on the disk yet.
  var claimed: Int { self.claims.load(ordering: .relaxed) }
  /// What snapshots and databases leave of the reserve.
  package var reserveOfLog: Int { self.reserveSize / 8 }

  /// `nil` if nothing limits it.
  package var room: DiskRoom? {
    guard case let slack = self.slack, slack < DiskRoom.bytesMax else { return nil }
    return DiskRoom(
      forGrowth: self.growth.load(ordering: .relaxed),
      forDeletion: max(0, slack - self.reserveSize / 2))
  }

  /// Whether an operator should be warned: the room is below a quarter of the data, or eight reserves.
  package var isFilling: Bool {
    let least = max((self.measurements.dataSize ?? 0) / 4, 8 * self.reserveSize)
    return self.growth.load(ordering: .relaxed) < least
  }

  /// Whether a follower can store so many bytes of commands.
  func takes(_ byteCount: Int) -> Bool {
    self.slack - self.claimed - byteCount >= self.reserveSize * 3 / 8
  }

  package func update(_ change: (inout Measurements) -> Void) {
    self.state.withLock { found in
      change(&found)
      let (reserve, wasLow) = (self.reserveSize, self.isLow)
      let slack =
        found.leastFree == nil
        ? DiskRoom.bytesMax
        : min(
          min(found.free, DiskRoom.bytesMax) + found.reserved,
          min(found.machineFree, DiskRoom.bytesMax) + found.reservedForMachine)
      // Each snapshot frees more than it takes, and one that is being written uses the room kept for it.
      let next = found.nextSnapshots.values.max { $0.size < $1.size } ?? NextSnapshot()
      let left = slack - (next.isBuilding && !wasLow ? 0 : next.size)
      // A deletion from a database frees pages, and no bytes of the disk. The few free pages that each of
      // many databases has are no such deletion, so only the greatest number counts.
      let reusable: Int = min(found.reusable.values.max() ?? 0, reserve)
      let isLow = left + reusable < reserve * (wasLow ? 5 : 4) / 2
      self.knownSlack.store(slack, ordering: .relaxed)
      self.growth.store(isLow ? 0 : max(1, left - reserve), ordering: .relaxed)
      self.low.store(isLow, ordering: .relaxed)
      self.tight.store(slack - next.size - next.size / 4 < 4 * reserve, ordering: .relaxed)
    }
  }

  // MARK: A limit that the file system does not show

  /// With so many free bytes the disk is not tight, so a trial need not allocate more.
  package var trialSize: Int {
    let next: Int = self.measurements.nextSnapshots.values.map(\.size).max() ?? 0
    return 4 * self.reserveSize + 2 * next
  }

  /// Lets the next measurement make a trial; called once a second.
  package func requestTrial() { self.isTrialRequested.store(true, ordering: .relaxed) }

  /// Returns whether a trial was requested since the last call.
  package func takeTrialRequest() -> Bool {
    self.isTrialRequested.exchange(false, ordering: .relaxed)
  }

  /// Counts written bytes until the next trial.
  package func noteWritten(_ byteCount: Int) {
    guard self.state.withLock({ $0.hasHiddenLimit }) else { return }
    self.update { if $0.hasHiddenLimit { $0.free = max(0, $0.free - byteCount) } }
  }

  // MARK: Its peers

  /// Notes that a peer has responded; it counts until the expiry.
  package func note(_ room: DiskRoom?, of peer: NodeID, until expiry: Instant) {
    let report = Report(peer: peer, room: room?.less(0) ?? .unlimited, expiry: expiry)
    self.reports.withLock { reports in
      for index in reports.indices where reports[index].peer == peer {
        reports[index] = report
        return
      }
      reports.append(report)
    }
  }

  /// Whether the peer's last report was that of a nearly full disk.
  package func isLow(at peer: NodeID) -> Bool {
    self.reports.withLock { $0.contains { $0.peer == peer && $0.room.forGrowth == 0 } }
  }

  /// The room that both this leader and a majority of responsive voters have, before any claims.
  ///
  /// Without a responsive majority it is the leader's own, and writes fail for that other reason.
  func room(of leader: NodeID, in membership: Membership, at now: Instant) -> DiskRoom {
    let own = self.room ?? .unlimited
    return self.reports.withLock { reports in
      guard reports.contains(where: { $0.room != .unlimited }) else { return own }
      func agreed(_ part: (DiskRoom) -> Int) -> Int {
        let reached = membership.quorumValue { id in
          id == leader
            ? part(own) : reports.first { $0.peer == id && now < $0.expiry }.map { part($0.room) }
        }
        return min(part(own), reached ?? .max)
      }
      return DiskRoom(forGrowth: agreed { $0.forGrowth }, forDeletion: agreed { $0.forDeletion })
    }
  }
}

/// The room that one user of a ``DiskLedger`` has spoken for.
package final class DiskClaim: Sendable {
  private let ledger: DiskLedger
  private let held = Atomic(0)
  private let reusable = Atomic(0)
  private let isClosed = Atomic(false)

  package var byteCount: Int {
    get { self.held.load(ordering: .relaxed) }
    set {
      guard newValue != self.byteCount else { return }
      let former = self.held.exchange(newValue, ordering: .sequentiallyConsistent)
      self.ledger.claims.wrappingAdd(newValue - former, ordering: .relaxed)
      if self.isClosed.load(ordering: .sequentiallyConsistent) { self.byteCount = 0 }
    }
  }

  /// The bytes of the free pages in the claim's database.
  var reusableBytes: Int {
    get { self.reusable.load(ordering: .relaxed) }
    set {
      guard self.reusable.exchange(newValue, ordering: .relaxed) != newValue else { return }
      self.ledger.update { found in
        let counts: Bool = newValue > 0 && !self.isClosed.load(ordering: .sequentiallyConsistent)
        found.reusable[ObjectIdentifier(self)] = counts ? newValue : nil
      }
    }
  }

  package init(on ledger: DiskLedger) { self.ledger = ledger }

  /// Keeps room for the next snapshot of the claim's state in memory.
  func keep(for next: DiskLedger.NextSnapshot?) {
    self.ledger.update { $0.nextSnapshots[ObjectIdentifier(self)] = next }
  }

  /// Gives up all that it has claimed, for good; any thread may call it.
  package func close() {
    self.isClosed.store(true, ordering: .sequentiallyConsistent)
    let former = self.held.exchange(0, ordering: .sequentiallyConsistent)
    self.ledger.claims.wrappingSubtract(former, ordering: .relaxed)
    self.ledger.update { found in
      found.nextSnapshots[ObjectIdentifier(self)] = nil
      found.reusable[ObjectIdentifier(self)] = nil
    }
  }
}

/// A log store that measures its disk, and keeps some space for when that is full.
package protocol ReservingStore: Sendable {
  var disk: DiskLedger { get }

  /// Begins a measurement on the store's thread, unless one is waiting.
  func measureSpace()

  /// Frees pieces of the reserve for a database; `false` if only the log's part is left. It blocks.
  func releaseSpace(pieces count: Int) -> Bool
}
