import Raft
import RaftService
import RaftServing
import RaftSockets
import TestPace
import Testing

@testable import RaftCluster

@Suite("Servers that are far apart", .realTime, .timeLimit(.minutes(5)))
struct DistanceTests {
  @Test("Servers with default timeouts elect a leader, write and read at 150 to 200 ms")
  func defaults() async throws {
    let relay = try Relay(delay: LinkDelay(roundTrip: 150, jitter: 50))
    defer { relay.stop() }
    try await LoopbackSite.with { site in
      let far = try (0..<3).map { index in
        let port = try SocketAddress(parsing: site.addresses[index]).port
        return "127.0.0.1:\(try relay.listen(for: DirectedLink(from: 9, to: index), to: port))"
      }
      let servers = try await site.cluster(Entries(), in: "data") {
        ($0.peers, $0.advertisedAddress) = (
          far, site.addresses.firstIndex(of: $0.address).map { far[$0] }
        )
      }
      for index in 0..<3 {
        #expect(try await servers[index].write(index, within: LoopbackSite.limit) == index + 1)
      }
      #expect(try await servers[1].read(within: LoopbackSite.limit) { $0.numbers } == [0, 1, 2])
    }
  }

  @Test("A small batch follows one that has no reply, when its alarm has rung")
  func overlap() async throws {
    let (stream, waker) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    let outbox = Outbox(origin: 1, clock: SystemClock(), bytesMax: 1 << 20) { _, _ in waker.yield()
    }
    outbox.setLeadership(LeaderID(term: 1, node: 2))
    var batches: [[UInt8]] = []
    await withDiscardingTaskGroup { group in
      var wakeups = stream.makeAsyncIterator()
      for mark in UInt8(1)...3 {
        group.addTask {
          let entries = EncodedEntries([Array(repeating: mark, count: 25)])
          _ = await outbox.submit(EncodedCall(entries: entries), within: .seconds(3600))
        }
        while batches.count < mark, await wakeups.next() != nil {
          if let next = outbox.nextBatch() { batches.append(next.envelopes.payloads.map { $0[0] }) }
          if let due = outbox.takeFlushDeadline() { await outbox.waitForFlushTimer(at: due) }
        }
      }
      outbox.close("the test has ended")
    }
    #expect(batches == [[1], [2], [3]])
  }
}
