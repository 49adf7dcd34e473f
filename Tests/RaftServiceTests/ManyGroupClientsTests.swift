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

  /// How many connections are open to a port; other tests of this process have other ports.
  private static func connectionCount(to address: String) throws -> Int {
    let port: UInt16 = try #require(address.split(separator: ":").last.flatMap { UInt16($0) })
    let file = try SystemFileSystem().open("/proc/net/tcp", .readOnly)
    defer { file.close() }
    var table: [UInt8] = []
    while case let bytes = try file.read(upTo: 1 << 16, at: table.count), !bytes.isEmpty {
      table += bytes
    }
    return String(decoding: table, as: UTF8.self).split(separator: "\n").count { line in
      let fields: [Substring] = line.split(separator: " ")
      let isEstablished: Bool = fields.count > 3 && fields[3] == "01"
      return isEstablished && UInt16(fields[2].suffix(4), radix: 16) == port
    }
  }

  @Test(
    "A thousand groups write and read over one connection, and subscribe over few",
    .linuxOnly("/proc"))
  func thousand() async throws {
    let names: [String] = (0..<1000).map { "\($0)" }
    try await Self.withHost(groups: names) { hosts, address in
      let clients: [RaftClient<Ledger>] = names.map(hosts.group)
      let positions: Guarded<[Int: EventPosition]> = Guarded([:])
      await Array(clients.indices).forEach(atOnce: 32) { number in
        await #expect(throws: Never.self) {
          try await clients[number].write(Ledger.Add(amount: number), within: Self.limit)
          #expect(try await clients[number].read(Ledger.Total(), within: Self.limit) == number)
        }
      }
      // The tests that run beside this one have transports too.
      #expect((2..<250).contains(try Self.transportThreadCount()))
      // On a slow machine, a call that has timed out has taken its group to another connection.
      #expect((1...8).contains(try Self.connectionCount(to: address)))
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
