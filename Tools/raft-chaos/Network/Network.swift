import RaftCommandLine
import RaftHTTP
import RaftServing

/// The ways between servers, each of which can be cut; clients reach all servers at any time.
protocol Network: Sendable {
  /// What it is made of, for reports.
  var explanation: String { get }

  /// Attaches a server to the network; returns where it is to listen.
  func add(_ server: Int) async throws(Failure) -> NetworkLocation

  /// Detaches a server.
  func remove(_ server: Int) async

  /// The command that starts a program in a server's network.
  func command(_ program: String, _ arguments: [String], at server: Int) -> [String]

  /// Which ports of this machine a server must be led to instead of others'.
  func redirections(of server: Int) -> [(from: UInt16, to: UInt16)]

  /// Cuts these ways, and no others.
  func cut(_ ways: Set<DirectedLink>) async throws(Failure)

  /// Ends everything that it is made of.
  func close() async
}

/// Where a server listens.
struct NetworkLocation: Sendable {
  let api: SocketAddress
  let raft: SocketAddress
}

extension Set<DirectedLink> {
  /// Both directions between these servers.
  static func between(_ some: some Collection<Int>, _ others: some Collection<Int>) -> Set<
    DirectedLink
  > {
    Self.out(of: some, to: others).union(Self.out(of: others, to: some))
  }

  /// One direction between these servers.
  static func out(
    of some: some Collection<Int>, to others: some Collection<Int>
  ) -> Set<DirectedLink> {
    Set(
      some.flatMap { from in
        others.filter { $0 != from }.map { DirectedLink(from: from, to: $0) }
      })
  }
}
