import Raft
import RaftCollections
import RaftJSON
import RaftMemoryStore
import Testing

@testable import raft_kv

@Suite("The replicated map")
struct MachineTests {
  @Test("A set writes the value, with the entry's index as its version")
  func set() {
    var machine = KVMachine()
    let receipt = machine.apply(.set(key: Key("a"), value: "x"), in: ApplyContext(at: 7))
    #expect(receipt.logID == ApplyContext(at: 7).logID)
    #expect(receipt.response.value == VersionedValue(value: "x", version: 7))
    #expect(machine.read(Key("a")).value == VersionedValue(value: "x", version: 7))
    #expect(machine.read(Key("b")).value == nil)
  }

  @Test("A compare-and-set writes only over the version that it names")
  func compareAndSet() {
    var machine = KVMachine()
    func swap(_ expected: UInt64, _ value: String, at index: UInt64) -> VersionedValue? {
      machine.apply(
        .compareAndSet(key: Key("a"), expectedVersion: expected, value: value),
        in: ApplyContext(at: index)
      ).response.value
    }
    #expect(swap(0, "absent", at: 1) == nil)
    #expect(machine.read(Key("a")).value == nil)
    _ = machine.apply(.set(key: Key("a"), value: "x"), in: ApplyContext(at: 2))
    #expect(swap(1, "late", at: 3) == nil)
    #expect(machine.read(Key("a")).value == VersionedValue(value: "x", version: 2))
    #expect(swap(2, "y", at: 4) == VersionedValue(value: "y", version: 4))
    #expect(machine.read(Key("a")).value == VersionedValue(value: "y", version: 4))
  }

  @Test("Equal maps have equal digests, whatever was in them before; other maps have others")
  func digests() async throws {
    var one = KVMachine()
    let empty = one.digest
    _ = one.apply(.set(key: Key("a"), value: "x"), in: ApplyContext(at: 1))
    _ = one.apply(.set(key: Key("b"), value: "y"), in: ApplyContext(at: 2))
    let first = one.digest
    _ = one.apply(.set(key: Key("a"), value: "z"), in: ApplyContext(at: 3))
    #expect(Set([empty, first, one.digest]).count == 3)
    var other = KVMachine()
    _ = other.apply(.set(key: Key("b"), value: "y"), in: ApplyContext(at: 2))
    _ = other.apply(.set(key: Key("a"), value: "z"), in: ApplyContext(at: 3))
    #expect(one.digest == other.digest)
    // A compare-and-set that changes nothing changes no digest either.
    _ = other.apply(
      .compareAndSet(key: Key("a"), expectedVersion: 1, value: "w"), in: ApplyContext(at: 4))
    #expect(one.digest == other.digest)
    var (short, long) = (MapFingerprint(), MapFingerprint())
    short.replace(nil, by: VersionedValue(value: "bc", version: 1), under: Key("a"))
    long.replace(nil, by: VersionedValue(value: "c", version: 1), under: Key("ab"))
    #expect(short != long)
  }

  @Test("Digests are those of every version, or servers of different ones would seem to differ")
  func digestsOfOtherVersions() {
    var machine = KVMachine()
    #expect(machine.digest == 0)
    // As many are computed together as there are entries here.
    for index in 1...9 as ClosedRange<UInt64> {
      let value = String(repeating: "v\(index)", count: Int(index * 7 % 5))
      _ = machine.apply(.set(key: Key("k\(index % 7)"), value: value), in: ApplyContext(at: index))
      var expected: UInt64 = 0
      for entry in machine.values {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        let numbers =
          entry.key.text.utf8.map(UInt64.init) + [0xFFFF, entry.value.version]
          + entry.value.value.utf8.map(UInt64.init)
        for number in numbers { hash = (hash ^ number) &* 0x100_0000_01B3 }
        hash = (hash ^ hash >> 32) &* 0xD6E8_FEB8_6659_FD93
        expected &+= hash ^ hash >> 32
      }
      #expect(machine.digest == expected)
    }
  }

