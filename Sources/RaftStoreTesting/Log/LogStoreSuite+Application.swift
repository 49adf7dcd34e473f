internal import Raft

extension LogStoreSuite {
  private static let same = "an entry is read as it was appended, whatever its payload is"

  /// Payloads of various kinds of applications.
  static let application: [StoreCase] = [
    StoreCase("Payloads may be any bytes, also text, JSON and invalid UTF-8", contract: same) {
      fixture in
      let payloads: [[UInt8]] = [
        [], [0], [0xFF], Array(repeating: 0, count: 300), Array(repeating: 0xFF, count: 300),
        Array("{\"set\": [\"k\u{E9}y\", null]}\r\n".utf8), Array("\u{0}\u{1}\u{7F}".utf8),
        [0xC3, 0x28, 0xED, 0xA0, 0x80], (0..<1000).map { UInt8(truncatingIfNeeded: $0 / 4) },
      ]
      for payload in payloads { fixture.append(payloads: [payload]) }
      fixture.append(payloads: payloads)
      try await fixture.expectContents()
      for index in 0..<fixture.model.next.rawValue {
        try await fixture.read(from: LogIndex(index), through: LogIndex(index))
      }
    },
    StoreCase("Entries with equal payloads stay separate entries", contract: same) {
      fixture in
      let payload = Array("the same".utf8)
      for count in [1, 3, 1] {
        fixture.append(payloads: Array(repeating: payload, count: count))
      }
      try await fixture.expectContents()
      fixture.truncate(after: 2)
      fixture.leader = LeaderID(term: 2, node: 1)
      fixture.append(payloads: [payload, payload])
      try await fixture.expectContents()
    },
    StoreCase("Payloads around the sizes of pages, blocks and megabytes are kept", contract: same) {
      fixture in
      for size in [512, 4096, 65_536, 1 << 20] {
        fixture.append(byteCounts: [size - 1, size, size + 1])
        fixture.append(byteCounts: [size])
      }
      try await fixture.expectContents()
      fixture.purge(through: 6)
      try await fixture.expectContents()
    },
    StoreCase("A chunk of many megabytes is read in parts of any size", contract: same) { fixture in
      fixture.append(byteCounts: (0..<90).map { 70_001 + $0 })
      let calls = try await fixture.readAll(from: 0, through: 89, byteLimit: 700_000)
      guard calls < 8 else {
        try await fixture.readAll(from: 0, through: 89, byteLimit: 1)
        return
      }
      throw ExpectationFailure(
        expected: "at least 8 calls to read six megabytes by about 700 000 bytes",
        found: "\(calls) calls")
    },
    StoreCase(
      "Entries of all kinds may be mixed, with and without payloads", contract: same
    ) { fixture in
      for round in 0..<4 {
        fixture.append(.blank)
        fixture.append(byteCounts: [round, 0, 700 * round])
        fixture.append(round % 2 == 0 ? Memberships.joint : Memberships.dropping)
        fixture.append(.session, byteCount: round)
        fixture.append(.withheld)
        fixture.append(.recovery, byteCount: 3)
      }
      try await fixture.expectContents()
      fixture.truncate(after: 20)
      fixture.purge(through: 9)
      try await fixture.expectContents()
    },
  ]
}

extension StoreFixture {
  /// Appends commands with these payloads, as one chunk.
  fileprivate func append(payloads: [[UInt8]]) {
    let bytes = payloads.flatMap(\.self)
    var ends: [UInt32] = []
    for payload in payloads { ends.append((ends.last ?? 0) + UInt32(payload.count)) }
    self.append(
      EntrySlice(
        EntryChunk(
          run: EntryRun(
            leader: self.leader, first: self.model.next, count: payloads.count,
            byteCount: bytes.count, kind: .command,
            timestamp: EntryFactory.timestamp(at: self.model.next)),
          bytes: bytes, ends: ends)))
  }
}
