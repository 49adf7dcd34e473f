import Raft
import RaftTesting
import Synchronization
import TestPace
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("The keys of callers last a day, within bounded memory")
struct KeyRetentionTests {
  private static func keyCount(at server: RaftServer<Entries>) -> Int {
    server.forwarding.applier.gauge.count.load(ordering: .relaxed)
  }

  private static func record(until time: UInt64, index: UInt64, length: Int = 1) -> KeyTable.Record
  {
    let response = [UInt8](repeating: 1, count: length)
    return .init(expiry: .init(time: time, index: index), fingerprint: 7, response: response)
  }

  @Test("A caller's key lasts a day, and a generated one ten minutes")
  func lifetimes() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let client: RaftClient<Entries> = cluster.client()
      #expect(try await client.write(1, key: "\u{1}order") == 1)
      #expect(try await cluster.follower.write(2, key: "other") == 2)
      #expect(try await client.write(3) == 3)
      try await cluster.advance(by: .seconds(23 * 3600))
      #expect(try Self.keyCount(at: cluster[1]) == 2)
      #expect(try await cluster[1].write(1, key: "\u{1}order") == 1)
      #expect(try await client.write(2, key: "other") == 2)
      try await cluster.advance(by: .seconds(2 * 3600))
      #expect(try Self.keyCount(at: cluster[1]) == 0)
    }
  }

  @Test("A flood evicts the oldest keys on all servers, and rejects no write")
  func flood() async throws {
    try await TestCluster.run(Entries()) {
      $1.keyCountMax = 2000
    } body: { cluster in
      // Each round has three times as many keys as may be retained.
      for round in 0..<5 {
        try await withThrowingDiscardingTaskGroup { writers in
          for number in 600 * round..<600 * (round + 1) {
            writers.addTask { try await cluster[1].write(number, key: "key \(number)") }
          }
        }
        try await cluster.advance(by: .seconds(540))
        _ = try await cluster[2].write(600 * round, key: "key \(600 * round)")
        #expect(try await cluster[2].read { $0.numbers.count } == 600 * (round + 1))
        try await cluster.advance(by: .seconds(720))
      }
      let counts: [Int] = try cluster.ids.map { try Self.keyCount(at: cluster[$0]) }
      #expect(Set(counts).count == 1 && counts[0] <= 200)
      #expect(try await cluster[3].write(0, key: "key 0") == 3001)
    }
  }

  @Test("On a host, a flood in one group leaves the keys of another")
  func host() async throws {
    try await Hosts.with(1) {
      $0.server.keyCountMax = 2000
    } body: { hosts in
      for name in ["quiet", "flooded"] { try await hosts[1].createGroup(name) }
      try await hosts.write(7, to: "quiet", at: 1, key: "kept")
      for number in 0..<600 {
        try await hosts.write(number, to: "flooded", at: 1, key: "\(number)")
      }
      try await hosts.advance(by: .seconds(3600))
      #expect(try await Self.keyCount(at: hosts[1].group("flooded")) <= 200)
      #expect(try await hosts.write(7, to: "quiet", at: 1, key: "kept") == 1)
    }
  }

  @Test(
    "An eviction removes exactly its range, however the keys lie in lanes and pages",
    arguments: 1...UInt64(3))
  func model(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let table = KeyTable()
    table.keysMax = 1_000_000
    var ends: [String: UInt64] = [:]
    for now in 1...UInt64(6000) {
      let time = Timestamp(nanoseconds: now)
      table.expire(at: time)
      let end: UInt64 = now + [50, 2000, 2000, 3000][Int(random.next() % 4)]
      table.add(Self.record(until: end, index: now, length: now % 9 == 0 ? 200 : 1), for: "\(now)")
      ends["\(now)"] = end
      guard now % 1000 == 0 else { continue }
      let spared: UInt64 = random.next() % 1500
      let last: UInt64 = now + random.next() % 3000
      table.evict(KeyEviction(sparedTime: spared, lastExpiry: .init(nanoseconds: last)), at: time)
      ends = ends.filter { $0.value > now && ($0.value <= now + spared || $0.value > last) }
      let live: [String] = (1...now).map { "\($0)" }.filter {
        table.record(of: $0, at: time)?.response.isEmpty == false
      }
      #expect(Set(live) == Set(ends.keys))
    }
  }

  @Test("The oldest large responses are discarded first, also if their keys last longer")
  func largeResponses() {
    let table = KeyTable()
    table.largeBytesMax = 1000
    for index in 1...UInt64(5) {
      table.add(Self.record(until: 1000 + index, index: index, length: 200), for: "\(index)")
    }
    table.add(Self.record(until: 10, index: 6, length: 200), for: "6")
    func kept() -> [Int] {
      (1...6).filter { table.record(of: "\($0)", at: .epoch)?.response.isEmpty == false }
    }
    #expect(kept() == [2, 3, 4, 5, 6])
    table.discardResponses(
      beyond: 0, expiringIn: Timestamp(nanoseconds: 100)...Timestamp(nanoseconds: 1003))
    #expect(kept() == [4, 5, 6])
  }

  @Test("An eviction has the form 34")
  func format() throws {
    let eviction = KeyEviction(sparedTime: 3, lastExpiry: Timestamp(nanoseconds: 4))
    let envelope = WriteEnvelope(.keyEviction(eviction), origin: 1, serial: 2)
    let golden = [UInt8](
      hex: "f69d454e564c50c1 22 0100000000000000 0200000000000000 0300000000000000 0400000000000000"
    )
    var writer = PayloadWriter()
    envelope.write(to: &writer)
    var reader = PayloadReader(golden)
    #expect(try writer.bytes == golden && WriteEnvelope(from: &reader) == envelope)
  }
}
