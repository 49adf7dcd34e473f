import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

private struct Tally: ReplicatedState {
  struct Add: ReplicatedOperation {
    func apply(to tally: inout Tally, in step: Step<Tally>) { tally.count += 1 }
  }

  static let operations: Operations<Tally> = ["add": Add.self]
  var count = 0
}

@Suite("The leader's record of operations that ask for nothing")
struct RecordTests {
  @Test("A later write takes it along, and the last one goes alone", arguments: [true, false])
  func sharing(isAtLeader: Bool) async throws {
    try await TestCluster.run(Tally()) {
      $1.configuration.digestInterval = 0
    } body: { cluster in
      let leader = try await cluster.leader
      let server = try await isAtLeader ? leader : cluster.follower
      let application = try #require(leader.forwarding.application)
      var last = LogIndex(0)
      for _ in 0..<10 {
        try await server.write(Tally.Add())
        #expect(application.read { $0.confirmed ?? 0 } >= last)
        last = try #require(leader.node.metrics.lastLogID?.index)
        await cluster.clock.sleep(for: .milliseconds(300))
        #expect(leader.node.metrics.lastLogID?.index == last)
      }
      await cluster.clock.sleep(for: .milliseconds(700))
      #expect(application.read(\.confirmed) == last)
    }
  }

  @Test("Only a record that is applied postpones the next one, and from when it was proposed")
  func schedule() {
    let (schedule, start) = (RecordSchedule(), Instant(nanoseconds: 0))
    func at(_ milliseconds: Int) -> Instant { start + .milliseconds(milliseconds) }
    #expect(!schedule.isShared(at: at(500)))
    #expect(schedule.deadline(at: at(0), confirmed: 1) == at(900))
    #expect(!schedule.isShared(at: at(99)) && schedule.isShared(at: at(100)))
    schedule.noteProposed(through: 5, at: at(890), confirmed: 1)
    #expect(!schedule.isShared(at: at(900)))
    #expect(schedule.deadline(at: at(900), confirmed: 1) == at(900))
    #expect(schedule.deadline(at: at(950), confirmed: 5) == at(1790))
  }
}
