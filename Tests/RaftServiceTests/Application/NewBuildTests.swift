import RaftConcurrency
import RaftTesting
import Testing

@testable import RaftCluster

@Suite("An effect has one ID, and what is finished stays finished")
struct NewBuildTests {
  private typealias First = Shop<FirstBuild>

  private static func upgrade<Build: ShopBuild>(to _: Build.Type) async throws {
    let receiver = Receiver()
    try await TestCluster.run(First(), alongside: receiver.work()) { cluster in
      cluster.allowMistakes()
      try await cluster[1].write(First.Order(name: "a"))
      try await cluster[2].write(First.Order(name: "b", delay: 1))
      try await cluster[3].write(First.Order(name: "c"))
      try await cluster.advance(by: .seconds(5))
      let (sent, position) = (receiver.effects, try await cluster[2].eventPosition())
      #expect(sent.count == 6)
      // This one replays its log.
      let new = try await cluster.upgrade(2, to: Shop<Build>(), alongside: receiver.work())
      try await new[2].transferLeadership(to: 2)
      try await new.advance(by: .seconds(30))
      #expect(receiver.effects == sent)
      #expect(try await new[2].read { $0.orders } == ["a", "c", "b"])
      #expect(try await new[2].eventPosition() == position)
      #expect(try await new[2].events(after: .start).take(6).map(\.event).sorted() == sent.sorted())
      #expect(try await new[2].status.warnings.contains { $0.contains("asks for other") })
    }
  }

  @Test("A build that drops, adds or changes effects sends no old one", arguments: [true, false])
  func changedBuild(drops: Bool) async throws {
    try await drops
      ? Self.upgrade(to: BuildWithoutMail.self) : Self.upgrade(to: BuildWithNotice.self)
  }

  @Test("A build adds no effects to the last commands before an orderly stop")
  func lastCommands() async throws {
    enum Silent: ShopBuild {
      static func effects(of order: String) -> [String] { [] }
    }
    let receiver = Receiver()
    try await TestCluster.run(Shop<Silent>(), servers: 2) { cluster in
      cluster.allowMistakes()
      try await cluster[2].transferLeadership(to: 2)
      try await cluster[2].write(Shop<Silent>.Order(name: "a"))
      let new = try await cluster.upgrade(2, to: First(), alongside: receiver.work())
      try await new[2].transferLeadership(to: 2)
      try await new[2].write(First.Order(name: "b"))
      try await new.advance(by: .seconds(5))
      #expect(receiver.effects.sorted() == ["charge b", "mail b"])
    }
  }

  @Test(
    "The next leader goes on with the effects of the former, although its own have another order")
  func unsteady() async throws {
    let receiver = Receiver()
    let work: @Sendable (RaftServer<Shop<UnsteadyBuild>>) async throws -> Void = receiver.work {
      await $1.sleep(for: .seconds(1))
    }
    try await TestCluster.run(Shop<UnsteadyBuild>(), alongside: work) { cluster in
      cluster.allowMistakes()
      try await cluster.leader.write(Shop<UnsteadyBuild>.Order(name: ""))
      try await cluster.wait { receiver.effects.count == 32 }
      try await cluster.crash(.leader)
      try await cluster.wait { try await cluster.leader.pendingEffects().isEmpty }
      #expect(Set(receiver.effects).count == 40)
      #expect(Set(zip(receiver.ids, receiver.effects).map { "\($0) \($1)" }).count == 40)
    }
  }

  @Test("A timer that fires again at another position gives its effects and timers the same IDs")
  func restore() throws {
    func ids(index: LogIndex, time: UInt64, origin: UInt64 = 9, other: UInt8 = 1) throws -> [Stamp]
    {
      var state = ApplicationState()
      _ = try state.apply(.first)
      state.lastNumber = index.rawValue
      let (due, now) = (Timestamp(nanoseconds: 50), Timestamp(nanoseconds: time))
      let actions: [Action] = [.perform([other]), .perform([1]), .schedule([], at: due, id: nil)]
      state.apply(
        Cause(index: index, time: now, timer: Stamp(time: due, number: origin), actions: actions))
      let origins = state.timers.map { Stamp(time: $0.key.time, number: $0.value.origin) }
      return Array(state.effects.keys) + origins
    }
    let first = try ids(index: 7, time: 60)
    #expect(try Set(first).count == 3 && first == ids(index: 900_000, time: 9000))
    #expect(try Set(first).isDisjoint(with: ids(index: 7, time: 60, origin: 10)))
    // Another effect takes no ID of a former one.
    #expect(try Set(ids(index: 7, time: 60, other: 2)).subtracting(first).count == 1)
  }

