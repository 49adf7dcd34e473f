import RaftConcurrency
import RaftPlatform
import TestPace
import TestServers
import Testing

@testable import Raft
@testable import RaftService

@Suite("Observed values, and reads that throw", .realTime, .timeLimit(.minutes(5)))
struct ObservingTests {
  private struct Tally: SynchronousStateMachine, Codable {
    /// No server can decode this command once it is in the log.
    static let poison = -1
    var sum = 0

    static func encode(_ number: Int, into writer: inout PayloadWriter) { writer.write(number) }

    static func decode(_ payload: PayloadReader) throws -> Int {
      var payload = payload
      let number: Int = try payload.read()
      if number == Self.poison, !payload.isReadingBack { throw Odd() }
      return number
    }

    mutating func apply(_ number: Int, in context: ApplyContext) { self.sum += number }

    func evenSum() throws -> Int {
      guard self.sum % 2 == 0 else { throw Odd() }
      return self.sum
    }
  }

  private struct Odd: Error {}

  @Test("A follower's first value is current, equal ones are skipped, and the last one arrives")
  func values() async throws {
    try await TestCluster.run(Tally()) { cluster in
      let (follower, writer) = try await (cluster.follower, cluster.leader)
      try await writer.write(10)
      let tens = follower.observe { $0.sum / 10 }
      var slow = tens.makeAsyncIterator()
      #expect(try await slow.next() == 1)
      let reader = cluster.task {
        var seen: [Int] = []
        for try await value in tens {
          seen.append(value)
          if value == 6 { break }
        }
        return seen
      }
      for _ in 0..<50 { try await writer.write(1) }
      let seen = try await cluster.wait(for: reader)
      #expect(seen == Set(seen).sorted())
      #expect(try await slow.next() == 6)
    }
  }

  @Test("A change during an evaluation leads to another one")
  func changeMeanwhile() async throws {
    try await TestCluster.run(Tally(), servers: 1) { cluster in
      let server = try cluster[1]
      var values = ObservedValues(at: server, overhead: .zero) { consistency, _ in
        let sum = try await server.read(consistency) { $0.sum }
        if sum == 0 { try await server.write(1) }
        try await server.read { _ in }
        return sum
      }.makeAsyncIterator()
      #expect(try await [values.next(), values.next()] == [0, 1])
    }
  }

  @Test("A write passes the slow observers that an earlier one has woken")
  func slowObservers() async throws {
    try await LoopbackSite.with { site in
      let server: RaftServer<Tally> = try await site.cluster(Tally(), in: "tally", of: 1)[0]
      // How many evaluations have seen each sum.
      let counts = Guarded<[Int: Int]>([:])
      let values: ObservedValues<Int> = server.observe(within: .generous) { tally in
        counts.withLock { $0[tally.sum, default: 0] += 1 }
        let end: Duration = threadProcessorTime() + .microseconds(500)
        while threadProcessorTime() < end {}
        if tally.sum == 1 { _ = Monitor(()).wait(atMost: 30_000_000) { _ in Bool?.none } }
        return tally.sum
      }
      try await withThrowingDiscardingTaskGroup { group in
        for _ in 0..<60 { group.addTask { _ = try await values.first { $0 == 2 } } }
        try await LoopbackSite.until { counts.withLock { $0[0, default: 0] } >= 60 }
        try await server.write(1, within: .generous)
        try await LoopbackSite.until { counts.withLock { $0[1, default: 0] } >= 12 }
        let before: Int = counts.withLock { $0[1, default: 0] }
        try await server.write(1, within: .generous)
        #expect(counts.withLock { $0[1, default: 0] } - before <= 20)
      }
    }
  }

  enum Ending: CaseIterable { case cancellation, shutdown, pause, bodyThrows }

  @Test("An observation ends with an error, once", arguments: Ending.allCases)
  func end(by ending: Ending) async throws {
    try await TestCluster.run(Tally(), servers: 1) { cluster in
      let server = try cluster[1]
      let hasValue = Promise<Void>()
      let reader = cluster.task { () throws -> (any Error)? in
        var values = server.observe { try $0.evenSum() }.makeAsyncIterator()
        #expect(try await values.next() == 0)
        hasValue.fulfill(())
        let error = await #expect(throws: (any Error).self) { try await values.next() }
        #expect(try await values.next() == nil)
        return error
      }
      _ = await hasValue.value()
      switch ending {
      case .cancellation:
        reader.cancel()
        #expect(try await cluster.wait(for: reader) is CancellationError)
      case .shutdown:
        await server.shutdown()
        #expect((try await cluster.wait(for: reader) as? ClusterError)?.kind == .unavailable)
      case .pause:
        cluster.isCheckedAtEnd = false
        _ = try? await server.node.write(Tally.poison)
        #expect(
          (try await cluster.wait(for: reader) as? ClusterError)?.message.contains("Odd") == true)
      case .bodyThrows:
        try await server.write(1)
        #expect(try await cluster.wait(for: reader) is Odd)
      }
    }
  }

  @Test("An observed group falls silent, and its observer ends when the group is removed")
  func group() async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a")
      let server = try await hosts[2].group("a")
      let seen = Guarded<[[Int]]>([])
      let reader = hosts.task {
        for try await numbers in server.observe({ $0.numbers }) {
          seen.withLock { $0.append(numbers) }
        }
      }
      try await hosts.wait { seen.withLock { $0 == [[]] } }
      try await hosts.untilWellAndQuiescent()
      try await hosts.write(4, to: "a", at: 3)
      try await hosts.wait { seen.withLock { $0 == [[], [4]] } }
      try await hosts[1].removeGroup("a")
      await #expect(throws: ClusterError.self) { try await hosts.wait(for: reader) }
    }
  }

  @Test("The error of a read's body reaches the caller, and other reads keep their typed errors")
  func throwingReads() async throws {
    @Sendable func typed(_ server: RaftServer<Tally>) async throws(ClusterError) -> [Int] {
      try await [server.read(\.sum), server.read(.local) { $0.sum }]
    }
    @Sendable func typed(_ node: RaftNode<Tally>) async throws(ReadError) -> [Int] {
      try await [node.read { $0.sum }, node.read(.linearizable, \.sum)]
    }
    try await TestCluster.run(Tally(), servers: 1) { cluster in
      let server = try cluster[1]
      #expect(try await server.read { try $0.evenSum() } == 0)
      try await server.write(1)
      await #expect(throws: Odd.self) { try await server.read { try $0.evenSum() } }
      await #expect(throws: Odd.self) { try await server.read(.local) { try $0.evenSum() } }
      await #expect(throws: Odd.self) { try await server.node.read { try $0.evenSum() } }
      await #expect(throws: Odd.self) { try await server.node.read(.local) { try $0.evenSum() } }
      let leadership = try server.node.asLeader()
      await #expect(throws: Odd.self) { try await leadership.read { try $0.evenSum() } }
      #expect(try await typed(server) + typed(server.node) == [1, 1, 1, 1])
      await server.shutdown()
      await #expect(throws: ClusterError.self) { try await server.read { try $0.evenSum() } }
    }
  }
}
