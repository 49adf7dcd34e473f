import Raft
import RaftCoordination
import Testing

@testable import RaftCluster

@Suite("Envelopes, idempotency keys and coded values")
struct ServiceFormatTests {
  private static func record(until time: UInt64, bytes: Int = 1) -> KeyTable.Record {
    KeyTable.Record(
      expiry: .init(time: time, index: time), fingerprint: 7,
      response: [UInt8](repeating: 1, count: bytes))
  }

  @Test("An envelope has the bytes of version 1, and none of its prefixes is one")
  func envelope() throws {
    let golden = [UInt8](
      hex: """
        f69d454e564c50c1 03 0100000000000000 0200000000000000
        01000000 6b 0300000000000000 0400000000000000 01000000 6c 0500000000000000
        """)
    let envelope = WriteEnvelope(
      .command(
        key: .init(text: "k", fingerprint: 3, lifetime: 4), fence: .init(name: "l", token: 5)),
      origin: 1, serial: 2)
    var (writer, reader) = (PayloadWriter(), PayloadReader(golden))
    envelope.write(to: &writer)
    #expect(writer.bytes == golden)
    #expect(try WriteEnvelope(from: &reader) == envelope)
    for count in 0..<golden.count {
      var reader = PayloadReader(golden.prefix(count))
      #expect(throws: (any Error).self) { try WriteEnvelope(from: &reader) }
    }
  }

  @Test(
    "Thirteen values of the byte after the mark are envelopes, and each is written as it was read")
  func forms() throws {
    let (key, limit) = ("01000000 6b 0300000000000000 0400000000000000", "05000000")
    let (fence, stamp) = ("01000000 6c 0500000000000000", "0700000000000000 0200000000000000")
    let renewal =
      "01 bf6572656e6577bf646e616d65616c65636c61696d09656c656173659f001b0de0b6b3a7640000ffffff"
    let bodies: [UInt8: String] = [
      0: "", 1: key, 2: fence, 3: key + fence, 4: renewal, 9: key + limit, 11: key + limit + fence,
      12: renewal, 32: stamp, 33: "", 34: stamp, 64: stamp + "00", 128: "02" + stamp,
    ]
    for form in UInt8.min...UInt8.max {
      for body in bodies[form].map({ [$0] }) ?? Array(bodies.values) {
        let bytes =
          [UInt8](hex: "f69d454e564c50c1") + [form]
          + [UInt8](hex: "0100000000000000 0200000000000000" + body)
        var (reader, writer) = (PayloadReader(bytes), PayloadWriter())
        (try? WriteEnvelope(from: &reader))?.write(to: &writer)
        #expect(writer.bytes == (bodies[form] == nil ? [] : bytes), "form \(form)")
      }
    }
  }

  @Test("The extension of a lease has the bytes of version 1")
  func leaseExtension() throws {
    let golden = [UInt8](
      hex: """
        f69d454e564c50c1 0c 0000000000000000 0000000000000000
        01 bf6572656e6577bf646e616d65616c65636c61696d09656c656173659f001b0de0b6b3a7640000ffffff
        """)
    let envelope = WriteEnvelope(.leaseExtension(.renew(name: "l", claim: 9, lease: .seconds(1))))
    var (writer, reader) = (PayloadWriter(), PayloadReader(golden))
    envelope.write(to: &writer)
    #expect(writer.bytes == golden)
    #expect(try WriteEnvelope(from: &reader) == envelope)
  }

  @Test("The entries of a comparison and the notice of an undo have the bytes of version 1")
  func comparison() throws {
    let digest = LoggedDigest(
      index: 3, value: 4, build: 5, coverage: StateCoverage(keys: [7, 6], unorderedArrays: 8))
    let writer: String = "0000000000000000 0000000000000000"
    let cases: [(body: WriteEnvelope.Body, hex: String)] = [
      (.undoNotice, "21 \(writer)"),
      (.comparison(.request), "20 \(writer) ffffffffffffffff 0100000000000000"),
      (
        .comparison(.digest(digest)),
        """
        20 \(writer) ffffffffffffffff 0200000000000000 0300000000000000 0400000000000000 0500000000000000
        01 0800000000000000 0200 06000000 07000000
        """
      ),
    ]
    for (body, hex) in cases {
      let golden = [UInt8](hex: "f69d454e564c50c1 " + hex)
      var (writer, reader) = (PayloadWriter(), PayloadReader(golden))
      WriteEnvelope(body).write(to: &writer)
      #expect(writer.bytes == golden)
      #expect(try WriteEnvelope(from: &reader) == WriteEnvelope(body))
    }
  }

