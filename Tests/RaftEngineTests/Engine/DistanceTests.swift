import RaftEngine
import Testing

@Suite("The automatic window")
struct DistanceTests {
  private static let own = LeaderID.led(1, by: 1)

  /// A leader whose only peer has responded to its first append after this many milliseconds.
  private static func leader(roundTrip: Int64, window: Int = 0, overlaps: Bool = true) throws
    -> Fixture
  {
    var configuration = EngineConfiguration.withoutPreVote
    configuration.appendWindow = window
    (configuration.electionTimeoutMin, configuration.electionTimeoutMax) = (1 << 30, 1 << 31)
    var leader = Fixture.elected(of: .voters(1, 2), configuration: configuration)
    _ = leader.flush()
    leader.time += roundTrip
    var sent = try #require(leader.sent[2])
    sent.overlaps = overlaps
    _ = leader.step(.appendResponded(.matched(through: leader.engine.log.last), sent))
    return leader
  }

  private static func heartbeats(_ instructions: [Instruction]) -> [AppendHeader] {
    instructions.compactMap {
      if case .sendHeartbeat(_, _, let header) = $0 { header } else { nil }
    }
  }

  @Test(
    "Appends overlap by the round trip, unless the window is given or the connection cannot",
    arguments: [
      (0, 0, true, 1), (2, 0, true, 20), (150, 0, true, 512), (20, 0, false, 1), (20, 1, true, 1),
      (0, 3, true, 3),
    ] as [(Int64, Int, Bool, Int)])
  func window(roundTrip: Int64, window: Int, overlaps: Bool, expected: Int) throws {
    var leader = try Self.leader(roundTrip: roundTrip, window: window, overlaps: overlaps)
    #expect((0..<600).reduce(0) { sum, _ in sum + leader.propose().appends.count } == expected)
  }

  @Test("A far peer learns of a commit while later appends are in flight")
  func commit() throws {
    var leader = try Self.leader(roundTrip: 20)
    _ = leader.propose()
    let first = try #require(leader.sent[2])
    _ = (leader.propose(), leader.flush())
    leader.time += 20
    let reported = leader.step(.appendResponded(.matched(through: Self.own.at(2)), first))
    #expect(Self.heartbeats(reported).map(\.committed) == [Self.own.at(2)])
  }

  @Test("A read does not wait for a far voter's earlier round, and that round does not confirm it")
  func reads() throws {
    var leader = try Self.leader(roundTrip: 32)
    _ = leader.step(.elapsed)
    let (early, late) = (leader.nextRequestID(), leader.nextRequestID())
    #expect(Self.heartbeats(leader.step(.readRequested(.readIndex, early))).count == 1)
    let first = try #require(leader.sent[2])
    leader.time += 1
    #expect(leader.step(.readRequested(.readIndex, late)) == [])
    leader.time += 1
    #expect(leader.engine.deadline == leader.now)
    #expect(Self.heartbeats(leader.step(.elapsed)).count == 1)
    #expect(leader.engine.deadline > leader.now.advanced(byNanoseconds: 10 * milliseconds))
    leader.time += 30
    let response = Input.appendResponded(.matched(through: Self.own.at(1)), first)
    #expect(leader.step(response).responses.count == 1)
    #expect(leader.acknowledge(2).responses.count == 1)
  }

  @Test(
    "A sender with a backlog fills the path, and keeps its queue short",
    arguments: [1, 20, 150] as [Int64], [500, 10_000, 200_000] as [Int64])
  func bandwidth(roundTrip: Int64, bytesPerMillisecond: Int64) {
    let size = 32 << 10
    let passage = Int64(size) * milliseconds / bytesPerMillisecond
    var path = PeerFlowControl()
    path.responded(to: Instant(nanoseconds: 0), at: Instant(nanoseconds: roundTrip * milliseconds))
    var flights: [(sent: Instant, responded: Instant, bytes: Int)] = []
    var (now, free) = (Instant(nanoseconds: 0), Instant(nanoseconds: 0))
    var (delivered, longest): (Int64, Int64) = (0, 0)
    while now.nanoseconds < 4000 * milliseconds {
      while flights.count * size < path.byteLimit {
        free = max(free, now).advanced(byNanoseconds: passage)
        let responded = free.advanced(byNanoseconds: roundTrip * milliseconds)
        flights.append((now, responded, (flights.count + 1) * size))
      }
      let flight = flights.removeFirst()
      now = flight.responded
      path.delivered(flight.bytes, since: flight.sent, at: now, slack: 20 * milliseconds)
      guard now.nanoseconds > 3000 * milliseconds else { continue }
      delivered += Int64(size)
      longest = max(longest, flight.sent.nanoseconds(to: now))
    }
    #expect(delivered >= 900 * bytesPerMillisecond)
    #expect(longest <= (2 * roundTrip + 20) * milliseconds + 2 * passage)
  }

  @Test("Appends shrink while they time out, and grow again although the peer's disk is slow")
  func lengths() throws {
    var leader = try Self.leader(roundTrip: 2)
    func propose() { _ = leader.step(.proposed(count: 100, byteCount: 1 << 20, timestamp: .epoch)) }
    propose()
    var lengths = [leader.engine.appendBytesMax(to: 2)]
    for _ in 0..<4 {
      leader.advance(by: 1000)
      lengths.append(leader.engine.appendBytesMax(to: 2))
      _ = leader.acknowledge(2, through: Self.own.at(1))
    }
    #expect(lengths == [512, 256, 128, 64, 64].map { $0 << 10 })
    var path = PeerFlowControl()
    path.lost()
    path.responded(to: leader.now, at: leader.now)
    let synced = leader.now.advanced(byNanoseconds: 50 * milliseconds)
    path.delivered(path.byteLimit, since: leader.now, at: synced, slack: 250 * milliseconds)
    #expect(path.byteLimit > 1 << 20)
  }

  @Test("A round trip that has grown counts after two periods, and one late response does not")
  func change() {
    var path = PeerFlowControl()
    func respond(at second: Int64, after time: Int64) -> Int {
      let now = Instant(nanoseconds: second * 1000 * milliseconds)
      path.responded(to: now.advanced(byNanoseconds: -time * milliseconds), at: now)
      return path.window
    }
    #expect([respond(at: 0, after: 0), respond(at: 1, after: 900)] == [1, 1])
    #expect([respond(at: 5, after: 30), respond(at: 10, after: 40)] == [1, 300])
    #expect(respond(at: 11, after: 0) == 1)
  }
}
