import Raft
import RaftConcurrency
import RaftMemoryStore
import RaftStoreTesting

/// Naive stores over disks that outlive them, perhaps with a fault.
struct NaiveStores: CrashingStoreFactory, FailingStoreFactory, DamagingStoreFactory {
  struct Place: Sendable {
    let log: Guarded<NaiveLogDisk>
    let power: Guarded<NaivePower>
    let snapshots: Guarded<NaiveSnapshotDisk>
  }

  var logFault: LogFault?
  var snapshotFault: SnapshotFault?
  let retention = StoreRetention.acrossReopening

  func makePlace() -> Place {
    self.location(
      NaiveLogDisk(fault: self.logFault), NaiveSnapshotDisk(fault: self.snapshotFault))
  }

  private func location(_ log: NaiveLogDisk, _ snapshots: NaiveSnapshotDisk) -> Place {
    Place(log: Guarded(log), power: Guarded(NaivePower(log)), snapshots: Guarded(snapshots))
  }

  func openStores(at location: Place) -> StorePair {
    StorePair(
      log: NaiveLogStore(location.log, location.power),
      snapshots: NaiveSnapshotStore(location.snapshots))
  }

  func remains(of location: Place, seed: UInt64) -> Place {
    self.location(
      location.power.withLock { $0.remains() }, location.snapshots.withLock { $0.remains() })
  }

  func observeKills(at location: Place, _ body: @escaping @Sendable (Place) -> Void) {
    location.power.withLock { power in
      power.afterWrite = {
        body(
          Place(
            log: Guarded(location.log.withLock { $0 }),
            power: Guarded(location.power.withLock { $0.afterKill() }),
            snapshots: Guarded(location.snapshots.withLock { $0 })))
      }
    }
  }

  func breakDevice(of location: Place) {
    location.power.withLock { $0.isBroken = true }
    location.snapshots.withLock { $0.isBroken = true }
  }

  func repairDevice(of location: Place) {
    location.power.withLock { $0.isBroken = false }
    location.snapshots.withLock { $0.isBroken = false }
  }

  /// One byte for each entry, and one for all snapshots.
  func byteCount(of medium: StoreMedium, at location: Place) -> Int {
    medium == .log ? location.log.withLock { $0.entries.count } : 1
  }

  func copy(of location: Place, damaging medium: StoreMedium, at offset: Int) -> Place {
    var log = location.log.withLock { $0 }
    var snapshots = location.snapshots.withLock { $0 }
    switch medium {
    case .log: log.corruption = LogIndex(UInt64(offset))
    case .snapshots: snapshots.isCorrupt = true
    }
    return self.location(log, snapshots)
  }

  func removePlace(_ location: Place) {
    location.power.withLock { $0.afterWrite = nil }
  }

  /// What the case with this name finds in these stores; `nil` if they keep the rule.
  func finding(of name: String) async -> StoreFinding? {
    guard let rule = StoreTestSuite.cases(for: self).first(where: { $0.name == name }) else {
      return nil
    }
    do {
      try await rule.run(against: self, waitingAtMost: .milliseconds(20))
      return nil
    } catch {
      return error
    }
  }
}
