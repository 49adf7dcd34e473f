#if SQLite
import Raft
import RaftCommandLine
import RaftMemoryStore
import Testing

@testable import raft_kv

@Suite("The map in SQLite", .timeLimit(.minutes(30)))
struct SQLiteTests {
  private static func command(_ random: inout SeededGenerator, at index: UInt64) -> KVCommand {
    let names = [
      "", "a", "a\0b", "e\u{301}", "\u{E9}", "a/1", "a/2", "10", "9", "\u{1F600}", "\u{FFFD}",
    ]
    func key() -> Key { Key(names.randomElement(using: &random) ?? "") }
    let lifetime = [nil, 0, 7, 1 << 63, UInt64.max].randomElement(using: &random) ?? nil
    let version = index - min(index, .random(in: 1...8, using: &random))
    let operations: [KVTransaction.Operation] = [
      .get(key: key()), .set(key: key(), value: "0\(index)\0", lifetime: lifetime),
      .get(key: key()),
      .delete(key: key()),
    ]
    let commands: [KVCommand] = [
      .set(key: key(), value: ""),
      .compareAndSet(key: key(), expectedVersion: version, value: "1.0"),
      .transaction(KVTransaction(operations: operations)), .expire,
      .transaction(
        KVTransaction(conditions: [.init(key: key(), version: nil)], alternatives: operations)),
    ]
    return commands[.random(in: commands.indices, using: &random)]
  }

  private static func copy(
    _ state: any FrozenState, at position: LogID, to map: inout some StateMachine
  )
    async throws
  {
    let meta = SnapshotMeta(lastLogID: position, membership: .none)
    let writer = try await MemorySnapshotStore().begin(meta)
    try await state.write(to: SnapshotSink(writer))
    try await map.restore(from: meta, reading: writer.commit().read())
  }

  @Test("It does what the map in memory does, through restarts and both kinds of snapshots")
  func sameAsMemory() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-kv-sqlite-")
    defer { directory.remove() }
    var (random, memory, stored) = (
      SeededGenerator(seed: 1), KVMachine(), SQLiteMap(in: directory.path)
    )
    #expect(try await stored.recover() == nil)
    for index in 1...600 as ClosedRange<UInt64> {
      let context = ApplyContext(at: index, milliseconds: index)
      let position = context.logID
      let command = Self.command(&random, at: index)
      try #require(try stored.apply(command, in: context) == memory.apply(command, in: context))
      try stored.finishBatch()
      try stored.durableStore?.commit(through: position, notes: [])
      if index % 200 == 50 { try await Self.copy(memory.freeze(), at: position, to: &stored) }
      if index % 200 == 150 {
        var other = SQLiteMap(in: directory.path + "/\(index)")
        _ = try await other.recover()
        try await Self.copy(stored.freeze(), at: position, to: &other)
        other.durableStore?.close()
        stored = SQLiteMap(in: directory.path + "/\(index)")
        #expect(try await stored.recover() == position)
      }
      let lists = try [stored, memory as any KVMap].map {
        try $0.list(under: Key(index % 2 == 0 ? "" : "a"), after: nil, atMost: 6).entries
      }
      try #require(lists[0].elementsEqual(lists[1]) { $0.key == $1.key && $0.value == $1.value })
      try #require(stored.digest == memory.digest && stored.byteCount == memory.byteCount)
      try #require(
        try stored.nextExpiry() == memory.nextExpiry().flatMap { $0 < 1 << 63 ? $0 : nil })
    }
    #expect(stored.isExtended)
    await #expect(throws: ApplyPause.self) {
      try await Self.copy(stored.freeze(), at: LogID(term: 1, node: 1, index: 600), to: &memory)
    }
  }
}
#endif
