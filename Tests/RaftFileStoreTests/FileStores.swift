import Raft
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import TestPace

/// File stores on the machine's own disk, each in a directory of its own.
struct SystemFileStores: StoreFactory {
  let configuration: FileStoreConfiguration
  let retention = StoreRetention.acrossReopening

  func makePlace() -> String { makeTemporaryDirectory() }

  func openStores(at location: String) async throws -> StorePair {
    let store = try await FileStore.open(
      directory: location, node: 7, configuration: self.configuration)
    return StorePair(log: store.log, snapshots: store.snapshots)
  }

  func removePlace(_ location: String) throws { try SystemFileSystem().removeAll(location) }
}

/// File stores on simulated disks, whose power can be cut, whose devices can fail, and whose bytes
/// can be changed.
struct SimulatedFileStores: CrashingStoreFactory, FailingStoreFactory, DamagingStoreFactory {
  let configuration: FileStoreConfiguration
  /// Whether the stores are one group's view of a shared store.
  var isShared = false
  let retention = StoreRetention.acrossReopening

  func makePlace() -> SimulatedFileSystem { SimulatedFileSystem(journal: .nothing) }

  func openStores(at location: SimulatedFileSystem) async throws -> StorePair {
    guard !self.isShared else {
      return try await GroupBesideAnother.open(on: location, self.configuration)
    }
    let store = try await FileStore.open(
      directory: "/data/node", node: 7, fileSystem: location, configuration: self.configuration)
    return StorePair(log: store.log, snapshots: store.snapshots)
  }

  func removePlace(_ location: SimulatedFileSystem) {}

  func remains(of location: SimulatedFileSystem, seed: UInt64) -> SimulatedFileSystem {
    let modes: [CrashMode] = [.dropUnsynced, .keepAll, .torn(seed: seed), .scattered(seed: seed)]
    let copy = location.copy()
    copy.crash(modes[Int(seed % 4)])
    return copy
  }

  func breakDevice(of location: SimulatedFileSystem) { location.failEverything(with: .ioError) }

  func repairDevice(of location: SimulatedFileSystem) { location.failEverything(with: nil) }

  func byteCount(of medium: StoreMedium, at location: SimulatedFileSystem) throws -> Int {
    try Self.files(of: medium, at: location).reduce(0) { $0 + $1.size }
  }

  func copy(
    of location: SimulatedFileSystem, damaging medium: StoreMedium, at offset: Int
  ) throws -> SimulatedFileSystem {
    let copy = location.copy()
    var rest = offset
    for (path, size) in try Self.files(of: medium, at: copy) {
      guard rest >= size else {
        let file = try copy.open(path, .readWrite)
        try file.write([~(try file.read(exactly: 1, at: rest)[0])], at: rest)
        try file.sync()
        file.close()
        return copy
      }
      rest -= size
    }
    return copy
  }

  /// The files that hold what was reported, in an order that stays.
  private static func files(
    of medium: StoreMedium, at location: SimulatedFileSystem
  ) throws -> [(path: String, size: Int)] {
    func files(at path: String) throws -> [(path: String, size: Int)] {
      guard let status = try location.status(of: path) else { return [] }
      guard status.kind == .directory else { return [(path, status.size)] }
      return try location.names(in: path).flatMap { try files(at: FilePath.joining(path, $0)) }
    }
    return try files(at: "/data/node/" + (medium == .log ? "log" : "snapshots"))
  }
}
