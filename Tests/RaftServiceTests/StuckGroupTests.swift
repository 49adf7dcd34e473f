import RaftConcurrency
import RaftTCPTransport
import TestPace
import Testing

@testable import RaftService

private struct Turnstile: ReplicatedState {
  /// Whether a ``Wait`` may end.
  static let isOpen = Monitor<Bool>(false)

  struct Add: ReplicatedOperation {
    func apply(to turnstile: inout Turnstile, in step: Step<Turnstile>) -> Int {
      turnstile.count += 1
      return turnstile.count
    }
  }

  struct Wait: ReplicatedQuery {
    func run(on turnstile: Turnstile) -> Bool { Turnstile.isOpen.wait { $0 ? 1 : nil } == 1 }
  }

  static let operations: Operations<Turnstile> = ["add": Add.self, "wait": Wait.self]
  var count: Int = 0
}

@Suite("The requests of a stuck group leave room at its host", .realTime, .timeLimit(.minutes(10)))
struct StuckGroupTests {
  private typealias Cluster = LoopbackCluster<RaftHost<Turnstile>>

  private static func request(for group: String?) -> ClientRequest {
    ClientRequest(
      target: ClientRequest.Target(group: group), action: .query(name: "wait", isLocal: true),
      nanoseconds: .max)
  }

  /// How many requests find room, of the 256 that a port takes by default.
  private static func fill(_ counts: inout CallCounts, for group: String?) -> Int {
    (0..<1000).count { _ in
      (try? counts.begin(Self.request(for: group), connectionsMax: 1024)) != nil
    }
  }

  @Test("Each group takes two thirds of what the others leave, and a server without groups all")
  func shares() {
    var counts = CallCounts()
    let groups: [String] = ["a", "b", "c", "d", "e", "f", "g"]
    #expect(groups.map { Self.fill(&counts, for: $0) } == [170, 57, 19, 6, 2, 1, 1])
    #expect(Self.fill(&counts, for: "h") == 0)
    for _ in 0..<170 { counts.end(Self.request(for: "a")) }
    #expect(Self.fill(&counts, for: "a") == 113)
    counts = CallCounts()
    #expect(Self.fill(&counts, for: nil) == 256)
  }

  @Test("A client writes to another group meanwhile")
  func neighbor() async throws {
    try await Cluster.run(addresses: 1) { cluster in
      let host: RaftHost<Turnstile> = try await cluster.startHosts { _ in
        Turnstile()
      } configure: {
        $0.server.allowsClients = true
        $0.server.transport.connectionsMax = 48
      }[0]
      for name in ["stuck", "other"] { try await host.createGroup(name, within: Cluster.limit) }
      let client = try RaftClient<Turnstile>(cluster.addresses)
      var query = PayloadWriter()
      query.encode(Turnstile.Wait())
      let body: [UInt8] = ClientMessage(header: Self.request(for: "stuck"), payload: query.bytes)
        .bytes
      try await withThrowingTaskGroup(of: ClusterError?.self) { group in
        defer {
          Turnstile.isOpen.withLock { $0 = true }
          Turnstile.isOpen.wake()
        }
        // That is one more than the host takes of all groups.
        for _ in 0..<13 {
          group.addTask {
            try ClientMessage<ClientReply>(await host.registry.respond(toClient: body)).header.error
          }
        }
        let error: ClusterError? = try await group.next() ?? nil
        #expect(error?.kind == .overloaded)
        try #require(error?.message.hasPrefix("8 requests of clients for this group") == true)
        #expect(try await client.group("other").write(Turnstile.Add(), within: Cluster.limit) == 1)
      }
      await client.close()
    }
  }
}
