#if RocksDB
import Raft
import RaftCommandLine
import RaftRocksDBStore
import Testing

@testable import raft_kv

@Suite("A map in RocksDB is opened again")
struct KeptMapTests {
  @Test("It needs a fingerprint only once it has rows")
  func withoutFingerprint() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-kv-tests-")
    defer { directory.remove() }
    let store = try await RocksDBStore.open(directory: directory.path, node: 1)
    let position = LogID(term: 1, node: 1, index: 2)
    try store.machine.commit(through: position, notes: [])
    var replica = KVReplica(keptIn: store.machine)
    #expect(try await replica.recover() == position)
    #expect(replica.digest == KVReplica().digest)
    try store.machine.apply([.put([1], under: PersistentRow.key(Key("a")))], at: position)
    await #expect(throws: StorageError.self) { try await replica.recover() }
    await store.close()
  }
}
#endif
