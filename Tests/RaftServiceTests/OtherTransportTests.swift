import Foundation
import RaftConcurrency
import RaftMemoryStore
import RaftTCPTransport
import TestPace
import Testing

@testable import RaftService

@Suite("Servers over other transports", .realTime, .timeLimit(.minutes(5)))
struct OtherTransportTests {
  private static let limit = LoopbackSite.limit

  /// A transport with nothing but what the protocol requires.
  private struct Minimal: ServerTransport {
    struct Connection: ForwardingConnection {
      let base: any PeerConnection
    }

    let base: any ServerTransport

    func connection(to member: Member) -> any PeerConnection {
      Connection(base: self.base.connection(to: member))
    }

    func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String {
      try await self.base.serve(endpoint, at: address)
    }

    func call(
      _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
    ) async throws(TransportError) -> [UInt8] {
      try await self.base.call(name, body, at: address, member: member, within: limit)
    }

    func close() async { await self.base.close() }
  }

  /// Sends Raft's own messages as JSON with a `MessageTransport`, and only service calls with its base.
  private struct OverMessages: ServerTransport {
    let base: any ServerTransport
    let receivers: Guarded<[String: MessageReceiver]>
    private let address = Guarded<String?>(nil)

    init(base: any ServerTransport, receivers: Guarded<[String: MessageReceiver]>) {
      self.base = base
      self.receivers = receivers
    }

    func connection(to member: Member) -> any PeerConnection {
      let messages = MessageTransport { [receivers] request, member, _ in
        guard let receiver = receivers.withLock({ $0[member.address] }) else {
          throw TransportError.unreachable("nobody listens at \(member.address)")
        }
        return try Self.throughJSON(await receiver.respond(to: try Self.throughJSON(request)))
      }
      return messages.connection(to: member)
    }

    func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String {
      self.receivers.withLock { $0[address] = MessageReceiver(for: endpoint) }
      self.address.withLock { $0 = address }
      return try await self.base.serve(endpoint, at: address)
    }

    func call(
      _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
    ) async throws(TransportError) -> [UInt8] {
      try await self.base.call(name, body, at: address, member: member, within: limit)
    }

    func close() async {
      if let address = self.address.withLock({ $0.take() }) {
        self.receivers.withLock { $0[address] = nil }
      }
      await self.base.close()
    }

    private static func throughJSON<Value: Codable>(_ value: Value) throws -> Value {
      try JSONDecoder().decode(Value.self, from: JSONEncoder().encode(value))
    }
  }

  /// What the transports of one test share.
  struct Network {
    let inProcess = InProcessNetwork()
    let receivers = Guarded<[String: MessageReceiver]>([:])
  }

  enum Kind: CaseIterable {
    case inProcess, minimal, messages, wrappedTCP

    func makeTransport(in network: Network) throws -> any ServerTransport {
      switch self {
      case .inProcess: network.inProcess.makeTransport()
      case .minimal: Minimal(base: network.inProcess.makeTransport())
      case .messages:
        OverMessages(base: network.inProcess.makeTransport(), receivers: network.receivers)
      case .wrappedTCP: Minimal(base: try TCPTransport(for: Entries.self))
      }
    }
  }

