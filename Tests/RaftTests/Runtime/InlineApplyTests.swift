import RaftConcurrency
import RaftMemoryStore
import RaftStoreTesting
import Testing

@testable import Raft

@Suite("A machine that takes commands at once", .timeLimit(.minutes(30)))
struct InlineApplyTests {
  /// Who applied a command.
  private enum Applier: Sendable {
    case core
    case worker
  }

  private final class EmptyStore: DurableStore {
    var byteCount: UInt64 { 0 }

    func commit(through position: LogID, notes: [UInt8]) {}
    func sync(discardingNotesThrough index: LogIndex?) {}
    func notes() -> [[UInt8]] { [] }
  }

  /// A machine that says where it was applied.
  private struct Prompt: SynchronousStateMachine, DurableStateMachine, EmptySnapshotMachine {
    struct Failure: Error {}

    let clock: PausableClock
    var durableStore: (any DurableStore)?
    var count = 0

    mutating func apply(_ command: [UInt8], in context: ApplyContext) throws -> Applier {
      if command == [66] { throw Failure() }
      self.count += 1
      // Some commands take a while.
      if command == [77] { self.clock.advance(by: 50_000_000) }
      if command == [78] { self.clock.advance(by: 3_000_000) }
      return .core
    }

    mutating func apply(_ command: [UInt8], in context: ApplyContext) async throws -> Applier {
      self.count += 1
      return .worker
    }
  }

  /// Generic code knows of no more than a state machine.
  private static func node<Machine: StateMachine>(
    anyOf machine: Machine, on clock: PausableClock
  ) throws -> RaftNode<Machine> {
    try RaftNode(
      id: 1, machine: machine, logStore: MemoryLogStore(), snapshotStore: MemorySnapshotStore(),
      transport: InProcessNetwork().transport(for: 1), configuration: TestCluster.configuration,
      clock: clock, seed: 1)
  }

  private static func node(
    on clock: PausableClock, entriesMax: Int = 1024, store: EmptyStore? = nil
  ) throws -> RaftNode<Prompt> {
    var configuration = TestCluster.configuration
    configuration.inlineApplyEntriesMax = entriesMax
    return try RaftNode(
      id: 1, machine: Prompt(clock: clock, durableStore: store), logStore: MemoryLogStore(),
      snapshotStore: MemorySnapshotStore(), transport: InProcessNetwork().transport(for: 1),
      configuration: configuration, clock: clock, seed: 1)
  }

  /// Runs the node as a cluster of its own; returns how it ended.
  private static func serve(
    _ node: RaftNode<Prompt>, holding clock: PausableClock,
    _ body: (RaftNode<Prompt>) async throws -> Void
  ) async throws -> Result<Void, NodeFailure> {
    // In real time, the first entries could count as late on a busy host.
    clock.hold()
    let run = outcome { () async throws(NodeFailure) in try await node.run() }
    try await node.bootstrap(with: [TestCluster.member(1)])
    try await node.until(.servingLeader)
    await Self.waitForIdleWorker(of: node)
    try await body(node)
    await node.shutdown()
    return await run.value
  }

  private static func waitForIdleWorker(of node: RaftNode<Prompt>) async {
    while !node.core.worker.queue.enter() { await Task.yield() }
    node.core.worker.queue.leave()
  }

  @Test("Few commands are applied by the core itself, more of them by the worker, all in order")
  func few() async throws {
    let clock = PausableClock()
    let node = try Self.node(on: clock, entriesMax: 2)
    let end = try await Self.serve(node, holding: clock) { node in
      let one = try await node.write([1])
      #expect(one == .core)
      let two = try await node.write(contentsOf: [[2], [3]])
      #expect(two == [.core, .core])
      let three = try await node.write(contentsOf: [[4], [5], [6]])
      #expect(three == [.worker, .worker, .worker])
      let count = try await node.read(.local) { $0.count }
      #expect(count == 6)
    }
    #expect(end.failure == nil)
  }

  @Test("The worker applies all with a limit of none, an unknown type, or a database")
  func none() async throws {
    let clocks = [PausableClock(), PausableClock(), PausableClock()]
    let nodes = [
      try Self.node(on: clocks[0], entriesMax: 0),
      try Self.node(anyOf: Prompt(clock: clocks[1]), on: clocks[1]),
      try Self.node(on: clocks[2], store: EmptyStore()),
    ]
    for (node, clock) in zip(nodes, clocks) {
      _ = try await Self.serve(node, holding: clock) { node in
        let index = try await node.write([1])
        #expect(index == .worker)
      }
    }
  }

  @Test("While the application has the machine, what is committed waits for the worker")
  func lent() async throws {
    let clock = PausableClock()
    let node = try Self.node(on: clock)
    _ = try await Self.serve(node, holding: clock) { node in
      let (isLent, isBack) = (Promise<Bool>(), Promise<Bool>())
      async let counted = node.withStateMachine { machine in
        isLent.fulfill(true)
        _ = await isBack.wait()
        return machine.count
      }
      _ = await isLent.wait()
      let write = outcome { () async throws(WriteError) in try await node.write([1]) }
      try await node.until(.logIndex(atLeast: 2))
      isBack.fulfill(true)
      let count = try await counted
      #expect(count == 0)
      #expect(await write.value == .success(.worker))
    }
  }

  @Test("A machine that took long is left to the worker for a hundred times as long")
  func slow() async throws {
    let clock = PausableClock()
    let node = try Self.node(on: clock)
    _ = try await Self.serve(node, holding: clock) { node in
      let first = try await node.write([77])
      #expect(first == .core)
      clock.advance(by: 4_900_000_000)
      let later = try await node.write([2])
      #expect(later == .worker)
      // The writer has its response before the core is notified that the worker is done.
      try await node.until(.applied(atLeast: 3))
      await Self.waitForIdleWorker(of: node)
      clock.advance(by: 200_000_000)
      let last = try await node.write([3])
      #expect(last == .core)
    }
  }

