#if SQLite
import RaftSQLite
import Testing

@Suite("Reserved bytes of pages", .timeLimit(.minutes(30)))
struct ReservedBytesTests {
  /// A database without tables, as a library makes it that reserves so many bytes.
  private static func empty(reserving count: Int) async throws -> [UInt8] {
    let replica = try Replica()
    var page = Array(try await Replica.content(of: replica.machine.freeze()).prefix(100))
    page[20] = UInt8(count)
    page[28..<32] = [0, 0, 0, 1]
    // A leaf without cells, whose content would end before the reserved bytes.
    page += [13, 0, 0, 0, 0, 15, UInt8(256 - count), 0]
    return page + [UInt8](repeating: 0, count: 4096 - page.count)
  }

  @Test("A database with the 12 reserved bytes of Apple's SQLite is restored, and has checksums")
  func twelve() async throws {
    let (replica, copy) = (try Replica(), try Replica())
    try await replica.restore(Self.empty(reserving: 12), at: LogID(term: 1, node: 1, index: 1))
    try replica.run("CREATE TABLE t (x); INSERT INTO t VALUES (randomblob(50000))")
    var content = try await Replica.content(of: replica.machine.freeze())
    #expect(content[20] == 12)
    try await copy.restore(content, at: replica.position)
    #expect(try await copy.query("PRAGMA integrity_check", as: String.self) == ["ok"])
    #expect(try copy.run("SELECT x FROM t") == replica.run("SELECT x FROM t"))
    content[30_000] ^= 1
    await #expect(throws: StorageError.self) { try await copy.restore(content, at: copy.position) }
  }

  @Test("A database without room for the checksums is rejected")
  func four() async throws {
    let (replica, content) = (try Replica(), try await Self.empty(reserving: 4))
    let error = await #expect(throws: StorageError.self) {
      try await replica.restore(content, at: replica.position)
    }
    #expect(error?.kind == .foreign)
  }
}
#endif
