import SensorFleetModel
import TestPace
import Testing

@Suite("Who may leave, and what is at risk")
struct DepartureTests {
  private static func ids(_ numbers: ClosedRange<UInt64>) -> [ServerID] {
    numbers.map { ServerID($0) }
  }

  /// A fleet of which some servers are lost.
  private static func fleet(
    of count: UInt64, lost: [UInt64], replicas: Int = 2
  ) throws -> FleetConfiguration {
    var fleet = try ConfigurationTests.fleet(of: count, shards: 4, replicas: replicas)
    for id in lost { try fleet.apply(.lost(ServerID(id), starts: 1), at: 300) }
    return fleet
  }

  @Test(
    "A server may leave if the other voters can still decide, whoever else is lost",
    arguments: 1...TestDepth.count(6, sample: 2) as ClosedRange<UInt64>)
  func majority(count: UInt64) throws {
    for lostCount in 0..<count {
      let lost = Array((count - lostCount + 1)...(count + 1)).dropLast()
      let fleet = try Self.fleet(of: count, lost: Array(lost))
      for id in 1...count {
        let rest = (1...count).filter { $0 != id }
        let serving = rest.filter { !lost.contains($0) }
        let waitReason = Departure.waitReason(
          to: ServerID(id), in: fleet, voters: Self.ids(1...count))
        #expect((waitReason == nil) == (serving.count > rest.count / 2 && !serving.isEmpty))
      }
    }
  }

  @Test("A server without a vote may leave if another one is in service")
  func withoutVote() throws {
    var fleet = try Self.fleet(of: 3, lost: [2])
    let id = ServerID(3)
    #expect(Departure.waitReason(to: id, in: fleet, voters: Self.ids(1...2)) == nil)
    try fleet.apply(.leave(ServerID(1)), at: 400)
    #expect(Departure.waitReason(to: id, in: fleet, voters: Self.ids(1...2)) != nil)
  }

  @Test("Nothing is at risk in a whole fleet of three")
  func nothing() throws {
    let condition = FleetCondition(
      of: try Self.fleet(of: 3, lost: []), voters: Self.ids(1...3))
    #expect(condition.risks == [])
    #expect(condition.moves == [])
  }

  @Test("Shards with too few replicas, missing votes and full disks are at risk; copies move")
  func risks() throws {
    var fleet = try Self.fleet(of: 3, lost: [3], replicas: 3)
    let full = [ServerID(2)]
    var condition = FleetCondition(
      of: fleet, voters: Self.ids(1...3), silent: [ServerID(3)], full: full)
    #expect(
      condition.risks == [
        "shards 0-3: 2 of 3 replicas",
        "server 3: 1 of 3 votes is missing until it is back, or leaves",
        "no server with a vote may fail: 2 of 3 respond, and the log needs 2",
        "server 2: the disk is full, and takes no readings",
      ])
    try fleet.apply(.started(ServerID(3), store: "store-3"), at: 400)
    condition = FleetCondition(of: fleet, voters: Self.ids(1...2))
    #expect(condition.risks.contains("server 3: in service without a vote"))
    #expect(condition.moves.contains("shard 0 is copied to server 3"))
  }

  @Test("A shard whose replicas are all lost names the server that must come back")
  func orphans() throws {
    let fleet = try Self.fleet(of: 2, lost: [1, 2], replicas: 1)
    let first = try #require(FleetCondition(of: fleet, voters: nil).risks.first)
    #expect(first.contains("no readings are stored or found until server"), "\(first)")
  }
}
