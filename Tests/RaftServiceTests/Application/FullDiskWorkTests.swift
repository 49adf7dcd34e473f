import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Timers, effects and locks of a state in memory while the disks are full")
struct FullDiskWorkTests {
  private struct Board: ReplicatedState {
    typealias Effect = String

    static let operations: Operations<Board> = [
      "keep": Keep.self, "expire": Expire.self, "plan": Plan.self, "mark": Mark.self,
      "draft": Draft.self, "discard": Discard.self, "send": Send.self, "sweep": Sweep.self,
    ]
    var pages: [Int: String] = [:]
    var marks: [Int] = []
  }

  private static let reserve: Int = 128 << 10
  private static let page = String(repeating: "x", count: 16 << 10)

  /// Keeps a page until a timer deletes it.
  private struct Keep: ReplicatedOperation {
    var number: Int
    var text: String = FullDiskWorkTests.page

    func apply(to board: inout Board, in step: Step<Board>) {
      board.pages[self.number] = self.text
      step.schedule(Expire(number: self.number), after: .seconds(300))
    }
  }

  private struct Expire: ReplicatedOperation {
    var number: Int
    var freesSpace: Bool { true }

    func apply(to board: inout Board, in step: Step<Board>) { board.pages[self.number] = nil }
  }

  /// Looks ten times a second for a page to delete, and finds none.
  private struct Sweep: ReplicatedOperation {
    func apply(to board: inout Board, in step: Step<Board>) {
      step.schedule(Expire(number: -1), every: .milliseconds(100), id: "sweep")
    }
  }

  /// Sets a timer for each of these numbers of seconds, which does not free space.
  private struct Plan: ReplicatedOperation {
    var seconds: [Int]
    var sends: Bool = false

    func apply(to board: inout Board, in step: Step<Board>) {
      for delay in self.seconds {
        if self.sends {
          step.schedule(Send(text: "\(delay)"), after: .seconds(delay))
        } else {
          step.schedule(Mark(number: delay), after: .seconds(delay))
        }
      }
    }
  }

  private struct Mark: ReplicatedOperation {
    var number: Int

    func apply(to board: inout Board, in step: Step<Board>) { board.marks.append(self.number) }
  }

  private struct Send: ReplicatedOperation {
    var text: String

    func apply(to board: inout Board, in step: Step<Board>) { step.perform(self.text) }
  }

  /// Keeps a page in a timer or an effect.
  private struct Draft: ReplicatedOperation {
    var number: Int
    var isEffect: Bool
    var text: String = FullDiskWorkTests.page

    func apply(to board: inout Board, in step: Step<Board>) {
      guard !self.isEffect else { return step.perform(self.text, name: "\(self.number)") }
      step.schedule(Send(text: self.text), after: .seconds(86_400), id: "\(self.number)")
    }
  }

  private struct Discard: ReplicatedOperation {
    var number: Int
    var freesSpace: Bool { true }

    func apply(to board: inout Board, in step: Step<Board>) {
      step.cancelTimer("\(self.number)")
      step.cancelEffect("\(self.number)")
    }
  }

  private typealias Cluster = TestCluster<RaftServer<Board>>

  /// Runs three servers, of which the first leads.
  private static func run(
    _ configure: @escaping @Sendable (inout ServerOptions) -> Void = { _ in },
    body: @Sendable (Cluster) async throws -> Void
  ) async throws {
    let store = FileStoreConfiguration(
      segmentSize: 32 << 10, segmentAllocation: .asWritten, reserveSize: Self.reserve,
      sealDelay: nil, scrubRate: nil)
    try await TestCluster.stage(Board()) { cluster in
      for number in 1...3 { try await cluster.start(number, store: store, configure) }
      try await cluster[1].write(Plan(seconds: []))
      try await cluster[1].transferLeadership(to: 1)
      try await body(cluster)
      for number in 1...3 { try cluster.disk(number).capacity = nil }
    }
  }