  @Test("A machine that was a little late is asked again, and left to the worker the second time")
  func late() async throws {
    let clock = PausableClock()
    let node = try Self.node(on: clock)
    _ = try await Self.serve(node, holding: clock) { node in
      for command in [78, 1, 78, 78] as [UInt8] {
        let index = try await node.write([command])
        #expect(index == .core)
      }
      let last = try await node.write([2])
      #expect(last == .worker)
    }
  }

  @Test("When time is up, the rest of many commands is left to the worker, and all are in order")
  func timeIsUp() async throws {
    let clock = PausableClock()
    let node = try Self.node(on: clock)
    _ = try await Self.serve(node, holding: clock) { node in
      let commands = [[77]] + (0..<99).map { [UInt8($0 % 50)] }
      let locations = try await node.write(contentsOf: commands)
      #expect(locations.count == 100)
      let first = locations.firstIndex(of: .worker) ?? 0
      #expect((1..<100).contains(first))
      #expect(locations[..<first].allSatisfy { $0 == .core })
      #expect(locations[first...].allSatisfy { $0 == .worker })
      let count = try await node.read(.local) { $0.count }
      #expect(count == 100)
    }
  }

  /// Numbers its commands.
  private struct Numbering: SynchronousStateMachine, EmptySnapshotMachine {
    var count = 0

    mutating func apply(_ command: [UInt8], in context: ApplyContext) -> [Int] {
      self.count += 1
      return [self.count] + command.map(Int.init)
    }

    var digest: UInt64? { UInt64(self.count) }
  }

  @Test("Writers of many commands get all their responses in order, however the machine is paused")
  func manyCommands() async throws {
    var configuration = TestCluster.configuration
    configuration.digestInterval = 7
    let node = try RaftNode(
      id: 1, machine: Numbering(), logStore: MemoryLogStore(),
      snapshotStore: MemorySnapshotStore(), transport: InProcessNetwork().transport(for: 1),
      configuration: configuration)
    let run = outcome { () async throws(NodeFailure) in try await node.run() }
    try await node.bootstrap(with: [TestCluster.member(1)])
    try await node.until(.servingLeader)
    let counts = [1, 700, 2, 33, 1, 512, 5]
    try await withThrowingTaskGroup(of: Void.self) { group in
      for (writer, count) in counts.enumerated() {
        let commands = (0..<count).map { [UInt8(writer), UInt8($0 % 251)] }
        group.addTask {
          let responses = try await node.write(contentsOf: commands)
          let first = responses[0][0]
          let expected = commands.enumerated().map { [first + $0] + $1.map(Int.init) }
          #expect(responses == expected)
        }
      }
      try await group.waitForAll()
    }
    let count = try await node.read(.local) { $0.count }
    #expect(count == counts.reduce(0, +))
    await node.shutdown()
    #expect(await run.value.failure == nil)
  }

  @Test("A machine that throws ends the node, and its writer does not know the outcome")
  func throwing() async throws {
    let clock = PausableClock()
    let node = try Self.node(on: clock)
    let end = try await Self.serve(node, holding: clock) { node in
      let write = outcome { () async throws(WriteError) in try await node.write([66]) }
      #expect(await write.value == .failure(.outcomeUnknown))
    }
    guard case .stateMachine? = end.failure else {
      Issue.record("the node did not stop for its machine: \(end)")
      return
    }
  }

  @Test("The core goes on from where the worker is, and reports the progress that it had missed")
  func order() async throws {
    let node = try Self.node(on: PausableClock())
    let worker = node.core.worker
    let received = Promise<Bool>()
    let run = Task {
      await worker.run(from: .init(applied: nil, membership: .none)) { event in
        if case .workerReport = event { received.fulfill(true) }
      }
    }
    var tail = LogTail(end: 0, unapplied: 0, bytesMax: 1000)
    for first in [0, 2, 4] as [LogIndex] {
      tail.append(ScriptedLeader.entries(from: first, count: 2), writers: [])
    }
    worker.add(.apply(tail.takeAllToApply(through: 1)))
    _ = await received.wait()
    // The report comes before the worker asks for the next job.
    let clock = ContinuousClock()
    let deadline = clock.now.advanced(by: TestCluster.limit)
    while !worker.enter(received: 0), clock.now < deadline { await Task.yield() }
    var applied = MachineWorker.Applied(until: .distantFuture)
    let next = tail.takeNextToApply(through: 3)
    worker.applyInline(try #require(next), &applied)
    worker.leave(&applied)
    #expect(applied.last?.index == 3 && applied.canContinue)
    #expect(applied.byteCount == 2 && applied.workerByteCount == 2)
    #expect(!worker.enter(received: 1))
    worker.close()
    await run.value
    #expect(!worker.enter(received: 0))
  }

  @Test("Who does a worker's work has the queue to itself, and what came meanwhile is done after")
  func guest() async {
    let queue = JobQueue<Int>()
    #expect(!queue.enter())
    let taken = Guarded<[Int]>([])
    let worker = Task {
      while let job = await queue.next() { taken.withLock { $0.append(job) } }
    }
    while !queue.enter() { await Task.yield() }
    #expect(!queue.enter())
    queue.add(1)
    queue.add(2)
    for _ in 0..<100 { await Task.yield() }
    #expect(taken.withLock { $0 } == [])
    queue.leave()
    queue.close()
    await worker.value
    #expect(taken.withLock { $0 } == [1, 2])
  }
}
