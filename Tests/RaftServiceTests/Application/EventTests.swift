import RaftTesting
import TestPace
import TestServers
import Testing

@Suite("Events")
struct EventTests {
  @Test("A subscriber resumes at another server, also at one that is behind (etcd-io/etcd#9775)")
  func resuming() async throws {
    try await TestCluster.run(Alarms()) {
      $1.configuration.entriesKept = 0
    } body: { cluster in
      let leader = try await cluster.leader
      try await leader.write(Alarms.Ring("before"))
      var events = try await leader.events().makeAsyncIterator()
      let behind = try await cluster.crash(.follower)
      for name in ["a", "b", "c"] { try await leader.write(Alarms.Ring(name)) }
      let first = try #require(try await events.next())
      #expect(first.event == "a")

      try await cluster.takeSnapshots()
      try await cluster.restart(behind)
      let rest = try await cluster[behind].events(after: first.position).take(2)
      #expect(rest.map(\.event) == ["b", "c"])
      #expect(try await leader.eventPosition() == rest.last?.position)

      try await cluster.stop(leader.node.id)
      for event in rest { #expect(try await events.next()?.position == event.position) }
      let error = await #expect(throws: ClusterError.self) { try await events.next() }
      #expect(error?.kind == .unavailable)
    }
  }

  @Test("A slow subscriber gets an error instead of a gap (etcd-io/etcd#10280)")
  func slowSubscriber() async throws {
    try await TestCluster.run(Alarms(), servers: 1) {
      $1.eventBytesMax = 500
    } body: { cluster in
      let server = try await cluster.leader
      var (slow, fast) = try await (
        server.events().makeAsyncIterator(), server.events().makeAsyncIterator()
      )
      for number in 0..<20 {
        try await server.write(Alarms.Ring("\(number)"))
        #expect(try await fast.next()?.event == "\(number)")
      }
      let error = await #expect(throws: ClusterError.self) { try await slow.next() }
      #expect(error?.kind == .eventsLost)
    }
  }

  @Test("A backup has timers, effects and events, but no later position (etcd-io/etcd#16028)")
  func backup() async throws {
    try await LoopbackSite.with { site in
      let (kept, undone, effects) = try await Self.write(to: site)
      let restore: @Sendable (NodeID, inout ServerOptions) -> Void = { $1.restore = site.file }
      try await TestCluster.run(Alarms(), configure: restore) { cluster in
        let server = try await cluster.follower
        #expect(try await server.pendingEffects(within: .generous).map(\.id) == effects)
        try await server.resumeEffects()
        // The position is rejected while it is ahead, and when another event has its number.
        for _ in 0..<2 {
          let error = await #expect(throws: ClusterError.self) {
            try await server.events(after: undone).take(1)
          }
          #expect(error?.kind == .eventsLost)
          try await cluster.advance(by: .seconds(7200))
        }
        #expect(try await server.events(after: kept).take(1).map(\.event) == ["timer"])
      }
    }
  }

  private static func write(to site: LoopbackSite) async throws
    -> (kept: EventPosition, undone: EventPosition, effects: [String])
  {
    try await TestCluster.run(Alarms(), servers: 1) { cluster in
      let server = try await cluster.leader
      try await server.write(Alarms.Arm(name: "timer", seconds: 3600))
      try await server.write(Alarms.Ring("kept"))
      let (kept, effects) = try await (server.eventPosition(), server.pendingEffects())
      try await server.backUp(to: site.file)
      try await server.write(Alarms.Ring("undone"))
      return (kept, try await server.eventPosition(), effects.map(\.id))
    }
  }
}
