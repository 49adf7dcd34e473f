import RaftTesting
import Testing

@Suite struct HostTests {
  @Test func firesTheTimersOfGroupsAfterACrash() async throws {
    try await TestCluster.runHosts { _ in
      Alarms()
    } body: { cluster in
      let due = cluster.now + .seconds(3600)
      for name in ["a", "b"] {
        try await cluster[1].createGroup(name)
        try await cluster.follower(of: name).write(Alarms.Set(name: name, time: due))
      }
      try await cluster.crash(cluster.leader(of: "a").member.id)
      try await cluster.advance(by: .seconds(3600))
      for name in ["a", "b"] {
        let rings = try await cluster.follower(of: name).node.read(.local) { $0.rings }
        #expect(rings == [Alarms.Ring(name: name, time: due)])
      }
    }
  }

  @Test func emptiesAndUpgradesHosts() async throws {
    try await TestCluster.runHosts { _ in
      Counter()
    } body: { cluster in
      try await cluster.leader.createGroup("a")
      try await cluster.leader(of: "a").write(3)
      try await cluster.empty(2)
      #expect(try await cluster[2].group("a").read { $0.count } == 3)
      let upgraded = try await cluster.upgrade(1) { _ in SecondCounter() }
      for id: NodeID in [2, 3] { try await cluster.upgrade(id) { _ in SecondCounter() } }
      #expect(try await upgraded.follower(of: "a").write(-2) == 6)
    }
  }

  @Test func namesTheGroupThatDiffers() async {
    let text = await failure {
      try await TestCluster.runHosts(machine: {
        Counter(count: $0.group == "b" && $0.directory.contains("/3/groups/") ? 1 : 0)
      }) { cluster in
        for name in ["a", "b"] { try await cluster[1].createGroup(name) }
      }
    }
    #expect(text == "group 'b': server 3 differs from server 1 at state.count: 1 instead of 0")
  }
}
