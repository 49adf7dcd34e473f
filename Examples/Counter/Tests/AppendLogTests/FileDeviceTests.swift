import AppendLog
import Foundation
import Raft
import RaftMemoryStore
import RaftStoreTesting
import Testing

/// The same store over a true file; a cut is the death of the process.
struct DirectoryStores: Sendable {
  let path: String
  let snapshots: MemorySnapshotStore
}

struct FileStores: StoreFactory {
  let retention = StoreRetention.acrossReopening
  func makePlace() -> DirectoryStores {
    let path = "/tmp/append-log-\(UInt64.random(in: .min ... .max))"
    mkdir(path, 0o755)
    return DirectoryStores(path: path, snapshots: MemorySnapshotStore())
  }
  func openStores(at location: DirectoryStores) throws -> StorePair {
    StorePair(
      log: AppendLog(on: try FileDevice(directory: location.path)), snapshots: location.snapshots)
  }
  func removePlace(_ location: DirectoryStores) {
    unlink(location.path + "/counter.log")
    rmdir(location.path)
  }
}

@Test(arguments: StoreTestSuite.cases(for: FileStores()))
func fileConforms(_ rule: StoreCase) async throws { try await rule.run(against: FileStores()) }
