import RaftService
import TestPace
import Testing

@Suite("An idle client", .timeLimit(.minutes(30)))
struct IdleClientTests {
  @Test("It does not slow down a test that skips a year")
  func year() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let client = cluster.client()
      try await client.write(1)
      let before = cluster.now
      // With a stop for each of its greetings, this would outlast the time limit.
      try await cluster.advance(by: .seconds(365 * 86400))
      #expect(try await client.write(2) == 2 && cluster.now > before)
    }
  }

  @Test(
    "It follows when all servers are replaced, also if the former ones keep running",
    arguments: [true, false])
  func replacement(areStopped: Bool) async throws {
    try await TestCluster.run(Entries()) { cluster in
      let client = cluster.client()
      #expect(try await client.write(1) == 1)
      for id in cluster.ids {
        let new = try await cluster.add()
        await cluster.clock.sleep(for: .seconds(12))
        try await cluster[new].removeMember(id)
        if areStopped { try await cluster.stop(id) }
      }
      await cluster.clock.sleep(for: .seconds(12))
      for id in cluster.running where id.rawValue <= 3 { try await cluster.stop(id) }
      #expect(try await client.write(2) == 2)
    }
  }
}
