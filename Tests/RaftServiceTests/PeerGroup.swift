import RaftConcurrency
import RaftService
@_exported import TestServers
import Testing

/// A list that shows every command that was applied, and how often.
struct Entries: SynchronousStateMachine, Codable {
  private(set) var numbers: [Int] = []

  static func validate(_ number: Int) throws {
    if number < 0 { throw CancellationError() }
  }

  mutating func apply(_ number: Int, in context: ApplyContext) -> Int {
    self.numbers.append(number)
    return self.numbers.count
  }
}

/// Seven addresses for servers, of which the first three are the peers.
typealias PeerGroup = ServerCluster<RaftServer<Entries>>

extension PeerGroup {
  /// Calls the body with ready peers, or with none running, and stops all servers afterwards.
  static func with(
    starting count: Int = 3, _ configure: (inout ServerOptions) -> Void = { _ in },
    body: (PeerGroup) async throws -> Void
  ) async throws {
    try await self.run(addresses: 7) { group in
      for index in 0..<count { try await group.start(index, configure) }
      try await group.waitUntilReady()
      try await body(group)
    }
  }

  /// Starts a server; one with a node ID has no peers.
  @discardableResult
  func start(
    _ index: Int, id: NodeID? = nil, _ configure: (inout ServerOptions) -> Void = { _ in },
    work: @escaping @Sendable (Server) async throws -> Void = { _ in
      _ = await Promise<Void>().value()
    }
  ) async throws -> Server {
    let (address, directory) = (self.addresses[index], "\(self.directory)/\(index)")
    let server =
      if let id {
        try await Server(id: id, machine: Entries(), at: address, in: directory) { _ in }
      } else {
        try await Server(Entries(), at: address, in: directory, peers: self.addresses.dropLast(4)) {
          $0.logger = self.logger
          configure(&$0)
        }
      }
    self.launch(server, as: index) { try await server.run { try await work(server) } }
    return server
  }

  /// Waits until the server is not ready for this reason.
  func expect(_ index: Int, isNotReady reason: String) async throws {
    try await Self.until { try await self[index].readiness.description.contains(reason) }
    #expect(try await self[index].readiness.httpStatus == 503)
  }
}
