import Raft
import RaftMemoryStore
import TestPace
import Testing

@testable import RaftCluster

@Suite("The table of idempotency keys", .longRun)
struct KeyTableTests {
  private static func record(until time: UInt64, index: UInt64? = nil, _ response: [UInt8] = [1])
    -> KeyTable.Record
  {
    .init(expiry: .init(time: time, index: index ?? time), fingerprint: 7, response: response)
  }

  static func meta(hasEnvelopes: Bool = true) throws -> SnapshotMeta {
    var terms = Membership.Terms()
    if hasEnvelopes { terms.allowEnvelopes() }
    let position = LogID(term: 1, node: 1, index: 9)
    let membership = try Membership(voters: [Member(id: 1, address: "a")], terms: terms)
    return SnapshotMeta(
      lastLogID: position, membership: LoggedMembership(logID: position, membership: membership))
  }

  static func stored(_ write: (SnapshotSink) async throws -> Void) async throws
    -> any SnapshotReader
  {
    let writer = try await MemorySnapshotStore().begin(Self.meta())
    try await write(SnapshotSink(writer))
    return try await writer.commit().read()
  }

  private static func bytes(of state: ServiceState) async throws -> [UInt8] {
    let frozen = ServiceState.Frozen(state: state, machine: RecordingMachine())
    return try await Self.stored(frozen.write).readToEnd().bytes
  }

  private static func state(_ bytes: [UInt8]) async throws -> ServiceState {
    try await ServiceState.read(from: Self.meta(), Self.stored { try await $0.write(bytes) }).state
  }

  @Test(
    "Decisions depend only on the live keys, however keys are removed or restored",
    arguments: TestDepth.cases([(1, 40), (2, 400), (3, 9000)], sample: [(2, 400)]))
  func model(seed: UInt64, limit: Int) async throws {
    var random = SeededGenerator(seed: seed)
    func below(_ bound: Int) -> Int { Int(random.next() % UInt64(bound)) }
    var (state, now, rejections) = (ServiceState(), UInt64(0), 0)
    var (live, ends): ([String: (end: UInt64, response: [UInt8])], [UInt64: [String]]) = ([:], [:])
    state.keys.keysMax = limit
    for step in 1...UInt64(30_000) {
      for _ in 0..<(step % 14_000 == 0 ? limit : below(2)) {
        now += 1
        for key in ends.removeValue(forKey: now) ?? [] { live[key] = nil }
      }
      state.keys.expire(at: Timestamp(nanoseconds: now))
      if below(500) == 0 { state.keys.removeExpired(atMost: below(100)) }
      if step % 7001 == 0 { state = try await Self.state(Self.bytes(of: state)) }
      state.keys.expire(at: Timestamp(nanoseconds: now))
      let number = below(8 * limit)
      let key = String(repeating: "é", count: number % 50 == 0 ? 30 : 1) + "\(number)"
      let found = state.keys.record(of: key, at: Timestamp(nanoseconds: now))
      guard found?.response == live[key]?.response, state.keys.isFull() == (live.count >= limit)
      else { return #expect(Bool(false), "step \(step)") }
      if live.count >= limit { rejections += 1 }
      guard found == nil, live.count < limit else { continue }
      let end = now + UInt64([1, limit / 2, limit, limit, limit, limit][below(6)])
      let response = [UInt8](repeating: UInt8(below(256)), count: [0, 3, 128, 129][below(4)])
      state.keys.add(Self.record(until: end, index: step, response), for: key)
      live[key] = (end, response)
      ends[end, default: []].append(key)
    }
    #expect(rejections > 0)
  }

  @Test(
    "A key takes about 64 bytes, which a snapshot shares and expiry returns", arguments: [36, 200])
  func memory(length: Int) async throws {
    let (state, count) = (ServiceState(), length == 36 ? 40_000 : 4000)
    func key(_ number: Int) -> String {
      String(repeating: "k", count: length - 6) + "\(100_000 + number)"
    }
    state.keys.keysMax = 10_000_000
    for number in 1...count {
      state.keys.add(
        Self.record(until: UInt64(number) * 100_000, index: UInt64(number), []), for: key(number))
    }
    #expect(state.keys.byteCount <= 70 * count)
    let frozen = ServiceState.Frozen(state: state, machine: RecordingMachine())
    state.keys.add(Self.record(until: .max), for: "later")
    #expect(
      frozen.keys.pages.last?.block === state.keys.freeze().pages[frozen.keys.pages.count - 1].block
    )

    state.keys.expire(at: Timestamp(nanoseconds: UInt64(count) * 90_000))
    state.keys.removeExpired(atMost: .max)
    #expect(state.keys.count == count / 10 + 1 && state.keys.byteCount <= 20 * count)
    state.keys.expire(at: Timestamp(nanoseconds: .max))
    state.keys.removeExpired(atMost: .max)
    #expect(state.keys.byteCount == 0)

    let read = try await Self.state(Self.stored(frozen.write).readToEnd().bytes).keys
    #expect(read.count == count && read.record(of: key(1), at: .epoch) != nil)
  }

