#if RocksDB
import Raft
import RaftFiles
import RaftRocksDBStore
import RaftStoreTesting
import TestPace

/// RocksDB stores on the machine's own disk, each in a directory of its own.
///
/// What a cut leaves is what the files hold just then: that shows what is left when the process dies,
/// and not what a disk forgets, for RocksDB reaches its files by ways of its own.
struct RocksDBStores: CrashingStoreFactory, DamagingStoreFactory {
  let configuration: RocksDBStoreConfiguration
  let retention = StoreRetention.acrossReopening

  func makePlace() -> String { makeTemporaryDirectory() }

  func openStores(at location: String) async throws -> StorePair {
    let store = try await RocksDBStore.open(
      directory: location, node: 7, configuration: self.configuration)
    return StorePair(log: store.log, snapshots: store.snapshots)
  }

  func removePlace(_ location: String) throws { try SystemFileSystem().removeAll(location) }

  func remains(of location: String, seed: UInt64) throws -> String {
    let copy = makeTemporaryDirectory()
    try copyFiles(from: location, to: copy)
    return copy
  }

  func byteCount(of medium: StoreMedium, at location: String) throws -> Int {
    try Self.files(at: location).reduce(0) { $0 + $1.size }
  }

  func copy(
    of location: String, damaging medium: StoreMedium, at offset: Int
  ) throws -> String {
    let copy = try self.remains(of: location, seed: 0)
    var rest = offset
    for (path, size) in try Self.files(at: copy) {
      guard rest >= size else {
        try flip(rest, of: path)
        return copy
      }
      rest -= size
    }
    return copy
  }

  /// The files that hold what was reported; log and snapshots share them.
  private static func files(at location: String) throws -> [(path: String, size: Int)] {
    let disk = SystemFileSystem()
    return try disk.names(in: location).compactMap { name in
      guard
        name == "CURRENT" || name.hasPrefix("MANIFEST-") || name.hasSuffix(".log")
          || name.hasSuffix(".sst")
      else { return nil }
      let path = FilePath.joining(location, name)
      return try disk.status(of: path).map { (path, $0.size) }
    }
  }
}

/// Copies the files of a directory, as they are at this moment.
func copyFiles(from directory: String, to copy: String) throws {
  let disk = SystemFileSystem()
  // The file that says how many writes are durable must not be ahead of the others.
  for name in try disk.names(in: directory).sorted(by: { $0 == "synced" && $1 != "synced" }) {
    let file = try disk.open(FilePath.joining(copy, name), .createNew)
    try file.write(try disk.readFile(at: FilePath.joining(directory, name)), at: 0)
    file.close()
  }
}

/// Turns all bits of a byte of a file.
func flip(_ offset: Int, of path: String) throws {
  let file = try SystemFileSystem().open(path, .readWrite)
  try file.write([~(try file.read(exactly: 1, at: offset)[0])], at: offset)
  file.close()
}
#endif
