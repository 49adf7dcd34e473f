import RaftConcurrency
import RaftTCPTransport
import TestPace
import Testing

@testable import RaftCoordination
@testable import RaftService

@Suite(
  "Waiters and watches of a group do not poll", .realTime, .serialized, .timeLimit(.minutes(5)))
struct WaiterTests {
  private static let limit = Duration.seconds(30)

  /// So long that no renewal helps a waiter.
  private static let lease = Duration.seconds(3600)

  /// A client of the group "a" at one host, which counts its reads.
  private final class Counted: Sendable {
    let client: CoordinationClient
    private let hosts: Hosts
    private let reads: Guarded<Int>

    init(at id: Int, of hosts: Hosts, polls: Bool = false) async throws {
      let real = try await hosts[id].group("a").coordination
      let reads = Guarded(0)
      var client = CoordinationClient(clock: real.clock, write: real.write) { query in
        defer { reads.withLock { $0 += 1 } }
        return try await real.read(query)
      }
      client.replica = polls ? nil : real.replica
      (self.client, self.hosts, self.reads) = (client, hosts, reads)
    }

    var count: Int { self.reads.withLock { $0 } }

    /// Takes a lock that nobody renews, and returns the claim.
    func take(_ name: String, for lease: Duration = WaiterTests.lease) async throws -> UInt64 {
      let request = Coordination.Acquisition(name, by: "", lease: lease)
      guard case .holds(let claim, _) = try await self.client.write(.acquire(request), limit) else {
        throw CoordinationError.notHeld
      }
      return claim
    }

    /// Returns a task that ends with the lock, once it waits for it.
    func wait(for name: String) async throws -> Task<Void, any Error> {
      let task = self.hosts.task {
        try await self.client.withLock(name, lease: lease, within: lease) { _ in }
      }
      try await self.hosts.wait { self.count > 0 }
      return task
    }
  }

  private static func withGroup(_ body: @Sendable (Hosts) async throws -> Void) async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a")
      try await body(hosts)
    }
  }

  @Test("A waiter reads once, until its claim is granted")
  func waiter() async throws {
    try await Self.withGroup { hosts in
      let holder = try await Counted(at: 1, of: hosts)
      let claim = try await holder.take("x")
      let (woken, polling) = (
        try await Counted(at: 2, of: hosts), try await Counted(at: 3, of: hosts, polls: true)
      )
      let waits = [try await woken.wait(for: "x"), try await polling.wait(for: "x")]
      try await holder.client.withLock("another") { _ in }
      try await hosts.wait { polling.count > 5 }
      try await hosts.untilWellAndQuiescent()
      #expect(woken.count == 1)
      _ = try await holder.client.write(.release(name: "x", claim: claim), Self.limit)
      for wait in waits { try await hosts.wait(for: wait) }
    }
  }

  @Test("A waiter gets the lock of a dead holder, and one that is cancelled leaves the queue")
  func deadHolder() async throws {
    try await Self.withGroup { hosts in
      let waiter = try await Counted(at: 2, of: hosts)
      _ = try await waiter.take("kept")
      let cancelled = try await waiter.wait(for: "kept")
      cancelled.cancel()
      await #expect(throws: CancellationError.self) { try await hosts.wait(for: cancelled) }
      _ = try await Counted(at: 1, of: hosts).take("x", for: .seconds(1))
      try await waiter.client.withLock("x", lease: .seconds(3)) { _ in }
    }
  }

  @Test("A grant that arrives in a snapshot wakes its waiter")
  func snapshot() async throws {
    try await Self.withGroup { hosts in
      let holder = try await Counted(at: 1, of: hosts)
      let claim = try await holder.take("x")
      let wait = try await Counted(at: 3, of: hosts).wait(for: "x")
      for id in 1...3 {
        try hosts[id].network.connect(to: hosts[id].servers.filter { ($0.id == 3) == (id == 3) })
      }
      try await hosts.until { $0.map(\.present.count) == [2, 2, 1] }
      try await hosts.write(1, to: "a", at: 1)
      _ = try await holder.client.write(.release(name: "x", claim: claim), Self.limit)
      try await hosts.write(2, to: "a", at: 2)
      for id in 1...2 {
        let node = try await hosts[id].group("a").node
        try await hosts.wait {
          node.hosting?.buildSnapshot()
          node.hosting?.purgeKeptEntries()
          return node.metrics.purged == node.metrics.lastLogID
        }
      }
      for id in 1...3 { try hosts[id].network.connect(to: hosts[id].servers) }
      try await hosts.wait(for: wait)
    }
  }

  @Test("Watches let their group rest, deliver changes, and throw without a majority")
  func watches() async throws {
    try await Self.withGroup { hosts in
      var clients: [Counted] = []
      for id in 1...3 { clients.append(try await Counted(at: id, of: hosts)) }
      let seen = Guarded([0, 0, 0])
      let watches = clients.enumerated().map { index, counted in
        hosts.task {
          for try await _ in counted.client.watch("", since: 0) { seen.withLock { $0[index] += 1 } }
        }
      }
      defer { for watch in watches { watch.cancel() } }
      // Its reads are local, and measure the time.
      let polling = try await Counted(at: 1, of: hosts, polls: true)
      _ = try await polling.take("x")
      let wait = try await polling.wait(for: "x")
      defer { wait.cancel() }
      func untilNoWatchReads() async throws {
        var (reads, since) = ([Int](), 0)
        try await hosts.wait {
          if reads != clients.map(\.count) {
            (reads, since) = (clients.map(\.count), polling.count)
          }
          return polling.count > since + 25
        }
      }
      try await untilNoWatchReads()
      try await clients[0].client.commit(.init([.put("k", [1])]))
      try await hosts.wait { seen.withLock { $0 } == [1, 1, 1] }
      watches[2].cancel()
      try await hosts.stop(3)
      try await untilNoWatchReads()
      try await hosts.stop(2)
      for watch in watches[..<2] {
        await #expect(throws: (any Error).self) { try await hosts.wait(for: watch) }
      }
    }
  }
}
