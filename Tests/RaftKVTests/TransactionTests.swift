import Raft
import RaftCollections
import RaftJSON
import RaftMemoryStore
import RaftSessions
import Testing

@testable import raft_kv

@Suite("Transactions, keys that end, and changes")
struct TransactionTests {
  private var machine = KVMachine()
  private var last: UInt64 = 0

  /// Applies a command at a time in milliseconds.
  private mutating func apply(_ command: KVCommand, at time: UInt64 = 0) -> KVResponse {
    self.last += 1
    let context = ApplyContext(at: self.last, milliseconds: time)
    return self.machine.apply(command, in: context).response
  }

  private mutating func apply(_ text: String, at time: UInt64 = 0) throws -> KVResponse {
    self.apply(try KVCommand(parsing: Array(text.utf8)), at: time)
  }

  private func value(_ key: String) -> String? { self.machine.read(Key(key)).value?.value }

  @Test("All operations of a transaction take effect, or none of them")
  mutating func transactions() throws {
    let take = #"""
      {"Transaction":{"if":[{"key":"lock","version":null}],
       "then":[{"Set":{"key":"lock","value":"me"}},{"Set":{"key":"n","value":"1"}}],
       "else":[{"Get":{"key":"lock"}},{"Get":{"key":"none"}}]}}
      """#
    let mine = VersionedValue(value: "me", version: 1)
    #expect(
      try self.apply(take)
        == KVResponse(
          value: mine,
          addition: .transaction(
            isMet: true, results: [mine, VersionedValue(value: "1", version: 1)])))
    #expect(
      try self.apply(take)
        == KVResponse(value: mine, addition: .transaction(isMet: false, results: [mine, nil])))
    #expect(self.value("n") == "1")
    // The version tells one holder from the next.
    _ = try self.apply(
      #"{"Transaction":{"if":[{"key":"lock","version":2}],"then":[{"Delete":{"key":"lock"}}]}}"#)
    #expect(self.value("lock") == "me")
    #expect(try self.apply(#"{"Delete":{"key":"lock"}}"#).value == mine)
    #expect(try self.apply(#"{"Delete":{"key":"lock"}}"#).value == nil)
    #expect(try self.apply(take).value == VersionedValue(value: "me", version: 6))
  }

  @Test("A transaction over too many keys is rejected before it is written")
  func tooMany() {
    let operations = Array(repeating: #"{"Delete":{"key":"a"}}"#, count: 1025)
    let text = #"{"Transaction":{"then":[\#(operations.joined(separator: ","))]}}"#
    let error = #expect(throws: JSONError.self) { try KVCommand(parsing: Array(text.utf8)) }
    #expect(error?.description.contains("at most 1024 conditions and operations") == true)
  }

  @Test("A key ends at its time, unless it was written again; a million take many commands")
  mutating func expiry() throws {
    _ = try self.apply(#"{"Set":{"key":"a","value":"1","ttl_ms":100}}"#, at: 1000)
    _ = try self.apply(#"{"Set":{"key":"b","value":"1","ttl_ms":100}}"#, at: 1000)
    _ = try self.apply(#"{"Set":{"key":"c","value":"1","ttl_ms":100}}"#, at: 1000)
    #expect(self.machine.expiries.next == 1100)
    _ = try self.apply(#"{"Set":{"key":"b","value":"2","ttl_ms":200}}"#, at: 1050)
    _ = try self.apply(#"{"Set":{"key":"c","value":"2"}}"#, at: 1050)
    _ = self.apply(.expire, at: 1099)
    #expect(self.value("a") == "1")
    _ = self.apply(.expire, at: 1100)
    #expect(["a", "b", "c"].map(self.value) == [nil, "2", "2"])
    #expect(self.machine.expiries.next == 1250)
    _ = self.apply(.expire, at: 1 << 40)
    #expect(["a", "b", "c"].map(self.value) == [nil, nil, "2"])
    #expect(self.machine.expiries.next == nil)
    // The end of time is no end.
    _ = try self.apply(#"{"Set":{"key":"d","value":"","ttl_ms":18446744073709551615}}"#, at: 9)
    #expect(self.machine.expiries.next == nil)

    for number in 0..<2500 {
      _ = try self.apply(#"{"Set":{"key":"\#(number)","value":"","ttl_ms":1}}"#, at: 2000)
    }
    let counts = (0..<3).map { _ in
      _ = self.apply(.expire, at: 3000)
      return self.machine.values.count
    }
    #expect(counts == [1502, 502, 2])
  }

  @Test("A watcher gets all changes in order, in pages that split no transaction")
  mutating func changes() throws {
    for number in 0..<1500 {
      _ = try self.apply(
        #"""
        {"Transaction":{"then":[{"Set":{"key":"a/\#(number % 7)","value":"\#(number)"}},
         {"Delete":{"key":"b"}},{"Set":{"key":"a/","value":""}}]}}
        """#)
    }
    var revision: UInt64 = 0
    var found: [ChangeHistory.Change] = []
    var pages = 0
    while let page = self.machine.history.page(under: Key("a/"), since: revision),
      !page.changes.isEmpty
    {
      #expect(page.changes.count.isMultiple(of: 2))
      #expect(page.changes.last?.revision == page.revision)
      found += page.changes
      revision = page.revision
      pages += 1
    }
    #expect(pages == 3)
    #expect(revision == self.last)
    #expect(found.map(\.revision) == (1...1500).flatMap { [$0, $0] })
    #expect(found.map(\.value?.value) == (0..<1500).flatMap { ["\($0)", ""] })

    // 10,000 changes are kept.
    for _ in 0..<10_500 { _ = self.apply(.set(key: Key("c"), value: "")) }
    #expect(self.machine.history.page(under: Key(""), since: 1999) == nil)
    #expect(self.machine.history.page(under: Key(""), since: 2000)?.changes.count == 1000)
    #expect(self.machine.history.page(under: Key("a"), since: 2000)?.changes == [])
    // Large values are forgotten earlier.
    for _ in 0..<5 {
      _ = self.apply(.set(key: Key("c"), value: String(repeating: "x", count: 8 << 20)))
    }
    #expect(self.machine.history.page(under: Key(""), since: self.last - 4) == nil)
    #expect(self.machine.history.page(under: Key(""), since: self.last - 3)?.changes.count == 1)
  }

  @Test("Keys are listed in pages")
  mutating func listing() {
    for number in 0..<2500 { _ = self.apply(.set(key: Key("k\(number)"), value: "")) }
    _ = self.apply(.set(key: Key("l"), value: ""))
    var keys: [Key] = []
    while true {
      let page = self.machine.list(under: Key("k"), after: keys.last, atMost: 1000)
      #expect(page.revision == self.last)
      keys += page.entries.map(\.key)
      if page.isComplete { break }
    }
    #expect(keys == (0..<2500).map { Key("k\($0)") }.sorted())
    #expect(self.machine.list(under: Key(""), after: Key("l"), atMost: 1).entries.isEmpty)
    #expect(self.machine.list(under: Key("l"), after: Key("a"), atMost: 1).entries.count == 1)
  }

  @Test(
    "Snapshots without new commands are as ever; others carry all, and earlier versions reject them"
  )
  func snapshots() async throws {
    var replica = KVReplica()
    func apply(_ command: SessionCommand<KVCommand>, _ index: UInt64) throws -> KVReceipt {
      try replica.apply(command, in: ApplyContext(at: index))
    }
    _ = try apply(.plain(.set(key: Key("a"), value: "1")), 1)
    #expect(
      try await replica.freeze().bytes() == Array(#"{"a":{"value":"1","version":1}}"#.utf8))
    let set = KVTransaction.Operation.set(key: Key("b"), value: "2", lifetime: 7)
    _ = try apply(.plain(.transaction(.init(operations: [set]))), 2)
    #expect(
      try await replica.freeze().bytes()
        == Array(
          #"[2,{"a":{"value":"1","version":1},"b":{"value":"2","version":2,"expires_ms":7}}]"#.utf8)
    )
    #expect(try apply(.open(lifetime: .seconds(60)), 3).response.addition == .session(.init(3)))
    let location = SessionCommand<KVCommand>.Place(.init(3), serial: 0, settled: 0)
    let first = try apply(.once(.set(key: Key("c"), value: "3"), location), 4)

    for size in [1, 2, 3, 9, 4000] {
      let content = try await replica.freeze().bytes()
      var copy = KVReplica()
      try await copy.restore(
        from: SnapshotMeta(lastLogID: first.logID, membership: .none),
        reading: PieceReader(content, size: size))
      #expect(copy.isExtended)
      #expect(copy.digest == replica.digest)
      #expect(try copy.map?.nextExpiry() == 7)
      #expect(try await copy.freeze().bytes() == content)
      let again = try copy.apply(
        .once(.set(key: Key("c"), value: "3"), location),
        in: ApplyContext(at: 5))
      #expect(again == first)
      for end in [content.count - 1, content.count - 2] {
        await #expect(throws: (any Error).self) {
          try await copy.restore(
            from: SnapshotMeta(lastLogID: first.logID, membership: .none),
            reading: PieceReader(Array(content[..<end]), size: size))
        }
      }
    }
  }
}