  @Test("Servers form a cluster, forward, lock, and serve operators", arguments: Kind.allCases)
  func servers(_ kind: Kind) async throws {
    let network = Network()
    let configure: (inout ServerOptions) -> Void = {
      $0.makeTransport = { try kind.makeTransport(in: network) }
      $0.allowsOperators = true
    }
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Entries(), in: "data", configure)
      for index in 0..<3 {
        #expect(
          try await servers[index].write(index, key: "\(index)", within: Self.limit) == index + 1)
      }
      #expect(try await servers[1].write(0, key: "0", within: Self.limit) == 1)
      #expect(
        try await servers[2].withLock("lock") { try await $0.write(3, within: Self.limit) } == 4)
      let info = try await servers[1].backUp(to: site.file)
      #expect(info.byteCount > 0)

      let outsider = try kind.makeTransport(in: network)
      let client = OperatorClient(of: site.addresses[0], timeout: Self.limit) {
        (name, body, limit) async throws(TransportError) in
        try await outsider.call(name, body, at: site.addresses[0], member: nil, within: limit)
      }
      #expect(try await client.transferLeadership(to: 3) == 3)
      await outsider.close()

      try await site.stop(0)
      let emptied = try await site.start(Entries(), in: "empty", of: 3, configure).server
      #expect(try await emptied.read(within: Self.limit) { $0.numbers } == [0, 1, 2, 3])
    }
  }

  @Test("Hosts forward, move and back up their groups", arguments: Kind.allCases)
  func hosts(_ kind: Kind) async throws {
    let network = Network()
    try await LoopbackCluster<RaftHost<Entries>>.run(addresses: 3) { site in
      let hosts = try await site.startHosts { _ in
        Entries()
      } configure: {
        $0.server.makeTransport = { try kind.makeTransport(in: network) }
        $0.configuration.entriesKept = 0
      }
      try await hosts[0].createGroup("a", on: [1, 2], within: Self.limit)
      try await hosts[0].createGroup("b", within: Self.limit)
      for id in 1...2 { #expect(try await hosts[id - 1].write(id, to: "a") == id) }
      for id in 1...3 { #expect(try await hosts[id - 1].write(id * 10, to: "b") == id) }
      // The backup builds the snapshot from which the new replica is filled.
      #expect(try await hosts[2].backUp(to: "\(site.directory)/backup").groups.count == 2)
      try await hosts[2].moveGroup("a", to: [2, 3], within: Self.limit)
      #expect(try await hosts[2].read("a") == [1, 2])
      #expect(try await hosts[0].read("b") == [10, 20, 30])
    }
  }

  private func server(at address: String, _ configure: (inout ServerOptions) -> Void) async throws
    -> RaftServer<Entries>
  {
    var options = ServerOptions(address: address)
    configure(&options)
    return try await RaftServer(
      id: 1, machine: Entries(), logStore: MemoryLogStore(), snapshotStore: MemorySnapshotStore(),
      options: options)
  }

  @Test("Every option of TCP is rejected by name, before the transport is created")
  func optionsOfTCP() async {
    let changes: [String: (inout TCPTransport.Configuration) -> Void] = [
      "usesFrames": { $0.usesFrames = false }, "messageBytesMax": { $0.messageBytesMax = 1 << 20 },
      "snapshotBytesPerSecondMax": { $0.snapshotBytesPerSecondMax = 1 },
      "connectionsMax": { $0.connectionsMax = 1 }, "log": { $0.log = { _ in } },
      "snapshotTimeout": { $0.snapshotTimeout = .seconds(1) },
    ]
    // `security` needs the trait TLS, and `idleTimeout` is not public. `allowsPlainText` only
    // lifts a check, so a transport that lacks the check ignores nothing.
    let all = Mirror(reflecting: TCPTransport.Configuration()).children.compactMap(\.label)
    #expect(Set(all) == Set(changes.keys).union(["security", "idleTimeout", "allowsPlainText"]))
    for (name, change) in changes {
      let error = await #expect(throws: ClusterError.self) {
        try await self.server(at: "a:1") {
          $0.makeTransport = { throw CancellationError() }
          change(&$0.transport)
        }
      }
      #expect(error?.kind == .invalid && error?.message.contains("transport.\(name),") == true)
    }
  }

  @Test("An address is in use until its server is closed or disconnected")
  func addresses() async throws {
    let network = InProcessNetwork()
    let open = { (address: String, transport: InProcessTransport) in
      try await self.server(at: address) { $0.makeTransport = { transport } }
    }
    let crashing = network.makeTransport()
    let first = try await open("a:1", crashing)
    #expect(first.listeningAddress == "a:1" && first.member.address == "a:1")
    for (address, transport) in [
      ("A:1", network.makeTransport()), ("b:0", network.makeTransport()),
    ] {
      await #expect(throws: TransportError.self) { try await open(address, transport) }
    }
    crashing.disconnect()
    await #expect(throws: TransportError.self) { try await open("a:1", crashing) }
    let second = try await open("a:1", network.makeTransport())
    // The end of the crashed server must not take the address from its successor.
    await first.shutdown()
    await #expect(throws: TransportError.self) { try await open("a:1", network.makeTransport()) }
    await second.shutdown()
    try await open("a:1", network.makeTransport()).shutdown()
  }
}
