import RaftConcurrency
import RaftMemoryStore
import RaftService
import TestPace
import Testing

@Suite("Writes and locks at any server", .realTime, .timeLimit(.minutes(5)))
struct WritingTests {
  private static let limit = LoopbackSite.limit

  @Test("Each write is applied once and gets its own response, while the leader changes")
  func exactlyOnce() async throws {
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Entries(), in: "data")
      let (responses, isOver) = (Guarded<[Int: Int]>([:]), Promise<Void>())
      try await withThrowingTaskGroup(of: Void.self) { writers in
        for writer in 0..<12 {
          writers.addTask {
            for number in stride(from: writer, to: .max, by: 12) {
              let response = try await servers[writer % 3].write(number, within: Self.limit)
              responses.withLock { $0[number] = response }
              guard isOver.current == nil else { return }
            }
          }
        }
        defer { isOver.fulfill(()) }
        for index in 0..<4 {
          try await servers[index % 3].transferLeadership(within: Self.limit)
          try await servers[index % 3].write(1 << 40 + index, within: Self.limit)
        }
        isOver.fulfill(())
        try await writers.waitForAll()
      }
      let numbers = try await servers[2].read(within: Self.limit) { $0.numbers }
      let expected = responses.withLock { $0 }
      #expect(numbers.count == expected.count + 4)
      #expect(expected.allSatisfy { numbers[$0.value - 1] == $0.key })
    }
  }

  @Test("Writes of the node itself keep their responses between forwarded ones")
  func mixed() async throws {
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Entries(), in: "data")
      let responses = Guarded<[Int: Int]>([:])
      try await withThrowingTaskGroup(of: Void.self) { writers in
        for number in stride(from: 0, to: 600, by: 3) {
          writers.addTask {
            let response = try await servers[0].write(number, within: Self.limit)
            responses.withLock { $0[number] = response }
            // Only the leader takes these.
            for index in 0...2 {
              let pair = try? await servers[index].node.write(contentsOf: [number + 1, number + 2])
              guard let pair else { continue }
              return responses.withLock { ($0[number + 1], $0[number + 2]) = (pair[0], pair[1]) }
            }
          }
        }
        try await writers.waitForAll()
      }
      let numbers = try await servers[1].read(within: Self.limit) { $0.numbers }
      let expected = responses.withLock { $0 }
      #expect(expected.count > 200 && expected.allSatisfy { numbers[$0.value - 1] == $0.key })
    }
  }

  @Test("A key returns the first response at any server, also after a snapshot and a restart")
  func keys() async throws {
    try await TestCluster.run(Entries()) { cluster in
      for id in 1...3 {
        #expect(try await cluster[id].write(5, key: "order") == 1)
      }
      let reused = await #expect(throws: ClusterError.self) {
        try await cluster[2].write(6, key: "order")
      }
      #expect(reused?.kind == .keyReused && reused?.mayHaveTakenEffect == false)
      for (number, key) in [(-1, "a"), (1, ""), (1, String(repeating: "k", count: 257))] {
        let error = await #expect(throws: ClusterError.self) {
          try await cluster[2].write(number, key: key)
        }
        #expect(error?.httpStatus == 400)
      }

      let node = try cluster[3].node
      let applied = try #require(node.metrics.applied)
      node.triggers.buildSnapshot()
      try await node.wait(for: .snapshot(atLeast: applied.index), within: .seconds(30))
      try await cluster.stop(3)
      try await cluster.start(3) {
        $0.keyLifetime = .nanoseconds(1)
        $0.keyRetention = .zero
      }
      #expect(try await cluster[3].write(5, key: "order") == 1)
      for response in 2...3 {
        #expect(try await cluster[3].write(8, key: "brief") == response)
        try await cluster.advance(by: .nanoseconds(2))
      }
    }
  }

  @Test("A key also repeats a response that is nil, or none at all")
  func emptyResponses() async throws {
    struct Silent: StateMachine, Codable {
      func apply(_ number: Int, in context: ApplyContext) {}
    }
    struct Former: StateMachine, Codable {
      var number: Int?

      mutating func apply(_ number: Int, in context: ApplyContext) -> Int? {
        exchange(&self.number, with: number)
      }
    }
    func responses<Machine: StateMachine>(of machine: Machine) async throws -> [String]
    where Machine.Command == Int {
      var options = ServerOptions(address: "127.0.0.1:0")
      options.logger = NodeLogger { _ in }
      let server = try await RaftServer(
        id: 1, machine: machine, logStore: MemoryLogStore(), snapshotStore: MemorySnapshotStore(),
        options: options)
      async let _ = server.run()
      try await server.node.bootstrap(with: [server.member])
      var texts: [String] = []
      for number in [1, 2, 1, 2] {
        texts.append("\(try await server.write(number, key: "\(number)", within: Self.limit))")
      }
      return texts
    }
    #expect(try await responses(of: Silent()) == ["()", "()", "()", "()"])
    #expect(try await responses(of: Former()) == ["nil", "Optional(1)", "nil", "Optional(1)"])
  }

  @Test("Overload reaches the caller at once, and has no effect")
  func overload() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let server = try await cluster.start(1) {
        ($0.configuration.writeBytesMax, $0.configuration.pendingBytesMax) = (1024, 2048)
      }
      let first = await withTaskGroup(of: ClusterError?.self) { writers in
        for number in 0..<200 {
          writers.addTask {
            do throws(ClusterError) { try await server.write(number) } catch {
              return error
            }
            return nil
          }
        }
        defer { writers.cancelAll() }
        return await writers.next()
      }
      #expect(first??.kind == .overloaded && first??.mayHaveTakenEffect == false)
      try await cluster.abandon()
    }
  }

  @Test("A lock excludes other servers, and a former holder cannot write under it")
  func fencing() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let former = try await cluster[1].withLock("a", lease: .seconds(30)) { lock in
        let response = try await lock.write(1)
        #expect(response == 1)
        await #expect(throws: CoordinationError.notHeld) {
          try await cluster[2].withLock("a", lease: .seconds(30), within: .zero) { _ in }
        }
        return lock
      }
      try await cluster[2].withLock("a", lease: .seconds(30)) { lock in
        #expect(lock.token > former.token)
        await expectError(.lockLost) { try await former.write(2) }
        let response = try await lock.write(3)
        #expect(response == 2)
      }
    }
  }

  @Test("A shutdown fails readiness, drains the work, releases locks, and then leaves the cluster")
  func shutdownOrder() async throws {
    let (steps, holders) = (Guarded<[String]>([]), Guarded<[NodeID]>([]))
    try await TestCluster.stage(Entries()) { server in
      guard server.member.id == 1, steps.withLock({ $0.isEmpty }) else { return }
      _ = await Promise<Void>().value()
      let readiness = await server.readiness
      _ = try await Task { try await server.write(1) }.value
      steps.withLock { $0 += [readiness.description, "drained"] }
    } body: { cluster in
      for id in 2...3 { try await cluster.start(id) }
      let first = try await cluster.start(1) { $0.drainTimeout = .seconds(Int.max) }
      // The lease is longer than the test waits, so only a release lets the job move.
      @Sendable func job(on server: RaftServer<Entries>) async throws {
        try await server.runOnOneServer("job", lease: .seconds(600)) { _ in
          holders.withLock { $0.append(server.node.id) }
          _ = await Promise<Void>().value()
          steps.withLock { $0.append("job ended") }
          throw CancellationError()
        }
      }
      async let held: Void = job(on: first)
      try await cluster.wait { holders.withLock { $0 == [1] } }
      async let _ = job(on: cluster[2])
      try await cluster.stop(1)
      try await held
      #expect(steps.withLock { $0 } == ["the server is shutting down", "drained", "job ended"])
      try await cluster.wait { holders.withLock { $0 == [1, 2] } }
      #expect(try await cluster[3].read { $0.numbers } == [1])
      await #expect(throws: ClusterError.self) { try await first.write(2) }
    }
  }
}
