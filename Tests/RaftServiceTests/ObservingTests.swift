import RaftConcurrency
import TestPace
import TestServers
import Testing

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
      if number == Self.poison { throw Odd() }
      return number
    }

    mutating func apply(_ number: Int, in context: ApplyContext) { self.sum += number }

    func evenSum() throws -> Int {
      guard self.sum % 2 == 0 else { throw Odd() }
      return self.sum
    }
  }

  private struct Odd: Error {}

  private static let limit = BackupSite.limit

  @Test("A follower's first value is current, equal ones are skipped, and the last one arrives")
  func values() async throws {
    try await BackupSite.with { site in
      let servers = try await site.cluster(Tally(), in: "a")
      let follower = try #require(servers.first { !$0.node.isLeader })
      let writer = try #require(servers.first { $0 !== follower })
      try await writer.write(10, within: Self.limit)
      let tens = follower.observe(within: Self.limit) { $0.sum / 10 }
      var slow = tens.makeAsyncIterator()
      #expect(try await slow.next() == 1)
      let reader = Task {
        var seen: [Int] = []
        for try await value in tens {
          seen.append(value)
          if value == 6 { break }
        }
        return seen
      }
      for _ in 0..<50 { try await writer.write(1, within: Self.limit) }
      let seen = try await reader.value
      #expect(seen == Set(seen).sorted())
      #expect(try await slow.next() == 6)
    }
  }

  @Test("A change during an evaluation leads to another one")
  func changeMeanwhile() async throws {
    try await BackupSite.with { site in
      let server = try await site.cluster(Tally(), in: "a", of: 1)[0]
      var values = ObservedValues(at: server, overhead: .zero) { consistency, _ in
        let sum = try await server.read(consistency, within: Self.limit) { $0.sum }
        if sum == 0 { try await server.write(1, within: Self.limit) }
        try await server.read(within: Self.limit) { _ in }
        return sum
      }.makeAsyncIterator()
      #expect(try await [values.next(), values.next()] == [0, 1])
    }
  }

  enum Ending: CaseIterable { case cancellation, shutdown, pause, bodyThrows }

  @Test("An observation ends with an error, once", arguments: Ending.allCases)
  func end(by ending: Ending) async throws {
    try await BackupSite.with { site in
      let server = try await site.cluster(Tally(), in: "a", of: 1)[0]
      let hasValue = Promise<Void>()
      let reader = Task { () -> (any Error)? in
        var values = server.observe(within: Self.limit) { try $0.evenSum() }.makeAsyncIterator()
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
        #expect(try await reader.value is CancellationError)
      case .shutdown:
        await server.shutdown()
        #expect((try await reader.value as? ClusterError)?.kind == .unavailable)
      case .pause:
        _ = try? await server.node.write(Tally.poison)
        #expect((try await reader.value as? ClusterError)?.message.contains("Odd") == true)
      case .bodyThrows:
        try await server.write(1, within: Self.limit)
        #expect(try await reader.value is Odd)
      }
    }
  }

  @Test("An observed group falls silent, and its observer ends when the group is removed")
  func group() async throws {
    try await HostGroup.with { hosts in
      try await hosts[1].createGroup("a", within: Self.limit)
      let server = try await hosts[2].group("a", within: Self.limit)
      let seen = Guarded<[[Int]]>([])
      let reader = Task {
        for try await numbers in server.observe(within: Self.limit, { $0.numbers }) {
          seen.withLock { $0.append(numbers) }
        }
      }
      try await HostGroup.until { seen.withLock { $0 == [[]] } }
      try await hosts.untilWellAndQuiescent()
      try await hosts.write(4, to: "a", at: 3)
      try await HostGroup.until { seen.withLock { $0 == [[], [4]] } }
      try await hosts[1].removeGroup("a", within: Self.limit)
      await #expect(throws: ClusterError.self) { try await reader.value }
    }
  }

  @Test("Evaluations take a fortieth of the time, and an occasional one does not wait")
  func pace() {
    var (pace, now) = (EvaluationPace(), Instant(nanoseconds: 0))
    for _ in 0..<1000 {
      now = max(now, pace.due) + .milliseconds(1)
      pace.spend(.milliseconds(1), at: now)
    }
    #expect((39_000_000_000...40_000_000_000).contains(now.nanoseconds))
    now = now + .seconds(1)
    pace.spend(.milliseconds(5), at: now)
    #expect(pace.due <= now)
    pace.spend(.milliseconds(5), at: now)
    #expect(pace.due == now + .milliseconds(150))
  }

  @Test("The error of a read's body reaches the caller, and other reads keep their typed errors")
  func throwingReads() async throws {
    func typed(_ server: RaftServer<Tally>) async throws(ClusterError) -> [Int] {
      try await [server.read(\.sum), server.read(.local) { $0.sum }]
    }
    func typed(_ node: RaftNode<Tally>) async throws(ReadError) -> [Int] {
      try await [node.read { $0.sum }, node.read(.linearizable, \.sum)]
    }
    try await BackupSite.with { site in
      let server = try await site.cluster(Tally(), in: "a", of: 1)[0]
      #expect(try await server.read(within: Self.limit) { try $0.evenSum() } == 0)
      try await server.write(1, within: Self.limit)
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
