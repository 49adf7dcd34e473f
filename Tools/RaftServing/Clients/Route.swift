import RaftConcurrency
package import RaftSockets

/// The servers that a client knows, and the one that it takes for the leader.
///
/// All tasks of a client share the route: when one has found the leader, all send to it.
package final class Route: Sendable {
  private struct State {
    var addresses: [SocketAddress]
    var current = 0
  }

  /// The greatest number of remembered servers.
  private static let addressMax = 64

  private let state: Guarded<State>

  /// Starts with the first of these servers.
  package init(_ addresses: [SocketAddress]) {
    precondition(!addresses.isEmpty, "a client needs at least one server")
    self.state = Guarded(State(addresses: addresses))
  }

  /// The server that gets the next request.
  package var current: SocketAddress {
    self.state.withLock { $0.addresses[$0.current] }
  }

  /// All known servers.
  package var all: [SocketAddress] { self.state.withLock { $0.addresses } }

  /// Replaces the known servers, unless there would be none.
  package func use(_ addresses: [SocketAddress]) {
    if !addresses.isEmpty { self.state.withLock { $0 = State(addresses: addresses) } }
  }

  /// Makes this server the next one to ask: it leads.
  package func lead(to address: SocketAddress) {
    self.state.withLock { state in
      if let index = state.addresses.firstIndex(of: address) {
        state.current = index
      } else if state.addresses.count < Self.addressMax {
        state.addresses.append(address)
        state.current = state.addresses.count - 1
      } else {
        state.addresses[state.current] = address
      }
    }
  }

  /// Moves on from this server to the next one, unless another task has already done so.
  package func leave(_ address: SocketAddress) {
    self.state.withLock { state in
      guard state.addresses[state.current] == address else { return }
      state.current = (state.current + 1) % state.addresses.count
    }
  }
}
