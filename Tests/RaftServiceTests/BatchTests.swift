import Raft
import RaftConcurrency
import TestPace
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Several commands in one call", .realTime, .serialized, .timeLimit(.minutes(5)))
struct BatchTests {
  @Test("Each server and each replica of a group returns the responses in order")
  func order() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let none = try await cluster[1].write(contentsOf: [])
      #expect(none.isEmpty)
      #expect(try await cluster[1].write(contentsOf: [7]) == [1])
      #expect(try await cluster.leader.write(contentsOf: [8, 9]) == [2, 3])
      #expect(try await cluster.follower.write(contentsOf: [10, 11, 12]) == [4, 5, 6])
      #expect(try await cluster[3].read { $0.numbers } == Array(7...12))
    }
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a")
      for id in 1...3 {
        #expect(try await hosts[id].group("a").write(contentsOf: [1, 2]) == [2 * id - 1, 2 * id])
      }
    }
  }

  @Test("An invalid command, too many commands or too many bytes reject the whole call")
  func limits() async throws {
    try await TestCluster.run(Entries()) {
      $1.configuration.writeBytesMax = 4096
    } body: { cluster in
      let server = try await cluster.follower
      await expectError(.invalid) { try await server.write(contentsOf: [1, -1, 2]) }
      await expectError(.tooLarge) { try await server.write(contentsOf: Array(0..<200)) }
      await expectError(.tooLarge) { try await server.write(contentsOf: Array(0...65_536)) }
      #expect(try await server.write(contentsOf: Array(0..<100)) == Array(1...100))
    }
  }

  @Test("If a leader dies after a part of the call, the next one gets just the rest (NuRaft#383)")
  func cutByFailover() async throws {
    let cut = Guarded<LogIndex?>(nil)
    try await TestCluster.run(Entries()) { id, options in
      options.configuration.appendEntriesMax = 2
      options.filterAppends { request, _ in
        id != 1 || cut.withLock { $0.map { request.header.previous.nextIndex <= $0 } ?? true }
      }
    } body: { cluster in
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[2].write(0)
      let last = try #require(cluster[1].node.metrics.lastLogID).index
      cut.withLock { $0 = last + 4 }
      let call = cluster.task {
        try await cluster[2].write(contentsOf: Array(1...10), within: .seconds(600))
      }
      try await cluster.wait {
        try await cluster[2].node.read(.local) { $0.numbers } == Array(0...4)
      }
      try await cluster.crash(1)
      cut.withLock { $0 = nil }
      #expect(try await cluster.wait(for: call) == Array(2...11))
      #expect(try await cluster[3].read { $0.numbers } == Array(0...10))
    }
  }

  /// The outcome of a call with two commands, which has been sent when the body runs.
  private func outcome(_ body: (inout WaitingWrites) -> Void) async -> Outbox.Outcome {
    await withUnsafeContinuation { writer in
      var writes = WaitingWrites()
      let call = EncodedCall(entries: .init([1, 2].map { Array(repeating: $0, count: 25) }))
      writes.add(
        WaitingWrite(call, id: 1, deadline: .distantFuture, writer: .task(writer)), call.entries)
      _ = writes.send(as: 0, to: LeaderID(term: 1, node: 1), bytesMax: .max)
      body(&writes)
      #expect(writes.count == 0 && writes.byteCount == 0 && writes.queuedCount == 0)
    }
  }

  @Test("A call whose rest is rejected does not claim that it had no effect", arguments: [0, 1])
  func restRejected(applied: Int) async {
    let outcome = await self.outcome { writes in
      var first = Outbox.Outcome.applied(1)
      if applied == 1 { _ = writes.complete(0, with: &first) }
      writes.requeueBatches(before: LeaderID(term: 2, node: 1))
      let rest = writes.send(as: 1, to: LeaderID(term: 2, node: 1), bytesMax: .max)
      #expect(rest?.envelopes.payloads.map { $0[0] } == Array([1, 2].dropFirst(applied)))
      _ = writes.reject(1, with: ClusterError(.storageFull, "the disk is full"))
    }
    await expectError(applied == 1 ? .outcomeUnknown : .storageFull) {
      _ = try ResponseCoder<Int>.make().responses(in: outcome)
    }
  }

  @Test("A call whose start came in a snapshot returns no shifted responses")
  func startInSnapshot() async {
    let outcome = await self.outcome { writes in
      var second = Outbox.Outcome.applied(2)
      writes.complete(1, with: &second)?.resume(returning: second)
    }
    await expectError(.responseDiscarded) {
      _ = try ResponseCoder<Int>.make().responses(in: outcome)
    }
  }
}
