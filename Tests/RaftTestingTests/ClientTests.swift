import RaftTesting
import Testing

@Suite(.timeLimit(.minutes(30))) struct ClientTests {
  @Test(arguments: [true, false]) func writesAndSubscribesOverAFailover(crashes: Bool) async throws
  {
    try await TestCluster.run(Alarms()) { cluster in
      try await cluster[1].transferLeadership(to: 1)
      let client = cluster.client()
      let events = try await client.events()
      async let names = events.prefix(2).reduce(into: [String]()) { $0.append($1.event) }
      try await client.write(Alarms.Set(name: "b", time: cluster.now + .seconds(3600)))
      if crashes { try await cluster.crash(1) } else { try await cluster.isolate(1) }
      // Also the call of a task that the test waits for lets the election's time pass.
      try await cluster.task { try await client.write(Alarms.Fire(name: "a", period: nil)) }.value
      try await cluster.advance(by: .seconds(3610))
      #expect(try await names == ["a", "b"])
    }
  }

  @Test func findsAGroupAndOutlastsItsLeaderAndAnUpgrade() async throws {
    try await TestCluster.runHosts(
      machine: { _ in Counter() }, servers: 4,
      body: { cluster in
        try await cluster[1].createGroup("a", on: [2, 3, 4])
        let client = cluster.client(group: "a")
        #expect(try await client.write(1) == 1)
        try await cluster.crash(cluster.leader(of: "a").member.id)
        #expect(try await client.write(2) == 3)
        for id in cluster.ids { try await cluster.upgrade(id) { _ in SecondCounter() } }
        #expect(try await client.write(4) == 7)
      })
  }

  @Test func givesUpWithoutAMajority() async throws {
    try await TestCluster.run(Counter()) { cluster in
      let (client, start) = (cluster.client(), cluster.now)
      for id: NodeID in [2, 3] { try await cluster.crash(id) }
      await #expect(throws: ClusterError.self) { try await client.write(1, within: .seconds(5)) }
      #expect(cluster.now == start + .seconds(5))
    }
  }
}
