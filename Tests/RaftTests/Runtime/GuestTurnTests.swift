import RaftConcurrency
import RaftMemoryStore
import RaftPlatform
import RaftStoreTesting
import TestPace
import Testing

@testable import Raft

@Suite("Turns on the thread that woke the core", .realTime, .timeLimit(.minutes(5)))
struct GuestTurnTests {
  /// Where a command was applied.
  private struct Line: Sendable {
    let command: UInt8
    let thread: UInt
  }

  /// A machine that says on which thread it applied, and takes a while for some commands.
  private struct Tracked: SynchronousStateMachine, EmptySnapshotMachine {
    static let slow: UInt8 = 77

    let clock: PausableClock
    let lines = Guarded<[Line]>([])

    /// How many commands were applied on this thread.
    func count(on thread: UInt) -> Int {
      self.lines.withLock { $0.count { $0.thread == thread } }
    }

    static func encode(_ command: UInt8, into writer: inout PayloadWriter) {
      writer.write([command])
    }

    static func decode(_ payload: PayloadReader) throws -> UInt8 { payload.bytes[0] }

    mutating func apply(_ command: UInt8, in context: ApplyContext) throws -> UInt {
      if command == Self.slow { self.clock.advance(by: 5_000_000) }
      let thread = raft_thread_number()
      self.lines.withLock { $0.append(Line(command: command, thread: thread)) }
      return thread
    }
  }

  /// Runs tasks on one thread, which runs nothing else.
  private final class OneThread: TaskExecutor {
    private let worker: WorkerThread
    let thread: UInt

    init() async throws {
      let worker = try WorkerThread(named: "writers")
      self.worker = worker
      self.thread = try await worker.run(orThrow: CancellationError()) {
        () throws(CancellationError) -> UInt in raft_thread_number()
      }
    }

    func enqueue(_ job: consuming ExecutorJob) {
      let job = UnownedJob(job)
      _ = self.worker.submit { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
  }

  /// Runs a cluster of so many nodes in this process; the body gets its leader and all machines.
  private static func withCluster(
    of count: UInt64, over store: (any LogStore)? = nil, coresOn executor: OneThread? = nil,
    _ body: (RaftNode<Tracked>, [Tracked]) async throws -> Void
  ) async throws {
    let network = InProcessNetwork()
    // Threads that have to wait, for a sanitizer say, must not cost the leadership.
    var configuration = TestCluster.steady
    configuration.electionTimeoutMin = .seconds(30)
    configuration.electionTimeoutMax = .seconds(60)
    configuration.snapshotAfter = nil
    // No turn is slow unless a command says so, however slow the machine is.
    let clock = PausableClock()
    clock.hold()
    let machines = (0..<count).map { _ in Tracked(clock: clock) }
    let nodes = try machines.enumerated().map { index, machine in
      let id = NodeID(UInt64(index + 1))
      return try RaftNode(
        id: id, machine: machine, logStore: store ?? MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(),
        transport: network.transport(for: id), configuration: configuration, clock: clock,
        seed: id.rawValue)
    }
    let runs = nodes.map { node in
      network.attach(node)
      return outcome { () async throws(NodeFailure) in try await node.run(on: executor) }
    }
    // A node rejects messages until its first turn, and with a held clock the leader never repeats them.
    for node in nodes {
      while node.core.mailbox.receive(.watched) == .busy, !Task.isCancelled {
        await Task.yield()
      }
    }
    try await nodes[0].bootstrap(with: (1...count).map { TestCluster.member(NodeID($0)) })
    try await nodes[0].until(.servingLeader)
    do {
      try await body(nodes[0], machines)
    } catch {
      for node in nodes { await node.shutdown() }
      throw error
    }
    for node in nodes { await node.shutdown() }
    for run in runs { #expect((await run.value).failure == nil) }
  }

  @Test("Commands of a lone writer are replicated and applied on its own thread, on all nodes")
  func lone() async throws {
    let writers = try await OneThread()
    try await Self.withCluster(of: 3) { leader, machines in
      try await withTaskExecutorPreference(writers) {
        var number: UInt8 = 0
        // A node that is busy when a command arrives applies it on its own thread.
        while machines.contains(where: { $0.count(on: writers.thread) < 20 }) {
          try Task.checkCancellation()
          _ = try await leader.write(number)
          number = (number + 1) % Tracked.slow
        }
      }
      for machine in machines {
        let commands = machine.lines.withLock { $0.map(\.command) }
        #expect(commands.enumerated().allSatisfy { $1 == UInt8($0 % Int(Tracked.slow)) })
      }
    }
  }

  @Test("Of two writers that share a thread, none writes on and on while the other waits")
  func shared() async throws {
    let writers = try await OneThread()
    // On another thread, the core could respond before a writer is suspended, which then keeps its thread.
    try await Self.withCluster(of: 1, coresOn: writers) { leader, machines in
      try await withTaskExecutorPreference(writers) {
        try await withThrowingDiscardingTaskGroup { group in
          for number in 0..<400 {
            _ = try await leader.write(1)
            // The second writer arrives when the first one runs the turns itself.
            guard number == 10 else { continue }
            group.addTask { for _ in 0..<400 { _ = try await leader.write(2) } }
          }
        }
      }
      let commands = machines[0].lines.withLock { $0.map(\.command) }
      #expect(commands.count == 800)
      // While one of them still had something to write, the other one's came in between.
      var longest = 0
      var run = 0
      for (command, next) in zip(commands, commands.dropFirst()).prefix(600) {
        run = command == next ? run + 1 : 0
        longest = max(longest, run)
      }
      #expect(longest < 130)
    }
  }

  @Test("A node whose turns take long keeps them to itself for a while")
  func slow() async throws {
    let writers = try await OneThread()
    try await Self.withCluster(of: 1) { leader, _ in
      let threads = try await Task(executorPreference: writers) {
        while try await leader.write(0) != writers.thread {}
        var threads: [UInt] = []
        for _ in 0..<20 { threads.append(try await leader.write(Tracked.slow)) }
        for _ in 0..<20 { threads.append(try await leader.write(1)) }
        return threads
      }.value
      #expect(threads.count { $0 == writers.thread } <= 1)
    }
  }

  @Test("A writer whose disk takes a while waits without a thread, and is resumed by the core")
  func pending() async throws {
    let writers = try await OneThread()
    let store = GatedLogStore()
    try await Self.withCluster(of: 1, over: store) { leader, _ in
      let write = Task(executorPreference: writers) {
        for _ in 0..<20 { _ = try await leader.write(0) }
        store.hold()
        return try await leader.write(1)
      }
      while store.heldCount == 0 { await Task.yield() }
      // Its thread is free meanwhile.
      await Task(executorPreference: writers) {}.value
      store.release()
      let thread = try await write.value
      #expect(thread != writers.thread)
    }
  }

  @Test("A node that is stopped by its lone writer's turn ends as ever")
  func stopped() async throws {
    let writers = try await OneThread()
    try await Self.withCluster(of: 1) { leader, _ in
      await Task(executorPreference: writers) {
        for _ in 0..<50 { _ = try? await leader.write(0) }
        async let stop: Void = leader.shutdown()
        var rejected = false
        while !rejected {
          do {
            _ = try await leader.write(1)
          } catch {
            rejected = true
          }
        }
        await stop
      }.value
    }
  }
}
