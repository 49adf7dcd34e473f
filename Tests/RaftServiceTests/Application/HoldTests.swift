import RaftCommandLine
import RaftTesting
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Effects that are paused, or held after a restore")
struct HoldTests {
  private typealias Charge = Checkout.Charge

  /// Runs a body with the backup of a cluster in which this operation is the last write.
  private static func withBackup(after act: Checkout.Act, _ body: (String) async throws -> Void)
    async throws
  {
    let directory = try TemporaryDirectory(prefix: "raft-hold-")
    defer { directory.remove() }
    let path: String = directory.path + "/backup"
    try await TestCluster.run(Checkout(), servers: 1) { cluster in
      try await cluster[1].write(act)
      try await cluster[1].backUp(to: path)
    }
    try await body(path)
  }

  @Test("A pause outlasts a stop of all servers, and lets a running attempt end")
  func pause() async throws {
    try await Checkout.run { cluster, provider in
      try await cluster.charge(Charge(name: "running", seconds: 5))
      try await cluster.wait { provider.calls == ["running"] }
      try await cluster.follower.pauseEffects()
      try await cluster.charge(Charge(name: "waiting"))
      #expect(try await cluster.ends(after: 60) == ["running succeeded 1"])
      for id in cluster.ids { try await cluster.stop(id) }
      for id in cluster.ids { try await cluster.restart(id) }
      #expect(try await cluster.ends(after: 60) == ["running succeeded 1"])
      #expect(try await cluster[1].prometheusText.contains("raft_effects_held 1\n"))

      try await cluster.follower.resumeEffects()
      #expect(try await cluster.ends(after: 1).last == "waiting succeeded 1")
      #expect(try await cluster[1].prometheusText.contains("raft_effects_held 0\n"))
    }
  }

  @Test("The pause of a queue holds up no other")
  func queue() async throws {
    try await Checkout.run { cluster, provider in
      for queue in ["a", "b"] { try await cluster[1].pauseEffects(queue: queue) }
      try await cluster.charge(
        Charge(name: "a", queue: "a"), Charge(name: "b", queue: "b"), Charge(name: "c"))
      #expect(try await cluster.ends(after: 60) == ["c succeeded 1"])
      try await cluster[1].resumeEffects(queue: "b")
      #expect(try await cluster.ends(after: 60).count == 2 && provider.calls == ["c", "b"])
    }
  }

  @Test("A restored cluster serves calls, and holds its work until it is resumed once")
  func restore() async throws {
    try await Self.withBackup(after: .charge([Charge(name: "old")])) { path in
      try await Checkout.run {
        $1.restore = path
      } _: { cluster, provider in
        func warningCount() -> Int {
          cluster.logRecords.count { $0.message == "effects and timers are held since a restore" }
        }
        try await cluster[1].write(Checkout.Act.later(Charge(name: "new")))
        try await cluster.restart(cluster.crash(.leader))
        #expect(try await cluster.ends(after: 60).isEmpty && provider.calls.isEmpty)
        #expect(try await cluster[1].pendingTimers().count == 1)
        #expect(warningCount() > 0)

        try await cluster[2].resumeEffects()
        #expect(try await cluster.ends(after: 1) == ["new succeeded 1", "old succeeded 1"])
        let formerCount: Int = warningCount()
        for id in cluster.ids { try await cluster.crash(id) }
        for id in cluster.ids { try await cluster.restart(id) }
        try await cluster.charge(Charge(name: "later"))
        #expect(try await cluster.ends(after: 60).count == 3)
        #expect(warningCount() == formerCount)
      }
    }
  }

  @Test(
    "A restore holds nothing if it is told so, or if nothing is pending", arguments: [true, false])
  func withoutHold(resumes: Bool) async throws {
    try await Self.withBackup(after: .charge(resumes ? [Charge(name: "old")] : [])) { path in
      try await Checkout.run(servers: 1) {
        $1.restore = path
        $1.resumesAfterRestore = resumes
      } _: { cluster, provider in
        try await cluster.charge(Charge(name: "new"))
        #expect(try await cluster.ends(after: 5).count == (resumes ? 2 : 1))
      }
    }
  }

  @Test("Only a timer that is due at the restore begins a hold", arguments: [9, 10])
  func dueTimer(seconds: Int) {
    var state = ApplicationState()
    let timer = Action.schedule([], at: .epoch + .seconds(10), id: nil)
    state.apply(Cause(index: 1, time: .epoch, actions: [timer]))
    state.holdPendingWork(restoredAt: .epoch + .seconds(seconds))
    #expect(state.holds.isAfterRestore == (seconds == 10))
  }

  @Test("Beside release 0.7.0, a pause is rejected")
  func olderRelease() async throws {
    try await Checkout.run { cluster, _ in
      try cluster[3].forwarding.versions[3] = 8
      await expectError(.unsupported) { try await cluster[3].pauseEffects() }
      try cluster[3].forwarding.versions[3] = ServiceState.version
    }
  }

  @Test("Holds have the bytes of version 9, in entries and snapshots")
  func format() async throws {
    let entries: [(ApplicationEntry, String)] = [
      (.pause(queue: "q"), "0b 01 01000000 71"), (.resume(queue: nil), "0c 00"),
    ]
    for (entry, hex) in entries {
      var writer = PayloadWriter()
      writer.write(entry)
      var reader = PayloadReader(writer.bytes)
      #expect(try writer.bytes == [UInt8](hex: hex) && reader.readApplicationEntry() == entry)
    }
    var state = ServiceState()
    state.application = ApplicationState()
    state.application?.holds.isAfterRestore = true
    state.application?.holds.pause("q")
    let frozen = ServiceState.Frozen(state: state, machine: RecordingMachine())
    let written: [UInt8] = try await KeyTableTests.stored(frozen.write).readToEnd().bytes
    let end = [UInt8](hex: "00 01 05000000 01000000 71 00000000")
    #expect(written[8] == 9 && Array(written.suffix(end.count)) == end)
    let read = try await ServiceState.read(
      from: KeyTableTests.meta(hasEnvelopes: false),
      KeyTableTests.stored { try await $0.write(written) })
    let holds: HoldSummary? = read.state.application.flatMap { HoldSummary($0.holds) }
    #expect(holds?.isAfterRestore == true && holds?.pausesAll == false && holds?.queues == ["q"])
  }
}
