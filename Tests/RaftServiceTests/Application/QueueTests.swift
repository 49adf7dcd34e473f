import RaftConcurrency
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import RaftCluster

@Suite("Queues of effects")
struct QueueTests {
  private typealias Act = Mailroom.Act

  private static func texts(_ prefix: String, _ count: Int) -> [String] {
    (0..<count).map { "\(prefix)\($0)" }
  }

  @Test("A silent receiver takes neither the room nor the backlog of others")
  func silentReceiver() async throws {
    try await Mailroom.run(servers: 1) {
      $1.effectCountMax = 100
    } _: { cluster, log in
      try await cluster[1].write(Act.send(Self.texts("s", 200), queue: "silent", concurrency: 16))
      try await cluster.advance(by: .seconds(1))
      #expect(log.running.count == 12)
      try await cluster[1].write(Act.send(Self.texts("a", 20), queue: "mail"))
      try await cluster.client().write(Act.send(Self.texts("b", 20)))
      try await cluster.advance(by: .seconds(1))
      #expect(try await cluster[1].read { $0.ends.count } == 40)
    }
  }

  @Test("Queues take turns within their limits, and those that have timed out leave room")
  func turns() async throws {
    try await Mailroom.run(servers: 1) { cluster, log in
      _ = try await cluster[1].write(
        contentsOf: ["wa", "wb"].map { Act.send(Self.texts($0, 6), queue: $0) })
      try await cluster.advance(by: .milliseconds(500))
      #expect(log.running.sorted() == ["wa0", "wa1", "wb0", "wb1"])
      _ = try await cluster[1].write(
        contentsOf: Self.texts("s", 30).map { Act.send(Self.texts($0 + "-", 9), queue: $0) })
      try await cluster.advance(by: .seconds(200))
      try await cluster[1].write(Act.send(["ok"], queue: "quick"))
      try await cluster.advance(by: .milliseconds(100))
      #expect(log.texts.contains("ok") && log.running.count == 12)
    }
  }

  @Test(
    "A queue goes on beside six silent ones, also after a failure, and their retries leave room")
  func keptRoom() async throws {
    try await Mailroom.run(servers: 1) { cluster, log in
      _ = try await cluster[1].write(
        contentsOf: Self.texts("s", 6).map { Act.send(Self.texts($0 + "-", 2), queue: $0) })
      try await cluster.advance(by: .seconds(1))
      try await cluster[1].write(Act.send(["f"] + Self.texts("a", 10), queue: "mail"))
      try await cluster.advance(by: .seconds(5))
      #expect(try await cluster[1].read { $0.ends.count } == 11)
      _ = try await cluster[1].write(
        contentsOf: Self.texts("silent", 20).map { Act.send([$0], queue: $0) })
      try await cluster.advance(by: .seconds(400))
      #expect(log.running.count == 12)
    }
  }

  @Test(
    "A limit of one keeps the order through failures, a failover and a handler that outlasts its timeout"
  )
  func order() async throws {
    try await Mailroom.run { cluster, log in
      try await cluster[1].write(
        Act.send(["f", "w", "g", "h", "z"], queue: "q", concurrency: 1, attempts: 3))
      try await cluster.wait { log.texts.count == 4 }
      try await cluster.crash(.leader)
      try await cluster.advance(by: .seconds(90))
      #expect(log.texts == ["f", "f", "f", "w", "w", "g", "h"])
      try await cluster.advance(by: .seconds(400))
      #expect(log.texts.dropFirst(7) == ["h", "h", "z"])
      #expect(try await cluster.leader.read { $0.ends.map(\.first) } == ["f", "w", "g", "h", "z"])
    }
  }

  @Test("An empty queue costs nothing")
  func emptyQueues() {
    var (state, attempts, options) = (
      ApplicationState(), Attempts(concurrency: 16), EffectOptions()
    )
    options.queue = "q"
    state.apply(Cause(index: 1, time: .epoch, actions: [.request([], options)]))
    for _ in 0..<2 {
      attempts.update(nil, in: state, at: .epoch)
      for attempt in attempts.begin(in: state) {
        _ = state.apply(EffectReport(attempt.stamp, failure: nil), at: .epoch)
        attempts.end(attempt)
        attempts.release(attempt)
        attempts.finish(attempt.stamp)
      }
    }
    #expect(
      state.pending.queues.isEmpty && state.version < .effectOptions && attempts.queues.isEmpty)
  }
}

@Suite("The threads of handlers", .realTime, .timeLimit(.minutes(5)))
struct HandlerThreadTests {
  @Test("Handlers that block all threads of their replica leave one for another")
  func shares() async throws {
    let greedy = AttemptExecutor(on: try #require(HandlerThreads()))
    let other = AttemptExecutor(on: try #require(HandlerThreads()))
    let gate = Monitor((count: 0, isOpen: false))
    func open() {
      gate.withLock { $0.isOpen = true }
      gate.wake()
    }
    defer { open() }
    let tasks = (0..<200).map { _ in
      Task(executorPreference: greedy) {
        gate.withLock { $0.count += 1 }
        _ = gate.wait { $0.isOpen ? true : nil }
      }
    }
    try await LoopbackSite.until { gate.withLock { $0.count } >= 32 }
    #expect(await Task(executorPreference: other) { gate.withLock { $0.count } }.value <= 64)
    open()
    for task in tasks { await task.value }
  }
}
