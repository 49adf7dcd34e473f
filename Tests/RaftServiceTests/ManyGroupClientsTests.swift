import RaftConcurrency
import RaftFiles
import TestPace
import Testing

@testable import RaftService
@testable import RaftTCPTransport

private struct Ledger: ReplicatedState {
  typealias Event = Int

  /// Whether a ``Wait`` may end.
  static let isReleased = Monitor<Bool>(false)

  struct Add: ReplicatedOperation {
    var amount: Int
    var padding: String = ""

    func apply(to ledger: inout Ledger, in step: Step<Ledger>) -> Int {
      ledger.total += self.amount
      step.publish(ledger.total)
      return ledger.total
    }
  }

  /// With padding, it is too long for a batch, and needs a connection of its own.
  struct Total: ReplicatedQuery {
    var padding: String = ""

    func run(on ledger: Ledger) -> Int { ledger.total }
  }

  struct Wait: ReplicatedQuery {
    var padding: String

    func run(on ledger: Ledger) -> Bool { Ledger.isReleased.wait { $0 ? 1 : nil } == 1 }
  }

  static let operations: Operations<Ledger> = [
    "add": Add.self, "total": Total.self, "wait": Wait.self,
  ]
  var total: Int = 0
}

@Suite("One client serves many groups over real sockets", .realTime, .timeLimit(.minutes(10)))
struct ManyGroupClientsTests {
  private typealias Cluster = LoopbackCluster<RaftHost<Ledger>>

  private static let limit: Duration = LoopbackSite.limit
  private static let padding = String(repeating: "x", count: ClientBatch.bytesMax)

  private static func withHost(
    groups: [String], _ body: (RaftClient<Ledger>, _ address: String) async throws -> Void
  ) async throws {
    try await Cluster.run(addresses: 1) { cluster in
      let host: RaftHost<Ledger> = try await cluster.startHosts { _ in
        Ledger()
      } configure: {
        $0.server.allowsClients = true
        $0.server.transport.connectionsMax = 4096
      }[0]
      await groups.forEach(atOnce: 64) { name in
        await #expect(throws: Never.self) { try await host.createGroup(name, within: Self.limit) }
      }
      let client = try RaftClient<Ledger>(cluster.addresses)
      try await body(client, cluster.addresses[0])
      await client.close()
    }
  }

  /// How many threads the transports of this process have.
  private static func transportThreadCount() throws -> Int {
    let files = SystemFileSystem()
    return try files.names(in: "/proc/self/task").count { thread in
      guard let file = try? files.open("/proc/self/task/\(thread)/comm", .readOnly) else {
        return false
      }
      defer { file.close() }
      return (try? file.read(upTo: 32, at: 0))?.starts(with: "raft-transport".utf8) == true
    }
  }

  /// The local ends of the open connections to a port; other tests of this process have other ports.
  ///
  /// The kernel's table can list a connection twice if other sockets change while it is read.
  private static func connections(to address: String) throws -> Set<Substring> {
    let port: UInt16 = try #require(address.split(separator: ":").last.flatMap { UInt16($0) })
    let file = try SystemFileSystem().open("/proc/net/tcp", .readOnly)
    defer { file.close() }
    var table: [UInt8] = []
    while case let bytes = try file.read(upTo: 1 << 16, at: table.count), !bytes.isEmpty {
      table += bytes
    }
    var ends: Set<Substring> = []
    for line in String(decoding: table, as: UTF8.self).split(separator: "\n") {
      let fields: [Substring] = line.split(separator: " ")
      let isEstablished: Bool = fields.count > 3 && fields[3] == "01"
      if isEstablished, UInt16(fields[2].suffix(4), radix: 16) == port { ends.insert(fields[1]) }
    }
    return ends
  }

  /// How many connections are open to a port.
  private static func connectionCount(to address: String) throws -> Int {
    try Self.connections(to: address).count
  }

