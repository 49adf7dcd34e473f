import RaftConcurrency
import Synchronization

/// Tracks the free disk space of a server and of its peers, and decides how much writes may use.
///
/// A cluster with full disks cannot recover by itself, since even a deletion must be appended to
/// the Raft log before it frees anything. So the log store preallocates a *reserve*, and writes are
/// rejected before the disk is full. The stores report their measurements here, each ``DiskClaim``
/// accounts for writes that are not on the disk yet, and peers report their room in their
/// responses. The groups of a host share one ledger.
///
/// All thresholds are multiples of the reserve's size. They apply to the *slack*, which is the free
/// space plus what is left of the reserve. The more a write helps to free space, the lower it may
/// take the slack, so growth never uses the space that deletions and elections need.
///
/// | slack | meaning |
/// |---|---|
/// | below 4 | The disk is *tight*: logs are purged, and spare files are removed. |
/// | below 2 | The disk is *low*, and accepts no growth until the slack is 2.5 again. |
/// | 1 | A write that adds data must leave this much. |
/// | 3/4 | A write that keeps work going must leave this much; see ``SpaceUse``. |
/// | 1/2 | A deletion must leave this much. |
/// | 3/8 | A follower accepts no commands that would leave less. |
/// | 1/8 | The rest is only for the log's votes, purges and first entries of leaders. |
///
/// The first three rows also set aside room for the next snapshot.
package final class DiskLedger: Sendable {
  /// The latest measurements of the log store, the state machine and the node, in bytes.
  package struct Measurements: Sendable {
    /// The free space on the disk of the Raft log.
    package var free = DiskRoom.bytesMax
    /// The space that the reserve currently holds.
    package var reserved = 0
    /// The size of the store's directory.
    package var dataSize: Int?
    /// The last index in the log's finished files; a purge through it frees those files.
    package var purgeTarget: LogIndex?
    /// The free space on the disk of a standalone server's database.
    package var machineFree: Int = DiskRoom.bytesMax
    /// Whether a write has failed although the file system reports free space, as under a quota.
    ///
    /// `free` is then the amount that the last *trial allocation* obtained, minus what was written
    /// since.
    package var hasHiddenLimit: Bool = false
    /// The bytes of free pages inside each database that has any, keyed by its ``DiskClaim``.
    fileprivate var reusable: [ObjectIdentifier: Int] = [:]
    /// The room that each replica needs for its next snapshot, keyed by its ``DiskClaim``.
    fileprivate var nextSnapshots: [ObjectIdentifier: NextSnapshot] = [:]

    /// The part of the reserve that can help the database.
    ///
    /// It is 0 if the database's disk has so much less free space that it must be another disk.
    package var reservedForMachine: Int {
      self.free - self.machineFree > self.reserved ? 0 : self.reserved
    }

    /// The free space of the fuller of the two disks; `nil` if neither has a known limit.
    package var leastFree: Int? {
      let free = min(self.free, self.machineFree)
      return free < DiskRoom.bytesMax ? free : nil
    }
  }

  /// The estimated size of a replica's next snapshot, and whether that is being written.
  ///
  /// Deleting from a state in memory frees disk space only through a new snapshot, so room for one
  /// is always set aside.
  struct NextSnapshot: Sendable {
    var size = 0
    var isBuilding = false
  }

  /// The room that a peer reported in its last response.
  private struct Report {
    let peer: NodeID
    let room: DiskRoom
    let expiry: Instant
  }

  /// The configured size of the reserve, in bytes.
  package let reserveSize: Int
  private let state = Guarded(Measurements())
  private let reports = Guarded<[Report]>([])
  // `update` derives the next four values from the measurements. They are atomics because the core
  // reads them in every turn.
  private let knownSlack = Atomic(DiskRoom.bytesMax)
  private let growth = Atomic(DiskRoom.bytesMax)
  private let low = Atomic(false)
  private let tight = Atomic(false)
  private let isTrialRequested = Atomic(false)
  /// The bytes that all databases on this disk have written.
  private let databaseBytes = Atomic(0)
  /// The sum of the byte counts of all claims.
  fileprivate let claims = Atomic(0)

  package init(reserveSize: Int) { self.reserveSize = min(reserveSize, DiskRoom.bytesMax / 16) }

  // MARK: This server

  package var measurements: Measurements { self.state.withLock { $0 } }
  /// The free space plus what is left of the reserve; `DiskRoom.bytesMax` if no limit is known.
  package var slack: Int { self.knownSlack.load(ordering: .relaxed) }
  /// Whether the disk is so full that writes which add data are rejected.
  package var isLow: Bool { self.low.load(ordering: .relaxed) }
  /// Whether the disk is so full that logs should be purged early.
  package var isTight: Bool { self.tight.load(ordering: .relaxed) }
  /// The bytes of the writes that were accepted, but may not be on the disk yet.
  var claimed: Int { self.claims.load(ordering: .relaxed) }
  /// The last part of the reserve, which snapshots and databases must leave to the Raft log.
  package var reserveOfLog: Int { self.reserveSize / 8 }

  /// The room for writes on this server, before any claims; `nil` if no limit is known.
  package var room: DiskRoom? {
    guard case let slack = self.slack, slack < DiskRoom.bytesMax else { return nil }
    return DiskRoom(
      forGrowth: self.growth.load(ordering: .relaxed),
      forDeletion: max(0, slack - self.reserveSize / 2))
  }

  /// Whether an operator should be warned that the disk is filling up.
  ///
  /// It is true if the room for growth is below a quarter of the data's size, or below eight times
  /// the reserve.
  package var isFilling: Bool {
    let least = max((self.measurements.dataSize ?? 0) / 4, 8 * self.reserveSize)
    return self.growth.load(ordering: .relaxed) < least
  }

  /// Whether a follower has room to store this many bytes of commands.
  func takes(_ byteCount: Int) -> Bool {
    self.slack - self.claimed - byteCount >= self.reserveSize * 3 / 8
  }

  /// Changes the measurements, and recomputes the slack and the thresholds that depend on it.
  package func update(_ change: (inout Measurements) -> Void) {
    self.state.withLock { found in
      change(&found)
      let reserve = self.reserveSize
      let wasLow = self.isLow
      let slack =
        found.leastFree == nil
        ? DiskRoom.bytesMax
        : min(
          min(found.free, DiskRoom.bytesMax) + found.reserved,
          min(found.machineFree, DiskRoom.bytesMax) + found.reservedForMachine)
      // Room for the largest snapshot is enough, since each one frees more than it takes. A
      // snapshot that is being written already uses its room, which is then not subtracted again
      // unless the disk is low.
      let next = found.nextSnapshots.values.max { $0.size < $1.size } ?? NextSnapshot()
      let left = slack - (next.isBuilding && !wasLow ? 0 : next.size)
      // A deletion from a database frees pages inside its file, but no disk space, so those pages
      // count towards ending a shortage. Only the largest count is used: the few free pages of many
      // databases would add up although nothing was deleted.
      let reusable: Int = min(found.reusable.values.max() ?? 0, reserve)
      let isLow = left + reusable < reserve * (wasLow ? 5 : 4) / 2
      self.knownSlack.store(slack, ordering: .relaxed)
      self.growth.store(isLow ? 0 : max(1, left - reserve), ordering: .relaxed)
      self.low.store(isLow, ordering: .relaxed)
      self.tight.store(slack - next.size - next.size / 4 < 4 * reserve, ordering: .relaxed)
    }
  }

  /// Counts bytes that a database has written, and returns whether the disk should be measured.
  ///
  /// That is so after each MiB. All databases of a host count together, since many small ones fill
  /// a disk too. Servers in one process count apart, or one could miss every measurement.
  package func isMeasurementDue(afterWriting byteCount: Int) -> Bool {
    let (before, after) = self.databaseBytes.wrappingAdd(byteCount, ordering: .relaxed)
    return before >> 20 != after >> 20
  }

  // MARK: A limit that the file system does not show

  /// The most that a trial allocation needs to obtain; with this much free, the disk is not tight.
  package var trialSize: Int {
    let next: Int = self.measurements.nextSnapshots.values.map(\.size).max() ?? 0
    return 4 * self.reserveSize + 2 * next
  }

  /// Allows the next measurement to make a trial allocation; it is called once a second.
  package func requestTrial() { self.isTrialRequested.store(true, ordering: .relaxed) }

  /// Returns whether a trial allocation was requested since the last call, and clears the request.
  package func takeTrialRequest() -> Bool {
    self.isTrialRequested.exchange(false, ordering: .relaxed)
  }

  /// Subtracts written bytes from the free space while a hidden limit keeps it from being queried.
  package func noteWritten(_ byteCount: Int) {
    guard self.state.withLock({ $0.hasHiddenLimit }) else { return }
    self.update { if $0.hasHiddenLimit { $0.free = max(0, $0.free - byteCount) } }
  }

  // MARK: Its peers

  /// Records the room that a peer has reported; `nil` means that the peer has no known limit.
  ///
  /// The peer counts as responsive until `expiry`.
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

  /// Whether the peer last reported that it has no room for growth.
  package func isLow(at peer: NodeID) -> Bool {
    self.reports.withLock { $0.contains { $0.peer == peer && $0.room.forGrowth == 0 } }
  }

  /// The room that both this leader and a majority of responsive voters have, before any claims.
  ///
  /// Without a responsive majority, it returns the leader's own room. Writes then fail for lack of
  /// a quorum, and not for lack of space.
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

/// The disk space that one user of a ``DiskLedger`` is about to need.
///
/// A measurement does not show writes that are still in flight. Each user therefore publishes their
/// size here, and the ledger subtracts the sum before it admits more.
package final class DiskClaim: Sendable {
  private let ledger: DiskLedger
  private let held = Atomic(0)
  private let reusable = Atomic(0)
  private let isClosed = Atomic(false)

  /// The bytes that are claimed; it returns to 0 if it is set after ``close()``.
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

  /// Sets aside room for the next snapshot of the claim's replica; `nil` releases that room.
  func keep(for next: DiskLedger.NextSnapshot?) {
    self.ledger.update { $0.nextSnapshots[ObjectIdentifier(self)] = next }
  }

  /// Releases everything that was claimed, permanently; any thread may call it.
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

/// A log store that measures its disk, and holds a reserve of space for when the disk is full.
package protocol ReservingStore: Sendable {
  var disk: DiskLedger { get }

  /// Starts a measurement on the store's thread, unless one is already queued.
  func measureSpace()

  /// Frees pieces of the reserve for a database, and blocks until that is done.
  ///
  /// - Returns: `false` if only the part for the Raft log is left.
  func releaseSpace(pieces count: Int) -> Bool
}
