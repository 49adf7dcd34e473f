import RaftConcurrency
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("The pause that a receiver asks for")
struct PauseHintTests {
  @Test("It lengthens the pauses of the policy, and shortens none")
  func lengthens() async throws {
    try await Mailroom.run { cluster, log in
      try await cluster[1].write(Mailroom.Act.send(["limited"], attempts: 5, pause: 4))
      try await cluster.advance(by: .seconds(100))
      let times: [Instant] = log.attempts.map(\.time)
      let pauses: [Duration] = zip(times, times.dropFirst()).map { $1 - $0 }
      #expect(pauses.map(\.components.seconds) == [10, 10, 16, 32])
      #expect(try await cluster[1].read { $0.ends } == ["limited 5 busy"])
    }
  }
}

@Suite("The time of an attempt", .realTime, .timeLimit(.minutes(5)))
struct AttemptTimeTests {
  /// Blocks the threads that wait at it, until it is opened.
  private final class Gate: Sendable {
    private let state = Monitor((count: 0, isOpen: false))

    var waitingCount: Int { self.state.withLock { $0.count } }
    var isOpen: Bool { self.state.withLock { $0.isOpen } }

    func wait() {
      self.state.withLock { $0.count += 1 }
      _ = self.state.wait { $0.isOpen ? true : nil }
    }

    func open() {
      self.state.withLock { $0.isOpen = true }
      self.state.wake()
    }
  }

  /// More handlers than a process has threads for.
  private static let crowdCount: Int = 80

  @Test("It stands still while a handler waits for a thread after an await")
  func resumption() async throws {
    let threads: HandlerThreads = try #require(HandlerThreads())
    let executor = AttemptExecutor(on: threads)
    let gate = Gate()
    defer { gate.open() }
    let handler = Task(executorPreference: executor) {
      executor.begin()
      while !gate.isOpen { await Task.yield() }
    }
    try await LoopbackSite.until { executor.usedTime > .milliseconds(50) }
    let crowd = (0..<Self.crowdCount).map { _ in
      Task(executorPreference: AttemptExecutor(on: threads)) { gate.wait() }
    }
    // The turns of a replica are in order, so the handler's next one is behind the whole crowd.
    try await LoopbackSite.until {
      let before: Duration = executor.usedTime
      await Task.yield()
      return executor.usedTime == before
    }
    gate.open()
    await handler.value
    for task in crowd { await task.value }
  }

  @Test("An effect whose handler has only waited for a thread is not given up")
  func waitingAttempts() async throws {
    try await LoopbackSite.with { site in
      let (server, end) = try await site.start(Mailroom(), in: "waiting")
      try await server.waitUntilReady(within: .generous)
      let texts: [String] = (0..<Self.crowdCount).map { "\($0)" }
      try await server.write(Mailroom.Act.send(texts, attempts: 1), within: .generous)
      let gate = Gate()
      defer { gate.open() }
      let performing = Task {
        try await server.performEffects(concurrency: texts.count, timeout: .milliseconds(100)) {
          _, _ in gate.wait()
        }
      }
      // The handlers that have a thread exceed their time, which began after the others began to wait.
      try await LoopbackSite.until {
        try await server.read(within: .generous) { !$0.ends.isEmpty }
      }
      gate.open()
      try await LoopbackSite.until {
        try await server.read(within: .generous) { $0.ends.count == texts.count }
      }
      try await LoopbackSite.until { gate.waitingCount == texts.count }
      performing.cancel()
      try await performing.value
      await server.shutdown()
      try await end.value
    }
  }
}
