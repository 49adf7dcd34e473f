#if ServiceLifecycle && SwiftLog
import Logging
import RaftConcurrency
import RaftService
import ServiceLifecycle
import TestPace
import Testing

@Suite("A service on the leader alone", .realTime, .timeLimit(.minutes(5)))
struct LeaderServiceTests {
  private struct Fault: Error, Equatable {}

  /// Runs each server with its service in a group of its own, and shuts all groups down after the
  /// body.
  private static func run(
    _ trio: Trio, with services: [any Service], _ body: () async throws -> Void
  ) async throws {
    let groups = zip(trio.servers, services).map { server, service in
      ServiceGroup(services: [server, service], logger: trio.loggers[0])
    }
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      for group in groups { tasks.addTask { try await group.run() } }
      try await trio.found()
      try await body()
      for group in groups { await group.triggerGracefulShutdown() }
      try await tasks.waitForAll()
    }
  }

  @Test("It moves with the leadership, also if its writes fail then, and does not overlap itself")
  func moves() async throws {
    try await Trio.with { trio in
      let diary = Diary()
      let services = trio.servers.map { server in
        LeaderService(on: server.node) { leadership in
          diary.note("\(leadership.leaderID.node) begins")
          defer { diary.note("\(leadership.leaderID.node) ends") }
          while true { _ = try await leadership.write([1]) }
        }
      }
      try await Self.run(trio, with: services) {
        await diary.read(through: "1 begins")
        for (from, to) in [(0, 1), (1, 0)] {
          try await trio.servers[from].node.transferLeadership(to: trio.servers[to].node.id)
          await diary.read(through: "\(to + 1) begins")
        }
      }
      let lines = diary.all
      for id in 1...3 {
        let own = lines.filter { $0.hasPrefix("\(id)") }
        #expect(own.count >= [4, 2, 0][id - 1] && own.count.isMultiple(of: 2))
        for (index, line) in own.enumerated() {
          #expect(line == (index.isMultiple(of: 2) ? "\(id) begins" : "\(id) ends"), "\(lines)")
        }
      }
    }
  }

  @Test("A service in it is cancelled when the leadership ends, and else shuts down gracefully")
  func service() async throws {
    try await Trio.with { trio in
      let diary = Diary()
      let services = trio.servers.map { server in
        LeaderService(on: server.node, running: Worker(id: server.node.id, diary: diary))
      }
      try await Self.run(trio, with: services) {
        await diary.read(through: "1 works")
        try await trio.servers[0].node.transferLeadership(to: 2)
        await diary.read(through: "2 works")
      }
      #expect(diary.all.contains("1 is cancelled"))
      #expect(diary.all.contains("2 ends gracefully"))
    }
  }

  @Test("An error of the work ends it, and the group")
  func fails() async throws {
    try await Trio.with { trio in
      let work = LeaderService(on: trio.servers[0].node) { _ in throw Fault() }
      try await trio.run(trio.servers[1...]) {
        let group = ServiceGroup(services: [trio.servers[0], work], logger: trio.loggers[0])
        let end = Task { try await group.run() }
        try await trio.servers[0].node.bootstrap(with: trio.servers.map(\.member))
        await #expect(throws: Fault()) { try await end.value }
      }
    }
  }

  @Test("A leader that waits for a quorum shuts down gracefully")
  func withoutQuorum() async throws {
    try await Trio.with { trio in
      let diary = Diary()
      let node = trio.servers[0].node
      let work = LeaderService(on: node) { leadership in
        _ = await node.metricsUpdates.first { $0.hasQuorumContact }
        diary.note("serves")
        _ = await node.metricsUpdates.first { !$0.hasQuorumContact }
        defer { diary.note("fails") }
        _ = try await leadership.write([1])
      }
      let group = ServiceGroup(services: [trio.servers[0], work], logger: trio.loggers[0])
      async let end: Void = group.run()
      try await trio.run(trio.servers[1...]) {
        try await trio.found()
        await diary.read(through: "serves")
      }
      await diary.read(through: "fails")
      await #expect(throws: ReadError.self) { try await node.linearizableRead() }
      await group.triggerGracefulShutdown()
      try await end
      #expect(node.metrics.state == .shutdown)
    }
  }

  @Test("The work begins again after a server's call has timed out")
  func timeout() async throws {
    try await Trio.with { trio in
      let diary = Diary()
      let work = LeaderService(on: trio.servers[0].node) { _ in
        diary.note("attempt \(diary.all.count + 1)")
        if diary.all.count == 1 { throw ClusterError(.unavailable, "no leader") }
      }
      try await trio.run(trio.servers[1...]) {
        let group = ServiceGroup(services: [trio.servers[0], work], logger: trio.loggers[0])
        async let end: Void = group.run()
        try await trio.found()
        await diary.read(through: "attempt 2")
        await group.triggerGracefulShutdown()
        try await end
        #expect(diary.all == ["attempt 1", "attempt 2"])
      }
    }
  }

  @Test("In a group that stops the server first, it waits for its turn to end")
  func order() async throws {
    try await Trio.with { trio in
      let diary = Diary()
      let work = LeaderService(on: trio.servers[0].node) { _ in
        diary.note("begins")
        await untilCancelled()
      }
      try await trio.run(trio.servers[1...]) {
        let group = ServiceGroup(services: [work, trio.servers[0]], logger: trio.loggers[0])
        let end = Task { try await group.run() }
        try await trio.found()
        await diary.read(through: "begins")
        await group.triggerGracefulShutdown()
        try await end.value
      }
    }
  }
}

/// What services did, in order.
private final class Diary: Sendable {
  private let lines = Guarded<[String]>([])
  private let (unread, writing) = AsyncStream.makeStream(of: String.self)

  var all: [String] { self.lines.withLock { $0 } }

  func note(_ line: String) {
    self.lines.withLock { $0.append(line) }
    self.writing.yield(line)
  }

  /// Waits until this line is written, after those that were read before.
  func read(through last: String) async {
    _ = await self.unread.first { $0 == last }
  }
}

/// Works until its service group shuts down gracefully, or the task is cancelled.
private struct Worker: Service {
  let id: NodeID
  let diary: Diary

  func run() async {
    self.diary.note("\(self.id) works")
    do {
      try await gracefulShutdown()
      self.diary.note("\(self.id) ends gracefully")
    } catch {
      self.diary.note("\(self.id) is cancelled")
    }
  }
}
#endif
