import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("The log alone decides a replay")
struct ReplayTests {
  /// Lets each server replay its log with another build, and lead.
  private static func replay<Old, New: AgendaBuild>(
    _ cluster: TestCluster<RaftServer<Agenda<Old>>>, with _: New.Type, expecting names: [String]
  ) async throws {
    cluster.allowMistakes()
    try await cluster.advance(by: .seconds(10))
    #expect(try await cluster[1].read { $0.names } == names)
    let position = try await cluster[1].eventPosition()
    for id in cluster.ids {
      try await cluster.crash(id)
      let new = try await cluster.upgrade(id, to: Agenda<New>())
      try await new[id].transferLeadership(to: id)
      try await new.advance(by: .seconds(10))
      #expect(try await new[id].read { $0.names } == names)
      #expect(try await new[id].eventPosition() == position)
    }
  }

  @Test("A build that lets a write cancel a timer that has fired does not fire it again")
  func cancellingWrite() async throws {
    try await TestCluster.run(Agenda<IgnoringBuild>()) { cluster in
      try await cluster[1].write(Agenda<IgnoringBuild>.Plan(items: [.init(name: "a", delay: 100)]))
      try await cluster[1].write(Agenda<IgnoringBuild>.Plan(cancels: "a"))
      try await Self.replay(cluster, with: CancellingBuild.self, expecting: ["a"])
    }
  }

  @Test(
    "Of timers that fire together, the same ones take effect, however long their record is",
    arguments: [true, false], [(2, 0), (8, 700_000), (2, 9 << 20)])
  func cancellingTimer(asksForMore: Bool, size: (count: Int, padding: Int)) async throws {
    let items = (0..<size.count).map {
      AgendaItem(
        name: "\($0)", delay: 100, cancels: $0 % 2 == 0 ? "\($0 + 1)" : nil,
        padding: $0 % 2 == 0 ? size.padding : 0)
    }
    func run<Old: AgendaBuild, New: AgendaBuild>(_: Old.Type, _: New.Type) async throws {
      try await TestCluster.run(Agenda<Old>(), servers: size.padding == 0 ? 3 : 1) { cluster in
        try await cluster[1].write(Agenda<Old>.Plan(items: items))
        let names = items.filter { !Old.cancels || $0.cancels != nil }.map(\.name)
        try await Self.replay(cluster, with: New.self, expecting: names)
      }
    }
    try await asksForMore
      ? run(IgnoringBuild.self, CancellingBuild.self)
      : run(CancellingBuild.self, IgnoringBuild.self)
  }

  @Test("The parts of long records never mix, although a shutdown logs one beside the timer task")
  func concurrentParts() async throws {
    try await TestCluster.run(Shop<FirstBuild>()) {
      $1.configuration.writeBytesMax = 64 << 10
    } body: { cluster in
      cluster.allowMistakes()
      let leader = try await cluster.leader
      let (leadership, application) = try (
        #require(leader.node.metrics.leadership), #require(leader.forwarding.application)
      )
      let index = leader.node.metrics.lastLogID.nextIndex
      let tasks = [UInt8(1), 2].map { byte in
        let effect = Action.perform(Array(repeating: byte, count: 40_000))
        let record = Confirmation(
          after: 0, through: index, lastNumber: 0,
          causes: [Cause(index: index, time: .epoch, actions: [effect])])
        return cluster.task {
          await leader.replica.application.log(inParts: record, as: leadership)
        }
      }
      for task in tasks { _ = try await cluster.wait(for: task) }
      #expect(application.read { $0.effects.map { Set($0.value.bytes).count } } == [1])
    }
  }

  @Test("The record also decides for a server that catches up with another build")
  func catchingUp() async throws {
    try await TestCluster.run(Agenda<IgnoringBuild>()) { cluster in
      cluster.allowMistakes()
      let stopped = try await cluster.stop(.follower)
      let items = [AgendaItem(name: "a", delay: 100, cancels: "b"), .init(name: "b", delay: 100)]
      try await cluster.leader.write(Agenda<IgnoringBuild>.Plan(items: items))
      try await cluster.advance(by: .seconds(10))
      let new = try await cluster.upgrade(stopped, to: Agenda<CancellingBuild>())
      #expect(try await new[stopped].read { $0.names } == ["a", "b"])
    }
  }

