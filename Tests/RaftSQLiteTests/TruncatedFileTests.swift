#if SQLite
import RaftFiles
import RaftSQLite
import Testing

@Suite("A database file that was cut beside its write-ahead log")
struct TruncatedFileTests {
  @Test("It counts as corrupt, so that it is replaced", arguments: [100, 2000, 3900, 4000, 4050])
  func truncated(length: Int) throws {
    let replica = try Replica()
    try replica.run("CREATE TABLE t (x)")
    try replica.commit()
    try replica.reopen()
    try replica.run("INSERT INTO t VALUES (1)")
    try replica.commit()
    try SystemFileSystem().open(replica.machine.store.path, .readWrite).truncate(to: length)
    let error = #expect(throws: StorageError.self) { try replica.crashed() }
    #expect(error?.kind == .corrupted, "\(error as Any)")
  }
}
#endif
