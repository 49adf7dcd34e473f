import Raft
import RaftConcurrency
import TestPace
import Testing

@testable import RaftCoordination

@Suite("Clients of locks and keys", .realTime, .timeLimit(.minutes(5)))
struct CoordinationClientTests {
  @Test("A lease is renewed while the work goes on, and the lock is free after it")
  func renewal() async throws {
    try await Server.with { server in
      let lease = Duration.seconds(3)
      let token = try await server.client().withLock("a", by: "me", lease: lease) { token in
        await server.clock.sleep(for: lease * 1.2)
        let holders = try await server.client().holders(of: "a")
        #expect(holders.map(\.token) == [token])
        #expect(holders.map(\.owner) == ["me"])
        return token
      }
      #expect(server.coordination.claimCount == 0)
      try await server.client().withLock("a") { next in #expect(next > token) }
      await #expect(throws: Failure.self) {
        try await server.client().withLock("a") { _ in throw Failure() }
      }
      #expect(server.coordination.claimCount == 0)
    }
  }

  @Test("A lock is kept although its grant and each renewal take a third of the lease")
  func slowResponses() async throws {
    try await Server.with { server in
      let lease: Duration = .seconds(6)
      let client: CoordinationClient = server.client(respondingAfter: lease / 3)
      try await client.withLock("a", lease: lease) { token in
        await server.clock.sleep(for: lease)
        #expect(!Task.isCancelled)
        #expect(server.coordination.holders(of: "a").map(\.token) == [token])
      }
    }
  }

  private struct Failure: Error {}

  @Test("Work is cancelled before a holder that is cut off loses its lease")
  func cutOff() async throws {
    try await Server.with { server in
      let isCutOff = Guarded(false)
      let wasHeld = Guarded(false)
      let client = server.client(isCutOff: isCutOff, respondingAfter: .milliseconds(300))
      await #expect(throws: CoordinationError.leaseLost) {
        try await client.withLock("a", lease: .seconds(1)) { token in
          isCutOff.withLock { $0 = true }
          await server.clock.sleep(for: .seconds(60))
          #expect(Task.isCancelled)
          // The state's time goes on with a command.
          _ = try server.apply(.commit(.init([])))
          wasHeld.withLock { $0 = server.coordination.holders(of: "a").map(\.token) == [token] }
        }
      }
      #expect(wasHeld.withLock { $0 })
    }
  }

  @Test("Work is cancelled when a server says that its claim has ended")
  func ended() async throws {
    try await Server.with { server in
      await #expect(throws: CoordinationError.leaseLost) {
        try await server.client().withLock("a", lease: .milliseconds(600)) { _ in
          for holder in server.coordination.holders(of: "a") {
            _ = try server.apply(.release(name: "a", claim: holder.claim))
          }
          await server.clock.sleep(for: .seconds(60))
        }
      }
    }
  }

  @Test("One who stops waiting leaves the queue")
  func givingUp() async throws {
    try await Server.with { server in
      _ = try server.apply(.acquire(.init("a", lease: .seconds(3600))))
      for limit in [Duration.zero, .milliseconds(50)] {
        await #expect(throws: CoordinationError.notHeld) {
          try await server.client().withLock("a", within: limit) { _ in }
        }
      }
      #expect(server.coordination.claimCount == 1)
      let waiting = Task { try await server.client().withLock("a") { _ in } }
      #expect(await server.wait { $0.claimCount == 2 })
      waiting.cancel()
      await #expect(throws: CancellationError.self) { try await waiting.value }
      #expect(server.coordination.claimCount == 1)
    }
  }

  @Test("A candidate leads when the leader is cut off, with a greater token")
  func election() async throws {
    try await Server.with { server in
      let isCutOff = Guarded(false)
      let reigns = Guarded<[(name: String, token: UInt64)]>([])
      try await withThrowingTaskGroup(of: Void.self) { candidates in
        for (name, client) in [("a", server.client(isCutOff: isCutOff)), ("b", server.client())] {
          candidates.addTask {
            try await client.lead("job", by: name, lease: .seconds(3)) { token in
              reigns.withLock { $0.append((name, token)) }
              await server.clock.sleep(for: .seconds(3600))
              throw CancellationError()
            }
          }
          #expect(await server.wait { !$0.holders(of: "job").isEmpty })
        }
        #expect(await server.wait { $0.claimCount == 2 })
        isCutOff.withLock { $0 = true }
        #expect(await server.wait { $0.holders(of: "job").first?.owner == "b" })
        #expect(await server.wait { _ in reigns.withLock { $0.count } == 2 })
        candidates.cancelAll()
        // Cancelled candidates return without an error.
        try await candidates.waitForAll()
      }
      let found = reigns.withLock { $0 }
      #expect(found.map(\.name) == ["a", "b"])
      #expect(found[0].token < found[1].token)
    }
  }

  @Test("A reader that stops reading costs nothing, and learns what it missed")
  func slowReader() async throws {
    try await Server.with { server in
      let client = server.client()
      try await client.commit(.init([.put("k", [0]), .put("other", [])]))
      var reader = client.watch("k", since: 0).makeAsyncIterator()
      let first = try await reader.next()
      #expect(first == .commit(.init(revision: 1, changes: [.put("k", [0])])))
      for number in 0..<10_001 {
        _ = try server.apply(.commit(.init([.put("k", [UInt8(number & 255)])])))
      }
      let second = try await reader.next()
      #expect(second == .gap(revision: 10_002))
      #expect(try await client.entries(under: "").revision == 10_002)
      let next = Task { [reader] in
        var reader = reader
        return try await reader.next()
      }
      try await client.commit(.init([.delete("k")]))
      let third = try await next.value
      #expect(third == .commit(.init(revision: 10_003, changes: [.delete("k")])))
    }
  }

  @Test("A transaction that no server accepts is not sent; a conflict names the key")
  func transactions() async throws {
    try await Server.with { server in
      let client = server.client()
      let revision = try await client.commit(.init([.put("k", [1])]))
      #expect(try await client.entry(at: "k")?.version == revision)
      await #expect(throws: CoordinationError.conflict(key: "k", version: revision)) {
        try await client.commit(.init(if: [.init("k", version: nil)], [.delete("k")]))
      }
      await #expect(throws: CoordinationError.refused(.tooManyKeys)) {
        let changes = (0..<200).map { Coordination.Change.delete("\($0)") }
        try await server.client(isCutOff: Guarded(true)).commit(.init(changes))
      }
    }
  }
}
