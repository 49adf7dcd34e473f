import RaftJSON
import SensorFleetModel
import Testing

@Suite("Giving up lost shards")
struct AbandonTests {
  @Test("Only lost shards begin again; that is recorded, and their last holder can leave")
  func abandon() throws {
    var fleet = try ConfigurationTests.fleet(of: 5)
    let (first, last) = (fleet.shards[0].inSync[0], fleet.shards[0].inSync[1])
    #expect(throws: FleetRejection.self) { try fleet.apply(.abandon(last), at: 101) }
    for id in [first, last] { try fleet.apply(.lost(id, starts: 1), at: 102) }
    #expect(throws: FleetRejection.self) { try fleet.apply(.abandon(first), at: 103) }
    #expect(throws: FleetRejection.self) { try fleet.apply(.leave(last), at: 103) }
    let before = fleet
    try fleet.apply(.abandon(last), at: 104)
    for (old, new) in zip(before.shards, fleet.shards) {
      let isLost = old.primary == nil
      #expect(
        fleet.isAbandoned(old.shard, endingAt: LogPoint(sequence: 1, epoch: old.epoch)) == isLost)
      guard isLost else { continue }
      #expect(!fleet.isAbandoned(new.shard, endingAt: LogPoint(sequence: 1, epoch: new.epoch)))
      #expect(new.tenure == old.epoch.next && new.inSync.count == 2 && new.primary != nil)
    }
    #expect(fleet.abandoned.map(\.assignment.shard) == before.shards(lostWith: last))
    let texts = [before, fleet].map { String(decoding: $0.bytes, as: UTF8.self) }
    #expect(texts.map { $0.contains(#""abandoned":[{"#) } == [false, true])
    #expect(try FleetConfiguration(json: JSONDocument(fleet.bytes).root) == fleet)
    try fleet.apply(.leave(last), at: 105)
  }

  @Test("The command has its golden text")
  func golden() throws {
    let text = #"{"command":"abandon","server":3}"#
    var writer = JSONWriter()
    writer.write(FleetCommand.abandon(ServerID(3)))
    #expect(writer.finish() == Array(text.utf8))
    #expect(try FleetCommand(json: JSONDocument(text).root) == .abandon(ServerID(3)))
  }
}