  @Test("Until the log names a limit, snapshots have version 1, and its keys stay valid afterwards")
  func versions() async throws {
    let (state, long) = (ServiceState(), String(repeating: "k", count: 37))
    for (time, key) in [(9, "a"), (7, "b"), (8, long)] as [(UInt64, String)] {
      state.keys.add(Self.record(until: time), for: key)
    }
    let first = try await Self.bytes(of: state)
    #expect(first[8] == 1 && first.count { $0 == UInt8(ascii: "k") } >= 37)
    let read = try await Self.state(first)
    #expect(read.keys.keysMax == nil && read.keys.freeze().pages.count == 1)
    read.keys.keysMax = 5
    for keys in [read.keys, try await Self.state(Self.bytes(of: read)).keys] {
      #expect(["a", "b", long].map { keys.record(of: $0, at: .epoch)?.expiry.time } == [9, 7, 8])
      #expect(keys.record(of: long + "k", at: .epoch) == nil)
    }
  }

  @Test("A snapshot of version 2 has the limit, and digests in place of long keys")
  func snapshot() async throws {
    let (state, long) = (ServiceState(), String(repeating: "k", count: 37))
    let locks = try await Self.bytes(of: state).dropFirst(9).dropLast(4)
    let golden =
      [UInt8](hex: "f69d454e564c50c1 02 03000000") + locks
      + [UInt8](
        hex: """
          32000000 11000000 ff a0024fd10b1611f45208a3c5e47d8b1b
          0500000000000000 0600000000000000 0700000000000000 01000000 01 00000000
          """)
    state.keys.keysMax = 3
    state.keys.add(Self.record(until: 5, index: 6), for: long)
    #expect(try await Self.bytes(of: state) == golden)
    let read = try await Self.state(golden).keys
    #expect(read.keysMax == 3 && read.record(of: long, at: .epoch)?.response == [1])
    for count in 9..<golden.count {
      await #expect(throws: (any Error).self) { try await Self.state(Array(golden.prefix(count))) }
    }
  }

  @Test(
    "The digest of a key is its BLAKE2b hash",
    arguments: [
      (128, "dc3a78294cf6c26d2ad9c8ba1c9b594a"), (129, "e48758c8b6f5e8722637b2781d4d24cd"),
      (256, "30889647ff5bbd4bea16b7ac25416e16"),
    ])
  func digest(length: Int, hash: String) {
    let key = [UInt8](repeating: UInt8(ascii: "k"), count: length)
    #expect(key.withUnsafeBytes(KeyDigest.of) == [UInt8](hex: "ff" + hash))
  }

  @Test("An envelope with a limit has flag 8, which needs a key and a limit in range")
  func envelope() throws {
    func bytes(flags: String, limit: String) -> [UInt8] {
      [UInt8](
        hex: """
          f69d454e564c50c1 \(flags) 0100000000000000 0200000000000000
          01000000 6b 0300000000000000 0400000000000000 \(limit)
          """)
    }
    let envelope = WriteEnvelope(
      .command(key: .init(text: "k", fingerprint: 3, lifetime: 4, keysMax: 5)), origin: 1, serial: 2
    )
    var (writer, reader) = (PayloadWriter(), PayloadReader(bytes(flags: "09", limit: "05000000")))
    envelope.write(to: &writer)
    #expect(writer.bytes == reader.bytes)
    #expect(try WriteEnvelope(from: &reader) == envelope)
    for (flags, limit) in [("08", "05000000"), ("0d", "05000000"), ("09", "00000000"), ("09", "")] {
      var reader = PayloadReader(bytes(flags: flags, limit: limit))
      #expect(throws: (any Error).self) { try WriteEnvelope(from: &reader) }
    }
  }

  @Test("Results, optionals and arrays of them are stored by their parts")
  func responses() throws {
    enum Coded: Error, Codable { case no }
    enum Plain: Error { case no }
    func check<Value>(_ value: Value, _ golden: String) throws {
      let coder = ResponseCoder<Value>.make()
      var (writer, reader) = (PayloadWriter(), PayloadReader([UInt8](hex: golden)))
      #expect(coder.encode(value, &writer) && writer.bytes == reader.bytes)
      #expect(try coder.decode(&reader).map { "\($0 as Any)" } == "\(value as Any)")
    }
    try check(5, "0105")
    try check(Result<Int, Plain>.success(5), "03 0105")
    try check(Result<Int?, Never>.success(nil), "03 01f6")
    try check(Result<Void, any Error>.success(()), "03 02")
    try check(Result<Int, Coded>.failure(.no), "04 01bf626e6fbfffff")
    try check(Result<Int, Coded>?.none, "05")
    try check(Result<Int, Coded>??.some(nil), "06 05")
    try check(Result<Result<Int, Plain>?, Coded>.success(.success(5)), "03 06 03 0105")
    try check([Result<Int, Plain>.success(1), .success(2)], "07 03 0101 07 03 0102 08")
    #expect(ResponseCoder<[Result<Int, Coded>?]>.make().uncodable == nil)
    #expect(ResponseCoder<Result<Int, Plain>?>.make().uncodable == Plain.self)
    #expect(!ResponseCoder<Result<(Int, Int), Plain>>.make().keepsErrors)
  }
}
