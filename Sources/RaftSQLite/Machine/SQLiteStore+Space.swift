#if SQLite
package import Raft
import RaftConcurrency
import RaftFiles
import RaftPlatform
import Synchronization

extension SQLiteStore: DiskUser {
  package var availableBytes: Int? { self.layer.space.availableBytes }

  package func observeDisk(_ ledger: DiskLedger, _ handler: @escaping @Sendable (DiskEvent) -> Bool)
  {
    self.layer.space.node.withLock { $0 = DiskSpace.Node(ledger: ledger, handler: handler) }
  }

  package func tidyUp() -> Int {
    let isTight = self.layer.space.isTight
    let wasTight = exchange(&self.changes.wasDiskTight, with: isTight)
    guard isTight, !self.hasFailed, !self.hasLongCommand else { return 0 }
    let page = Page()
    if let writer, writer.pages != nil {
      if !wasTight {
        writer.checkpoints.needsEmptyLog = true
        self.scheduleUpkeep()
      }
      guard (try? AppliedPages(store: self).read(1, into: page)) != nil else { return 0 }
    } else {
      // A sleeping database stays closed.
      guard (try? self.asleep?.pages?.read(1, into: page)) != nil else { return 0 }
    }
    return page[header: .freePageCount] * Page.size
  }

  /// For tests: takes the free space from this function, and fails writes while it is 0.
  package func simulateDisk(available: @escaping @Sendable () -> Int?) {
    self.layer.space.available.replace(with: available)
    self.layer.space.isSimulated.store(true, ordering: .relaxed)
  }

  /// Prepares the write-ahead log's index file, so that SQLite's mapped writes to it need no space.
  ///
  /// An existing file is opened only at the start, since closing the descriptor releases the locks
  /// of all connections.
  func prepareLogIndex(isAtStart: Bool = false) {
    let flags = O_RDWR | O_CLOEXEC | (isAtStart ? 0 : O_CREAT | O_EXCL)
    let descriptor = RaftPlatform.open(self.path + "-shm", flags, 0o640)
    guard descriptor >= 0 else { return }
    raft_overwrite_in_place(descriptor)
    RaftPlatform.close(descriptor)
  }
}
#endif
