import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftPlatform
import RaftServing

/// Ports of this machine, without any right: between two servers stands a relay of this process,
/// to which the library before each server leads its connections.
///
/// A way is cut by leaving what is sent on it where it is. So nothing gets through, and nothing is
/// said about it; when the way is healed, what was sent arrives late.
final class ProxyNetwork: Network {
  let explanation: String
  private let relay: Relay
  private struct State {
    var locations: [Int: NetworkLocation] = [:]
    var relays: [DirectedLink: [(from: UInt16, to: UInt16)]] = [:]
  }
  private let state = Guarded(State())

  /// Creates a network in which all ways have this delay.
  init(delay: LinkDelay) throws(Failure) {
    self.relay = try Relay(delay: delay)
    self.explanation =
      "relays between ports of this machine, which hold back what is sent"
      + (delay == .zero ? "" : "; \(delay)")
  }

  func add(_ server: Int) async throws(Failure) -> NetworkLocation {
    let location = NetworkLocation(api: try .freePort(), raft: try .freePort())
    for (other, theirs) in self.state.withLock({ $0.locations }) where other != server {
      try self.open(DirectedLink(from: server, to: other), theirs)
      try self.open(DirectedLink(from: other, to: server), location)
    }
    self.state.withLock { $0.locations[server] = location }
    return location
  }

  private func open(_ way: DirectedLink, _ location: NetworkLocation) throws(Failure) {
    var pairs: [(from: UInt16, to: UInt16)] = []
    for port in [location.raft.port, location.api.port] {
      pairs.append((port, try self.relay.listen(for: way, to: port)))
    }
    self.state.withLock { $0.relays[way] = pairs }
  }

  func remove(_ server: Int) async {
    self.state.withLock { state in
      state.locations[server] = nil
      state.relays = state.relays.filter { $0.key.from != server && $0.key.to != server }
    }
    self.relay.stopListening { $0.from == server || $0.to == server }
  }

  func command(_ program: String, _ arguments: [String], at server: Int) -> [String] {
    [program] + arguments
  }

  func redirections(of server: Int) -> [(from: UInt16, to: UInt16)] {
    self.state.withLock { state in
      state.relays.filter { $0.key.from == server }.values.flatMap { $0 }
    }
  }

  func cut(_ ways: Set<DirectedLink>) async throws(Failure) {
    self.relay.hold(ways)
  }

  func close() async {
    self.relay.stop()
  }
}