  @Test("Two encodings of one letter are two keys")
  func keysAreBytes() {
    var machine = KVMachine()
    _ = machine.apply(.set(key: Key("\u{E9}"), value: "one"), in: ApplyContext(at: 1))
    _ = machine.apply(.set(key: Key("e\u{301}"), value: "two"), in: ApplyContext(at: 2))
    #expect(machine.values.count == 2)
    #expect(machine.read(Key("\u{E9}")).value?.value == "one")
  }

  @Test(
    "Commands stand in the log as compact JSON",
    arguments: [
      (#" { "Set" : {"value":"bar","key":"foo"} } "#, #"{"Set":{"key":"foo","value":"bar"}}"#),
      (
        #"{"CompareAndSet":{"key":"foo","expected_version":3,"value":"x\u0041"}}"#,
        #"{"CompareAndSet":{"key":"foo","expected_version":3,"value":"xA"}}"#
      ),
      (
        #"{"Set":{"key":"a","value":"b","ttl_ms":5}}"#,
        #"{"Transaction":{"if":[],"then":[{"Set":{"key":"a","value":"b","ttl_ms":5}}],"else":[]}}"#
      ),
      (
        #"{"Delete":{"key":"a"}}"#,
        #"{"Transaction":{"if":[],"then":[{"Delete":{"key":"a"}}],"else":[]}}"#
      ),
      (
        #"{"Transaction":{"if":[{"key":"a"},{"key":"b","version":7}],"else":[{"Get":{"key":"a"}}]}}"#,
        #"{"Transaction":{"if":[{"key":"a","version":null},{"key":"b","version":7}],"then":[],"else":[{"Get":{"key":"a"}}]}}"#
      ),
    ])
  func commandText(written: String, canonical: String) throws {
    let command = try KVCommand(parsing: Array(written.utf8))
    #expect(String(decoding: command.bytes, as: UTF8.self) == canonical)
  }

  @Test(
    "An invalid command is rejected with the position of the error",
    arguments: [
      (
        #"{"Get":{"key":"a"}}"#,
        #"at $ (byte 0): expected "Set", "CompareAndSet", "Delete" or "Transaction", found an object"#
      ),
      (
        #"{"Set":{"key":"a"}}"#,
        #"at $.Set (byte 7): expected a member "value", found an object without it"#
      ),
      (
        #"{"Set":{"key":1,"value":""}}"#,
        "at $.Set.key (byte 14): expected a string, found number 1"
      ),
      (#"[]"#, "at $ (byte 0): expected an object, found an array"),
    ])
  func badCommands(text: String, problem: String) {
    let error = #expect(throws: JSONError.self) { try KVCommand(parsing: Array(text.utf8)) }
    #expect(error?.description == problem)
  }

  @Test("A snapshot shows the map as it was when it was frozen", arguments: [0, 1, 256, 1000])
  func snapshot(count: Int) async throws {
    var machine = KVMachine()
    for number in 0..<count {
      _ = machine.apply(
        .set(key: Key("key \"\(number)\""), value: "value\n\(number)"),
        in: ApplyContext(at: UInt64(number)))
    }
    let frozen = machine.freeze()
    let before = machine.values
    _ = machine.apply(.set(key: Key("later"), value: ""), in: ApplyContext(at: 5000))

    let store = MemorySnapshotStore()
    let writer = try await store.begin(
      SnapshotMeta(lastLogID: ApplyContext(at: 4999).logID, membership: .none))
    try await frozen.write(to: SnapshotSink(writer))
    let stored = try await writer.commit()
    var copy = KVMachine()
    _ = copy.apply(.set(key: Key("gone"), value: ""), in: ApplyContext(at: 1))
    try await copy.restore(from: stored.meta, reading: try await stored.read())
    #expect(copy.values == before)
  }

  @Test("Equal maps have equal snapshots, sorted by key")
  func snapshotText() async throws {
    var machine = KVMachine()
    _ = machine.apply(.set(key: Key("b"), value: "2"), in: ApplyContext(at: 1))
    _ = machine.apply(.set(key: Key("a"), value: "1"), in: ApplyContext(at: 2))
    let bytes = try await machine.freeze().bytes()
    #expect(
      String(decoding: bytes, as: UTF8.self)
        == #"{"a":{"value":"1","version":2},"b":{"value":"2","version":1}}"#)
  }
}
