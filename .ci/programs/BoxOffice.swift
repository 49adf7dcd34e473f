// The application of check-machine-upgrade; `-D SECOND` builds its second version, and
// `-D WITHOUT_PEERS` its first one for the library of 0.2.0.
import RaftHTTP
import RaftService

struct BoxOffice: SynchronousStateMachine, Codable {
  enum Command: Codable {
    case sell(order: Int, seats: Int)
    #if SECOND
    case refund(order: Int)
    #endif
  }

  var orders: [Int: Int] = [:]

  #if SECOND
  static let version = 2
  var refunds = 0

  static func version(of command: Command) -> Int {
    if case .refund = command { 2 } else { 1 }
  }
  #endif

  mutating func apply(_ command: Command, in context: ApplyContext) -> Bool {
    switch command {
    case .sell(let order, let seats):
      precondition(seats > 0, "the bug whose entry the next start names")
      #if SECOND
      guard context.version < 2 || seats <= 4 else { return false }
      #endif
      self.orders[order] = seats
    #if SECOND
    case .refund(let order):
      self.orders[order] = 0
      self.refunds += 1
    #endif
    }
    return true
  }
}

@main struct Server {
  /// Usage: `PROGRAM ID PORT DIRECTORY [peers]`; servers use the three ports after this one, clients
  /// the next.
  static func main() async throws {
    let words = CommandLine.arguments
    guard let id = UInt64(words[1]), let port = UInt64(words[2]) else { return }
    var configuration = Configuration()
    configuration.snapshotAfter = 40
    configuration.entriesKept = 5
    let members = (1...3).map { Member(id: NodeID($0), address: "127.0.0.1:\(port + $0)") }
    let (address, api) = ("127.0.0.1:\(port + id)", "127.0.0.1:\(port + 3 + id)")
    #if !WITHOUT_PEERS
    if words.last == "peers" {
      let server = try await RaftServer(
        BoxOffice(), at: address, in: words[3], peers: members.map(\.address)
      ) { $0.configuration = configuration }
      return try await Self.serve(server, at: api) { request in
        guard request.path == "/sell", let order = request.queryValue("order").flatMap({ Int($0) })
        else { return try await Self.respond(to: request, on: server.node) }
        let sale = BoxOffice.Command.sell(order: order, seats: 1)
        return "\(try await server.write(sale, key: request.queryValue("key")))"
      }
    }
    #endif
    let server = try await RaftServer(
      id: NodeID(id), machine: BoxOffice(), at: address, in: words[3], configuration: configuration)
    if id == 1 { Task { try await server.node.bootstrapOnce(with: members) } }
    try await Self.serve(server, at: api) { try await Self.respond(to: $0, on: server.node) }
  }

  static func serve(
    _ server: RaftServer<BoxOffice>, at address: String,
    _ respond: @escaping @Sendable (HTTPRequest) async throws -> String
  ) async throws {
    let clients = try await HTTPServer.bind(to: address) { request in
      do {
        return .text("\(try await respond(request))\n")
      } catch {
        return .text("\(error)\n", .serviceUnavailable)
      }
    }
    try await server.runUntilTerminated()
    withExtendedLifetime(clients) {}
  }

  static func respond(to request: HTTPRequest, on node: RaftNode<BoxOffice>) async throws -> String
  {
    let order = request.queryValue("order").flatMap { Int($0) } ?? 0
    switch request.path {
    case "/sell":
      return "\(try await node.write(.sell(order: order, seats: order == 0 ? 0 : order % 8 + 1)))"
    #if SECOND
    case "/refund": return "\(try await node.write(.refund(order: order)))"
    #endif
    case "/lead": return "\(try await node.transferLeadership(to: 1))"
    #if !WITHOUT_PEERS
    case "/version": return "\(node.metrics.machineVersion)"
    #endif
    default:
      return try await node.read(.linearizable) { office in
        office.orders.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }.joined(
          separator: "\n")
      }
    }
  }
}