  @Test("Nobody waits for the record of a timer that has asked for nothing, which 0.5.0 delays")
  func timerWithoutActions() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      cluster.isCheckedAtEnd = false
      let follower = try await cluster.follower
      try await follower.write(Alarms.Ring("a"))
      let position = try await follower.eventPosition()
      let timer = Stamp(time: .epoch, number: 1)
      follower.forwarding.application?.add(
        Cause(index: 99, time: .epoch, timer: timer, actions: []))
      #expect(try await follower.eventPosition() == position)
    }
  }

  @Test("A replica that has passed over a timer which fired at its leader does not keep it")
  func passedOver() throws {
    var (state, due) = (ApplicationState(), Stamp(time: Timestamp(nanoseconds: 5), number: 1))
    _ = try state.apply(.first)
    state.add(.init(id: "a", command: [], origin: 9), at: due)
    state.unconfirmed.append(Cause(index: 3, time: due.time, actions: [.cancel(id: "a")]))
    #expect(state.fire(due, after: 3) == nil)
    let fired = Cause(
      index: 4, time: due.time, timer: Stamp(time: due.time, number: 9), actions: [])
    let difference = try state.apply(
      Confirmation(after: 0, through: 4, lastNumber: 0, causes: [fired]))
    #expect(difference != nil && state.timers.isEmpty)
  }

  @Test("Where the record has only a hash, the replica's own cancellation counts")
  func hashedCancellation() throws {
    var (state, due) = (ApplicationState(), Stamp(time: Timestamp(nanoseconds: 5), number: 1))
    _ = try state.apply(.first)
    state.add(.init(id: "a", command: [], origin: 9), at: due)
    state.unconfirmed.append(Cause(index: 3, time: due.time, actions: [.cancel(id: "a")]))
    let record = try #require(state.confirmation(through: 3, bytesMax: 1)).hashed
    state.foreseen.add(.confirmation(record), after: 0)
    #expect(state.foreseen.through == 3 && state.fire(due, after: 3) == nil)
  }

  @Test("A second after a write, a crash lets no build add effects to it")
  func recordOfNothing() async throws {
    enum Silent: ShopBuild {
      static func effects(of order: String) -> [String] { [] }
    }
    let receiver = Receiver()
    try await TestCluster.run(Shop<Silent>(), servers: 1) { cluster in
      cluster.allowMistakes()
      try await cluster[1].write(Shop<Silent>.Order(name: "a"))
      await cluster.clock.sleep(for: .seconds(1))
      try await cluster.crash(1)
      let new = try await cluster.upgrade(1, to: Shop<FirstBuild>(), alongside: receiver.work())
      try await new[1].write(Shop<FirstBuild>.Order(name: "b"))
      try await new.advance(by: .seconds(5))
      #expect(receiver.effects.sorted() == ["charge b", "mail b"])
    }
  }

  private enum LongUnsteadyBuild: ShopBuild {
    static func effects(of order: String) -> [String] {
      (0..<9).map { String(repeating: "\($0)", count: $0 == 0 ? 70_000 : 9000) }.shuffled()
    }
  }

  @Test(
    "Actions that exceed an entry take effect once and in one order; beside 0.5.0, in any",
    arguments: [6, 5] as [UInt8])
  func longActions(version: UInt8) async throws {
    typealias State = Shop<LongUnsteadyBuild>
    let receiver = Receiver()
    try await TestCluster.stage(State(), alongside: receiver.work()) { cluster in
      cluster.allowMistakes()
      cluster.isCheckedAtEnd = version == 6
      func start(_ number: Int) async throws {
        let server = try await cluster.start(number, as: NodeID(UInt64(number))) {
          $0.configuration.writeBytesMax = 32 << 10
        }
        server.forwarding.versions[server.node.id] = version
      }
      for number in 1...3 { try await start(number) }
      try await cluster.waitUntilReady()
      try await cluster[1].write(State.Order(name: ""))
      try await cluster.advance(by: .seconds(5))
      for id in cluster.ids { try await cluster.crash(id) }
      for number in 1...3 { try await start(number) }
      try await cluster[2].write(State.Count())
      try await cluster.advance(by: .seconds(5))
      #expect(receiver.effects.count == 9 && Set(receiver.effects).count == 9)
      var orders: Set<[Character?]> = []
      for id in cluster.ids {
        #expect(try await cluster[id].read { $0.count } == 1)
        #expect(try cluster[id].forwarding.application?.read(\.version.rawValue) == version)
        orders.insert(try await cluster[id].events(after: .start).take(9).map(\.event.first))
      }
      #expect(orders.count == 1 || version == 5)
    }
  }

  @Test("Parts have the bytes of version 1; a snapshot keeps them, and a new leader discards them")
  func parts() async throws {
    let cause = Cause(index: 4, time: .epoch, actions: [.perform([0xA3])])
    let confirmation = Confirmation(after: 0, through: 5, lastNumber: 0, causes: [cause])
    let parts = Array(confirmation.parts(ofAtMost: 48))
    let zero = "0000000000000000"
    let texts = [
      "06 \(zero) 30000000 \(zero) 0500000000000000 \(zero) 0400000000000000 \(zero) 02 06000000 04 0100",
      "07 3000000000000000 03000000 0000 a3",
    ]
    #expect(parts.count == 2)
    for (part, text) in zip(parts, texts) {
      let golden = [UInt8](hex: "f69d454e564c50c1 80 \(zero) \(zero) \(text)")
      var (writer, reader) = (PayloadWriter(), PayloadReader(golden))
      WriteEnvelope(.application(.part(part))).write(to: &writer)
      #expect(
        try writer.bytes == golden && WriteEnvelope(from: &reader).body == .application(.part(part))
      )
    }
    var (state, application) = (ServiceState(), ApplicationState())
    for part in [parts[1], ConfirmationPart(offset: 0, isLast: false, bytes: [1]), parts[0]] {
      #expect(try application.add(part) == nil)
    }
    state.application = application
    let written = try await KeyTableTests.stored(
      ServiceState.Frozen(state: state, machine: RecordingMachine()).write
    ).readToEnd().bytes
    let end = [UInt8](hex: "\(zero) 00000000 30000000") + parts[0].bytes
    #expect(written[8] == 6 && Array(written.suffix(end.count)) == end)
    var read = try await ServiceState.read(
      from: KeyTableTests.meta(), KeyTableTests.stored { try await $0.write(written) })
    #expect(try read.state.application?.add(parts[1]) == confirmation)
  }
}