  /// Lets another program take all but so many bytes of each disk.
  private static func fill(_ cluster: Cluster, leaving free: Int = 0) async throws {
    for disk in try [1, 2, 3].map(cluster.disk) {
      disk.capacity = 1 << 40
      disk.capacity = try 1 << 40 - disk.availableBytes(at: "/") + free
    }
    try await cluster.advance(by: .seconds(3))
  }

  /// Writes until the disks stay full, and returns how many writes they have taken.
  private static func fill(_ cluster: Cluster, by write: (Int) async throws -> Void) async throws
    -> Int
  {
    try await Self.fill(cluster, leaving: 10 * Self.reserve)
    var count: Int = 0
    var rejections: Int = 0
    while rejections < 4 {
      do {
        try await write(count)
        count += 1
        rejections = 0
      } catch let error as ClusterError where error.kind == .storageFull {
        rejections += 1
        try await cluster.advance(by: .seconds(2))
      }
    }
    try #require(count > 10)
    return count
  }

  /// What the leader's status says about timers.
  private static func timerProblem(in cluster: Cluster) async throws -> String {
    let problems: [ServerHealth.Problem] = try await cluster.leader.status.health?.problems ?? []
    return problems.first { $0.kind == "timers_failing" }?.description ?? ""
  }

  @Test("Timers that free space fire, whatever waits before them, and the cluster recovers")
  func expiry() async throws {
    try await Self.run { cluster in
      try await cluster[1].write(Plan(seconds: [150, 151, 152]))
      _ = try await Self.fill(cluster) { try await cluster[2].write(Keep(number: $0)) }
      try await cluster.advance(by: .seconds(160))
      #expect(try await cluster[2].read { $0.marks } == [])
      let problem: String = try await Self.timerProblem(in: cluster)
      #expect(problem.contains("operation 'mark'") && problem.contains("waits for room"))
      try await cluster.advance(by: .seconds(160))
      #expect(try await cluster[2].read { $0.pages.isEmpty })
      #expect(try await cluster[2].read { $0.marks } == [150, 151, 152])
      for id in cluster.ids { #expect(try cluster[id].node.problems.isEmpty) }
      // Snapshots end once there is room, so the last one can still have pages, and the disks count as filling.
      for id in cluster.ids { try cluster[id].node.triggers.buildSnapshot() }
      try await cluster.advance(by: .seconds(5))
      for id in cluster.ids {
        let problems: [ServerHealth.Problem]? = try await cluster[id].status.health?.problems
        #expect(problems == [])
      }
    }
  }

  @Test("Timers that have waited for room fire at once when it is there, and in their order")
  func order() async throws {
    try await Self.run { cluster in
      let seconds: [Int] = Array(10...400)
      try await cluster[1].write(Plan(seconds: seconds))
      try await Self.fill(cluster, leaving: Self.reserve / 2)
      try await cluster.advance(by: .seconds(300))
      #expect(try await cluster[2].read { $0.marks } == [])
      for number in 1...3 { try cluster.disk(number).capacity = nil }
      try await cluster.advance(by: .seconds(4))
      #expect(try await cluster[2].read { $0.marks.count } > 290)
      try await cluster.advance(by: .seconds(100))
      #expect(try await cluster[2].read { $0.marks } == seconds)
    }
  }

  @Test(
    "Cancelled timers and effects free their space, whether an operation or an operator cancels them",
    arguments: [false, true], [false, true])
  func cancelling(isEffect: Bool, isByOperator: Bool) async throws {
    try await Self.run { cluster in
      let server: RaftServer<Board> = try cluster[2]
      let count: Int = try await Self.fill(cluster) {
        try await server.write(Draft(number: $0, isEffect: isEffect))
      }
      if !isByOperator {
        for number in 0..<count { try await server.write(Discard(number: number)) }
      } else if isEffect {
        for effect in try await server.pendingEffects() { try await server.removeEffect(effect.id) }
      } else {
        let runner = ApplicationRunner(forwarding: server.forwarding)
        for number in 0..<count {
          #expect(try await runner.cancelTimer("\(number)", within: .seconds(10)))
        }
      }
      try await cluster.advance(by: .seconds(5))
      for id in cluster.ids { #expect(try cluster[id].node.problems.isEmpty) }
      try await server.write(Keep(number: 0))
    }
  }

  @Test("Effects are performed")
  func effects() async throws {
    try await Self.run { cluster in
      for text in ["a", "b"] { try await cluster[1].write(Send(text: text)) }
      try await cluster.advance(by: .seconds(1))
      try await Self.fill(cluster)
      let performed = Guarded<Set<String>>([])
      let leader: RaftServer<Board> = try await cluster.leader
      let handler = cluster.task {
        try await leader.performEffects { text, _ in performed.withLock { _ = $0.insert(text) } }
      }
      defer { handler.cancel() }
      try await cluster.advance(by: .seconds(5))
      #expect(performed.withLock { $0 } == ["a", "b"])
      #expect(try await cluster[2].pendingEffects().isEmpty)
    }
  }

  @Test("Locks are granted, renewed and released, and shared configuration can only be removed")
  func locks() async throws {
    try await Self.run { cluster in
      let server: RaftServer<Board> = try cluster[2]
      _ = try await server.coordination.commit(.init([.put("key", [1])]))
      try await Self.fill(cluster)
      let holder = cluster.task {
        try await server.withLock("lock") { _ in
          await cluster.clock.sleep(for: .seconds(120))
          return Task.isCancelled
        }
      }
      try await cluster.advance(by: .seconds(130))
      #expect(try await !cluster.wait(for: holder))
      #expect(try await server.coordination.holders(of: "lock").isEmpty)
      await #expect(throws: (any Error).self) {
        _ = try await server.coordination.commit(.init([.put("key", [2])]))
      }
      _ = try await server.coordination.commit(.init([.delete("key")]))
    }
  }

  @Test("Locks leave room for deletions if no snapshot fits")
  func upkeep() async throws {
    try await Self.run { cluster in
      for number in 0..<16 { try await cluster[1].write(Keep(number: number)) }
      try await cluster.advance(by: .seconds(1))
      try await Self.fill(cluster)
      let server: RaftServer<Board> = try cluster[1]
      var count: Int = 0
      while count < 1000,
        (try? await server.withLock("lock", within: .seconds(1)) { _ in true }) != nil
      {
        count += 1
      }
      #expect((10..<1000).contains(count))
      for number in 0..<16 { try await server.write(Expire(number: number)) }
      try await cluster.advance(by: .seconds(5))
      try await server.write(Mark(number: 1))
    }
  }

  @Test("A recurring timer that deletes nothing leaves room for deletions if no snapshot fits")
  func sweep() async throws {
    try await Self.run { cluster in
      let server: RaftServer<Board> = try cluster[1]
      for number in 0..<16 { try await server.write(Keep(number: number)) }
      try await server.write(Sweep())
      try await Self.fill(cluster)
      try await cluster.advance(by: .seconds(60))
      #expect(try await Self.timerProblem(in: cluster).contains("waits for room"))
      for number in 0..<16 { try await server.write(Expire(number: number)) }
      try await cluster.advance(by: .seconds(5))
      try await server.write(Mark(number: 1))
    }
  }

  @Test("The status names a timer that waits for the backlog of effects, until it fires")
  func backlog() async throws {
    try await Self.run {
      $0.effectCountMax = 2
    } body: { cluster in
      try await cluster[1].write(Plan(seconds: [1, 2, 3, 4], sends: true))
      try await cluster.advance(by: .seconds(8))
      #expect(try await Self.timerProblem(in: cluster) == "")
      try await cluster.advance(by: .seconds(100))
      let problem: String = try await Self.timerProblem(in: cluster)
      #expect(problem.contains("operation 'send' is late: the backlog of effects is full"))
      for effect in try await cluster[1].pendingEffects() {
        try await cluster[1].removeEffect(effect.id)
      }
      try await cluster.advance(by: .seconds(2))
      #expect(try await Self.timerProblem(in: cluster) == "")
      for effect in try await cluster[1].pendingEffects() {
        try await cluster[1].removeEffect(effect.id)
      }
    }
  }
}
