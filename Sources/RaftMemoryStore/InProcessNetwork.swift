public import Raft
import RaftConcurrency
import Synchronization

/// A network of nodes in one process; a request is a function call, and each link can be cut.
///
/// For tests, examples and benchmarks. A bare node uses ``transport(for:)``, and a server
/// ``makeTransport(on:)``. All methods may be called from any thread.
public final class InProcessNetwork: Sendable {
  private struct Link: Hashable {
    let from: NodeID
    let to: NodeID
  }

  private struct State {
    /// An array, since there are only a few nodes.
    var endpoints: [NodeEndpoint] = []
    var cut: Set<Link> = []
  }

  private let state = Guarded(State())
  /// The servers, which have addresses; its lock comes before that of `state`.
  let servers = Guarded(ServerTable())
  /// Whether any link is cut.
  private let isCut = Atomic<Bool>(false)
  /// Ends calls that take too long; `nil` for no limit.
  let clock: (any NodeClock)?

  /// Creates a network without nodes.
  ///
  /// A call lasts until the other node responds, however long that takes.
  public init() {
    self.clock = nil
  }

  /// Creates a network without nodes, whose calls end within their timeouts on this clock.
  ///
  /// Use the clock of the nodes.
  public init(clock: any NodeClock) {
    self.clock = clock
  }

  /// Makes a node reachable; replaces an earlier one with the same ID.
  public func attach<Machine>(_ node: RaftNode<Machine>) {
    let endpoint = NodeEndpoint(of: node)
    self.state.withLock { state in
      state.endpoints.removeAll { $0.id == endpoint.id }
      state.endpoints.append(endpoint)
    }
  }

  /// Makes a node unreachable until it is attached again.
  public func detach(_ id: NodeID) {
    self.state.withLock { state in state.endpoints.removeAll { $0.id == id } }
  }

  /// Cuts the link from one node to another: its requests and responses are lost.
  public func cut(from one: NodeID, to other: NodeID) {
    self.state.withLock { state in
      state.cut.insert(Link(from: one, to: other))
      self.isCut.store(true, ordering: .releasing)
    }
  }

  /// Cuts the links between this node and all others, in both directions.
  public func isolate(_ id: NodeID) {
    self.state.withLock { state in
      for other in state.endpoints where other.id != id {
        state.cut.insert(Link(from: id, to: other.id))
        state.cut.insert(Link(from: other.id, to: id))
      }
      self.isCut.store(!state.cut.isEmpty, ordering: .releasing)
    }
  }

  /// Restores all links, and ends the isolation of all servers.
  public func heal() {
    self.servers.withLock { $0.isolated = [] }
    self.state.withLock { state in
      state.cut = []
      self.isCut.store(false, ordering: .releasing)
    }
  }

  /// The transport for the node with this ID; the addresses of members are ignored.
  public func transport(for id: NodeID) -> any Transport {
    NodeTransport(network: self, from: id)
  }

  /// The entry point of a node; throws if it is not attached, or the link is cut.
  func endpoint(of id: NodeID, from: NodeID) throws(TransportError) -> NodeEndpoint {
    guard let endpoint = self.reachableEndpoint(of: id, from: from) else {
      throw Self.unreachable(id)
    }
    return endpoint
  }

  static func unreachable(_ id: NodeID) -> TransportError {
    .unreachable("node \(id) is cut off or does not run")
  }

  /// The entry point of a node; `nil` if it is not attached, or the link is cut.
  func reachableEndpoint(of id: NodeID, from: NodeID) -> NodeEndpoint? {
    self.state.withLock { state -> NodeEndpoint? in
      guard state.cut.isEmpty || !state.cut.contains(Link(from: from, to: id)) else { return nil }
      for index in state.endpoints.indices where state.endpoints[index].id == id {
        return state.endpoints[index]
      }
      return nil
    }
  }

  /// Whether a response arrives.
  func isOpen(from id: NodeID, to asker: NodeID) -> Bool {
    guard self.isCut.load(ordering: .acquiring) else { return true }
    return self.state.withLock { !$0.cut.contains(Link(from: id, to: asker)) }
  }
}

private struct NodeTransport: Transport {
  let network: InProcessNetwork
  let from: NodeID

  func connection(to member: Member) -> any PeerConnection {
    InProcessConnection(network: self.network, from: self.from, to: member.id)
  }
}
