import Raft
import RaftFiles
import RaftStoreTesting
import Testing

@testable import keyvalue

/// The stores on a disk in memory, which can lose power and fail.
struct Stores: CrashingStoreFactory, FailingStoreFactory {
  let retention = StoreRetention.acrossReopening

  func makePlace() -> SimulatedFileSystem { SimulatedFileSystem() }
  func removePlace(_ disk: SimulatedFileSystem) {}

  func openStores(at disk: SimulatedFileSystem) throws -> StorePair {
    StorePair(
      log: DiskLog(in: try Directory("/log", on: disk)),
      snapshots: DiskSnapshots(in: try Directory("/snapshots", on: disk)))
  }

  func remains(of disk: SimulatedFileSystem, seed: UInt64) -> SimulatedFileSystem {
    let copy: SimulatedFileSystem = disk.copy()
    copy.crash(.torn(seed: seed))
    return copy
  }

  func breakDevice(of disk: SimulatedFileSystem) { disk.failEverything(with: .ioError) }
  func repairDevice(of disk: SimulatedFileSystem) { disk.failEverything(with: nil) }
}

@Test(.serialized, arguments: StoreTestSuite.cases(for: Stores()))
func storesKeep(_ rule: StoreCase) async throws {
  try await rule.run(against: Stores())
}

/// The suite also changes the bytes of all files of a store, one at a time.
extension Stores: DamagingStoreFactory {
  func byteCount(of medium: StoreMedium, at disk: SimulatedFileSystem) throws -> Int {
    try self.files(of: medium, on: disk).reduce(0) { $0 + (try disk.readFile(at: $1).count) }
  }

  func copy(
    of disk: SimulatedFileSystem, damaging medium: StoreMedium, at offset: Int
  ) throws -> SimulatedFileSystem {
    let copy: SimulatedFileSystem = disk.copy()
    var offset: Int = offset
    for path in try self.files(of: medium, on: copy) {
      var bytes: [UInt8] = try copy.readFile(at: path)
      if bytes.indices.contains(offset) {
        bytes[offset] ^= 0xFF
        try copy.replaceFile(at: path, with: bytes)
      }
      offset -= bytes.count
    }
    return copy
  }

  private func files(of medium: StoreMedium, on disk: SimulatedFileSystem) throws -> [String] {
    let directory: String = medium == .log ? "/log" : "/snapshots"
    return try disk.names(in: directory).map { "\(directory)/\($0)" }
  }
}
