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

  /// Lets a test's function give the free bytes, and fails writes while there are none.
  package func simulateDisk(available: @escaping @Sendable () -> Int?) {
    self.layer.space.available.replace(with: available)
    self.layer.space.isSimulated.store(true, ordering: .relaxed)
  }

  /// Creates the file of the log's index, which SQLite maps, so that writes to it need no space.
  ///
  /// Only a start opens an existing one, since closing the descriptor releases the locks of all connections.
  func prepareLogIndex(isAtStart: Bool = false) {
    let flags = O_RDWR | O_CLOEXEC | (isAtStart ? 0 : O_CREAT | O_EXCL)
    let descriptor = RaftPlatform.open(self.path + "-shm", flags, 0o640)
    guard descriptor >= 0 else { return }
    raft_overwrite_in_place(descriptor)
    RaftPlatform.close(descriptor)
  }
}
#endif