  /// Lets a new client write to each group and read it, and counts its connections at the end.
  ///
  /// A group's total becomes its position in `groups`; only the first round changes it.
  ///
  /// - Returns: The count, and whether a call was so slow that it may have needed its own connection.
  private static func round(over groups: [String], at address: String, isFirst: Bool) async throws
    -> (connectionCount: Int, hasStalled: Bool)
  {
    let others: Set<Substring> = try Self.connections(to: address)
    let hosts = try RaftClient<Ledger>([address])
    let clients: [RaftClient<Ledger>] = groups.map(hosts.group)
    let longest: Guarded<(call: Duration, query: Duration)> = Guarded((.zero, .zero))
    await Array(clients.indices).forEach(atOnce: 32) { number in
      let start: ContinuousClock.Instant = .now
      await #expect(throws: Never.self) {
        let write = Ledger.Add(amount: isFirst ? number : 0)
        try await clients[number].write(write, within: Self.limit)
        let written: ContinuousClock.Instant = .now
        #expect(try await clients[number].read(Ledger.Total(), within: Self.limit) == number)
        longest.withLock { $0.query = max($0.query, .now - written) }
      }
      longest.withLock { $0.call = max($0.call, .now - start) }
    }
    // The tests that run beside this one have transports too.
    #expect((2..<250).contains(try Self.transportThreadCount()))
    let count: Int = try Self.connections(to: address).subtracting(others).count
    await hosts.close()
    // A server gives up after three quarters of an attempt's time. It holds the result of a query that
    // outlasts its time slice, and the client fetches that on a connection of its own.
    let (call, query) = longest.withLock { $0 }
    return (count, call >= ClientRouter.firstLimit * 0.75 || query >= QueryBatch.timeSlice)
  }

  @Test(
    "A thousand groups write and read over one connection, and subscribe over few",
    .linuxOnly("/proc"))
  func thousand() async throws {
    let names: [String] = (0..<1000).map { "\($0)" }
    try await Self.withHost(groups: names) { hosts, address in
      let clients: [RaftClient<Ledger>] = names.map(hosts.group)
      let positions: Guarded<[Int: EventPosition]> = Guarded([:])
      // A call that times out takes its group to another connection, and a query is repeated on one
      // of its own. So a round with too many connections is repeated, but only if the host stalled.
      // The suite's time limit ends the repetitions.
      var round: (connectionCount: Int, hasStalled: Bool) =
        try await Self.round(over: names, at: address, isFirst: true)
      while round.connectionCount > 8, round.hasStalled {
        try Task.checkCancellation()
        round = try await Self.round(over: names, at: address, isFirst: false)
      }
      let count: Int = round.connectionCount
      #expect(count >= 1 && count <= 8, "\(round)")
      await Array(clients.indices).forEach(atOnce: 4) { number in
        let position: EventPosition? = try? await clients[number].eventPosition(within: Self.limit)
        positions.withLock { $0[number] = position }
      }
      try await withThrowingDiscardingTaskGroup { group in
        for (number, client) in clients.enumerated() {
          let position: EventPosition = try #require(positions.withLock { $0[number] })
          group.addTask {
            for try await (total, _) in client.events(after: position) {
              return #expect(total == number + 1)
            }
          }
        }
        // The waiting subscriptions hold up no call that needs a connection of its own.
        let query = Ledger.Total(padding: Self.padding)
        #expect(try await clients[7].read(query, within: Self.limit) == 7)
        await clients.forEach(atOnce: 32) { client in
          await #expect(throws: Never.self) {
            try await client.write(Ledger.Add(amount: 1), within: Self.limit)
          }
        }
      }
      #expect(try Self.connectionCount(to: address) <= 32)
    }
  }

  @Test("The slow queries of two groups leave connections for a third", .linuxOnly("/proc"))
  func slowGroups() async throws {
    try await Self.withHost(groups: ["a", "b", "c"]) { hosts, address in
      try await withThrowingDiscardingTaskGroup { group in
        defer {
          Ledger.isReleased.withLock { $0 = true }
          Ledger.isReleased.wake()
        }
        for name in Array(repeating: ["a", "b"], count: 60).joined() {
          group.addTask {
            let query = Ledger.Wait(padding: Self.padding)
            _ = try await hosts.group(name).read(query, within: Self.limit * 2)
          }
        }
        try await Cluster.until { try Self.connectionCount(to: address) > 32 }
        let write = Ledger.Add(amount: 3, padding: Self.padding)
        #expect(try await hosts.group("c").write(write, within: Self.limit) == 3)
        #expect(try Self.connectionCount(to: address) < 48)
      }
    }
  }
}