  @Test("An entry with a change has the bytes of version 1")
  func changeEntry() throws {
    let envelope = "f69d454e564c50c1 00 0100000000000000 0200000000000000"
    let golden = [UInt8](
      hex: """
        f69d454e564c50c1 10 0900000000000000 0700000000000000 0500000000000000 01000000 aa
        05000000 b1b2b3b4b5 00 01000000 \(envelope) 01 01000000 \(envelope) 02 01000000 \(envelope)
        80 01000000 01000000 \(envelope)
        03 2a000000 f69d454e564c50c1 40 0000000000000000 0000000000000000
        0300000000000000 0400000000000000 00
        """)
    var reader = PayloadReader(golden)
    let entry = try #require(try ChangeEntry(from: &reader))
    #expect(entry.bytes == golden && ChangeEntry.placeholder == Array(golden[..<9]))
    #expect(entry.number == 9 && entry.previous == 7 && entry.time.nanoseconds == 5)
    #expect(entry.part == [0xAA] && entry.responses.count == 5)
    #expect(entry.writes.map(\.kind) == [.ran, .repeated, .failed, .ran, .coordination])
    #expect(entry.writes.map(\.actionsLength) == [0, 0, 0, 1, 0])
  }

  @Test("The keys of the metadata in stored memberships keep their names")
  func metadataKeys() {
    #expect([Member.zoneKey, Member.learnerKey] == ["raft.zone", "raft.learner"])
    #expect(Member.preferredLeaderKey == "raft.preferred-leader")
    #expect(Member.clusterNameKey == "raft.cluster-name")
  }

  @Test("A snapshot of version 1 has its locks and keys before the machine's bytes")
  func snapshot() async throws {
    let golden = [UInt8](
      hex: """
        f69d454e564c50c1019700000001bf656c6f636b73bf656c6f636b739fbf646e616d65616c677065726d6974
        730166636c61696d739fbf666e756d62657209656f776e6572616f656c656173651a3b9aca0063656e641a3b
        9aca0065746f6b656e0affffffff6474696d6500646c6173740aff6474726565bf67656e74726965739fff67
        686973746f72799fff687265766973696f6e0069666f72676f7474656e00ffff22000000010000006b050000
        000000000005000000000000000700000000000000010000000100000000ab
        """)
    let meta = try KeyTableTests.meta()
    let context = ApplyContext(logID: meta.lastLogID, timestamp: .epoch)
    var (state, tape) = (ServiceState(), RecordingMachine())
    _ = state.coordination.apply(.acquire(.init("l", by: "o", lease: .seconds(1))), in: context)
    state.keys.add(Self.record(until: 5), for: "k")
    _ = tape.apply([0xAB], in: context)
    let written = try await KeyTableTests.stored(
      ServiceState.Frozen(state: state, machine: tape).write)
    #expect(try await written.readToEnd().bytes == golden)

    let (read, rest) = try await ServiceState.read(
      from: meta, KeyTableTests.stored { try await $0.write(golden) })
    #expect(read.coordination.holders(of: "l", at: .epoch).map(\.owner) == ["o"])
    #expect(read.keys.record(of: "k", at: .epoch)?.response == [1])
    #expect(try await rest.readToEnd().bytes == [0xAB])
  }

  @Test("Keys expire and are limited; the oldest large responses go first, and their keys stay")
  func keyTable() {
    let table = KeyTable()
    (table.keysMax, table.largeBytesMax) = (6, 1000)
    for time: UInt64 in 1...5 { table.add(Self.record(until: time, bytes: 250), for: "\(time)") }
    table.add(Self.record(until: 6, bytes: 251), for: "6")
    #expect(table.isFull())
    let sizes = (1...6).map { table.record(of: "\($0)", at: .epoch)?.response.count }
    #expect(sizes == [0, 250, 250, 250, 250, 0])
    #expect(table.record(of: "2", at: Timestamp(nanoseconds: 2)) == nil)
    table.expire(at: Timestamp(nanoseconds: 1))
    #expect(!table.isFull())
  }

  @Test("IDs, members and errors are Codable")
  func codable() throws {
    func check<Value: Codable & Equatable>(_ value: Value) throws {
      #expect(try [UInt8](encoding: value).decoded() == value)
    }
    let member = Member(
      id: 2, address: "a:1", metadata: ["k": "v"], incarnation: Incarnation(.max), role: .witness)
    try check(member)
    try check(Vote(leader: LeaderID(term: 3, node: 2), isCommitted: true))
    try check(ClusterID(high: .max, low: 1, generation: 2))
    try check(ServerState.allCases)
    try check(WriteError.notLeader(LeaderHint(id: 2, member: member)))
    try check(ReadError.stopped(.storage(StorageError(.full, "full"))))
    try check(MembershipChangeError.inProgress(committed: nil, effective: LogID("T1-N2.3")))
    try check(ClusterError(.keyReused, "text"))
    #expect([UInt8](encoding: NodeID(7)) == [UInt8](encoding: UInt64(7)))
    #expect(throws: DecodingError.self) { try [UInt8](encoding: "x").decoded(as: ClusterID.self) }
  }
}

extension [UInt8] {
  init(hex: String) {
    let digits = hex.compactMap(\.hexDigitValue)
    self = stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
  }
}
