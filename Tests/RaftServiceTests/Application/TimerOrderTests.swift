import RaftTesting
import TestPace
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Timers fire in the order of their times")
struct TimerOrderTests {
  private typealias State = Agenda<CancellingBuild>

  /// A periodic timer, and others between its times.
  private static func plan(others: Int) -> State.Plan {
    let periodic = AgendaItem(name: "periodic", delay: 1000, repetitions: 8)
    return State.Plan(
      items: [periodic] + (0..<others).map { AgendaItem(name: "\($0)", delay: 8500 - 11 * $0) })
  }

  @Test(
    "After downtime, also those that overdue timers set, and while a server stays down",
    arguments: TestDepth.cases([1, 100, 600], sample: [1, 100]), [2, 3])
  func downtime(others: Int, returning: Int) async throws {
    try await TestCluster.run(State()) { cluster in
      try await cluster.leader.write(Self.plan(others: others))
      for id in cluster.ids { try await cluster.crash(id) }
      try await cluster.advance(by: .seconds(20))
      for id in cluster.ids.prefix(returning) { try await cluster.restart(id) }
      try await cluster.advance(by: .seconds(20))
      let times = try await cluster.follower.read { $0.times }
      #expect(times.count == others + 9 && times == times.sorted())
      // A few timers do not end the rollback.
      #expect(
        try cluster[1].forwarding.application?.read(\.version.rawValue) == (others == 1 ? 5 : 6))
    }
  }

  @Test("A backlog puts nothing into the log that a member of 0.5.0 cannot read")
  func olderRelease() async throws {
    try await TestCluster.stage(State()) { cluster in
      func start() async throws {
        for number in 1...3 {
          let server = try await cluster.start(number, as: NodeID(UInt64(number)))
          server.forwarding.versions[server.node.id] = number == 1 ? 6 : 5
        }
        try await cluster.waitUntilReady()
      }
      try await start()
      try await cluster[1].write(Self.plan(others: 500))
      for id in cluster.ids { try await cluster.crash(id) }
      try await cluster.advance(by: .seconds(20))
      try await start()
      try await cluster.advance(by: .seconds(20))
      #expect(try await cluster[1].read { $0.times.count } == 509)
      #expect(try cluster[1].forwarding.application?.read(\.version.rawValue) == 5)
    }
  }

  @Test("A write that is in flight when a timer is due can precede it, or cancel it")
  func writeInFlight() async throws {
    try await TestCluster.run(State()) { cluster in
      let leader = try await cluster.leader
      let items = ["late", "cancelled"].map { AgendaItem(name: $0, delay: 80) }
      try await leader.write(State.Plan(items: items))
      _ = try await leader.eventPosition()
      for id in cluster.ids where id != leader.node.id { try await cluster.isolate(id) }
      let write = cluster.task {
        try await leader.write(
          State.Plan(items: [AgendaItem(name: "early", delay: 1)], cancels: "cancelled"))
      }
      try await cluster.advance(by: .milliseconds(150))
      try await cluster.heal()
      try await cluster.wait(for: write)
      try await cluster.advance(by: .seconds(10))
      #expect(try await leader.read { $0.names } == ["early", "late"])
    }
  }
}
