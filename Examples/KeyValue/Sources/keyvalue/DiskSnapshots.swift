import Foundation
import Raft
import RaftStoreCoding
import Synchronization

/// A snapshot store that keeps the newest snapshot in one file.
///
/// It holds a snapshot in memory while that is written or read, which suits a state that is in memory anyway.
final class DiskSnapshots: SnapshotStore {
  private struct File: Codable {
    let meta: Data
    let content: Data
  }

  private struct Snapshot: StoredSnapshot {
    let meta: SnapshotMeta
    let content: [UInt8]

    func read() -> any SnapshotReader { PieceReader(self.content) }
  }

  private final class Writer: SnapshotWriter {
    let meta: SnapshotMeta
    let store: DiskSnapshots
    let content = Mutex<[UInt8]>([])

    init(of meta: SnapshotMeta, in store: DiskSnapshots) {
      self.meta = meta
      self.store = store
    }

    func write(_ bytes: [UInt8]) { self.content.withLock { $0 += bytes } }

    func abandon() { self.content.withLock { $0 = [] } }

    func commit() async throws(StorageError) -> any StoredSnapshot {
      let content: [UInt8] = self.content.withLock { $0 }
      var meta: SnapshotMeta = self.meta
      meta.byteCount = UInt64(content.count)
      let snapshot = Snapshot(meta: meta, content: content)
      try await self.store.keep(snapshot)
      return snapshot
    }
  }

  private let directory: Directory

  init(in directory: Directory) { self.directory = directory }

  func latest() async throws(StorageError) -> (any StoredSnapshot)? {
    try await self.directory.onQueue { () throws(StorageError) in try self.read() }
  }

  func begin(_ meta: SnapshotMeta) -> any SnapshotWriter { Writer(of: meta, in: self) }

  /// Replaces the file, unless that has a snapshot which reaches further.
  private func keep(_ snapshot: Snapshot) async throws(StorageError) {
    try await self.directory.onQueue { () throws(StorageError) in
      if let newest = try self.read(), newest.meta.lastLogID > snapshot.meta.lastLogID { return }
      let file = File(meta: Data(snapshot.meta.encoded()), content: Data(snapshot.content))
      try self.directory.write(file, to: "newest")
    }
  }

  private func read() throws(StorageError) -> Snapshot? {
    guard let file: File = try self.directory.read("newest") else { return nil }
    return Snapshot(
      meta: try SnapshotMeta(decoding: [UInt8](file.meta)), content: [UInt8](file.content))
  }
}