  @Test(
    "A replica uses its own actions in place of a hash, and reports a difference",
    arguments: [true, false])
  func longActions(areEqual: Bool) throws {
    func state(_ byte: UInt8) throws -> ApplicationState {
      var state = ApplicationState()
      _ = try state.apply(.first)
      state.unconfirmed.append(
        Cause(index: 3, time: .epoch, actions: [.perform(Array(repeating: byte, count: 200))]))
      return state
    }
    var (writer, replica) = (PayloadWriter(), try state(areEqual ? 1 : 2))
    writer.write(try #require(try state(1).confirmation(through: 3, bytesMax: 100)).hashed)
    var reader = PayloadReader(writer.bytes)
    let difference = try replica.apply(reader.readConfirmation())
    #expect(writer.bytes.count < 100 && replica.effects.count == 1)
    #expect((difference == nil) == areEqual)
  }

  @Test("Beside release 0.4.0 effects keep its IDs, and a build that numbers them otherwise pauses")
  func olderRelease() async throws {
    let receiver = Receiver()
    try await TestCluster.stage(First(), alongside: receiver.work()) { cluster in
      for number in 1...3 {
        let server = try await cluster.start(number, as: NodeID(UInt64(number)))
        if number == 3 { server.forwarding.versions[3] = 4 }
      }
      try await cluster.waitUntilReady()
      try await cluster[1].write(First.Order(name: "a"))
      try await cluster.advance(by: .seconds(5))
      #expect(receiver.ids.map { $0.suffix(2) }.sorted() == ["-1", "-2"])
      let new = try await cluster.upgrade(2, to: Shop<BuildWithoutMail>())
      #expect(try new[2].node.metrics.pause?.reason.contains("would repeat") == true)
      cluster.isCheckedAtEnd = false
    }
  }

  @Test(
    "Confirmations and attempts have the bytes of version 1, and their state those of version 5")
  func formats() async throws {
    let stamp = Stamp(time: Timestamp(nanoseconds: 7), number: 2)
    let cause = Cause(index: 4, time: stamp.time, timer: stamp, actions: [.perform([0xA3])])
    let confirmation = Confirmation(after: 0, through: 5, lastNumber: 0, causes: [cause])
    let (seven, two, zero) = ("0700000000000000", "0200000000000000", "0000000000000000")
    let causeText = "0400000000000000 \(seven) 03 \(seven) \(two) 06000000 04 01000000 a3"
    for (entry, text): (ApplicationEntry, String) in [
      (.confirmation(confirmation), "01 \(zero) 0500000000000000 \(zero) \(causeText)"),
      (.attempt(stamp), "02 \(seven) \(two)"), (.interruption(stamp), "03 \(seven) \(two)"),
      (.removal(stamp), "04 \(seven) \(two)"), (.retry(stamp), "05 \(seven) \(two)"),
    ] {
      let golden = [UInt8](hex: "f69d454e564c50c1 80 \(zero) \(zero) \(text)")
      var (writer, reader) = (PayloadWriter(), PayloadReader(golden))
      WriteEnvelope(.application(entry)).write(to: &writer)
      #expect(
        try writer.bytes == golden && WriteEnvelope(from: &reader).body == .application(entry))
    }
    var (state, application) = (ServiceState(), ApplicationState())
    #expect(try application.apply(confirmation)?.hasPrefix("entry 4 ") == true)
    application.pending.begin(try #require(application.effects.first?.key))
    application.unconfirmed.append(cause)
    state.application = application
    func bytes(of state: ServiceState) async throws -> [UInt8] {
      try await KeyTableTests.stored(
        ServiceState.Frozen(state: state, machine: RecordingMachine()).write
      )
      .readToEnd().bytes
    }
    let golden = [UInt8](
      hex: """
        0100000000000000 \(zero) \(zero) 00000000
        2e000000 \(seven) 18ff0f41881e6742 01000000 a3 00000000 00000000 \(zero) 0100000000000000 01 00000000
        00000000 0500000000000000 2b000000 \(causeText) 00000000
        """)
    let written = try await bytes(of: state)
    #expect(
      written[8] == 5 && Array(written.suffix(golden.count)) == golden)
    let read = try await ServiceState.read(
      from: KeyTableTests.meta(), KeyTableTests.stored { try await $0.write(written) })
    #expect(try await bytes(of: read.state) == written)
  }
}
