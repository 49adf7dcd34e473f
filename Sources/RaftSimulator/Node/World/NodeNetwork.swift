import Raft

/// The network of a simulated run: what happens to each message on its way, as the seed decides.
final class NodeNetwork: @unchecked Sendable {
  /// What is wrong with the way from one node to another.
  struct Link {
    var isCut = false
    /// How many of a thousand messages are lost.
    var lossPerMille = 0
    /// How many of a thousand messages arrive twice.
    var duplicatesPerMille = 0
    /// How long a message takes, in nanoseconds.
    var delay: ClosedRange<Int64>
  }

  let world: NodeWorld
  /// When the last of the requests that were sent so far arrives.
  var busyUntil: Int64 = 0
  /// What a transcript does to messages.
  var rules = MessageRules<() -> Void>()
  /// Checks the appends and votes of a run with rollbacks.
  weak var rollbacks: Rollbacks?
  private var ways: [[Link]]
  private var servers: [NodeServer] = []

  init(world: NodeWorld, nodeCount: Int) {
    self.world = world
    let way = Link(delay: world.profile.networkDelay)
    self.ways = Array(repeating: Array(repeating: way, count: nodeCount + 1), count: nodeCount + 1)
  }

  /// Lets nodes be reached wherever they live.
  func connect(_ servers: [NodeServer]) {
    self.servers = servers
  }

  subscript(from: NodeID, to: NodeID) -> Link {
    get { self.ways[Int(from.rawValue)][Int(to.rawValue)] }
    set { self.ways[Int(from.rawValue)][Int(to.rawValue)] = newValue }
  }

  /// Changes the ways in both directions between two nodes.
  func change(between one: NodeID, and other: NodeID, _ body: (inout Link) -> Void) {
    body(&self[one, other])
    body(&self[other, one])
  }

  /// All ways that carry nothing.
  var cutLinks: [TraceMark.Link] {
    var links: [TraceMark.Link] = []
    for from in self.servers.map(\.id) {
      for to in self.servers.map(\.id) where from != to && self[from, to].isCut {
        links.append(TraceMark.Link(from: from, to: to))
      }
    }
    return links
  }

  /// Mends all ways.
  func heal() {
    let way = Link(delay: self.world.profile.networkDelay)
    for from in self.ways.indices {
      for to in self.ways[from].indices { self.ways[from][to] = way }
    }
  }

  func server(of id: NodeID) -> NodeServer {
    self.servers[Int(id.rawValue) - 1]
  }

  /// Whether a message that is sent, or arrives, now is lost.
  func loses(from: NodeID, to: NodeID) -> Bool {
    let way = self[from, to]
    return way.isCut || self.world.happens(way.lossPerMille)
  }

  func delay(from: NodeID, to: NodeID) -> Int64 {
    self.world.draw(self[from, to].delay)
  }
}

/// How one run of a node reaches the others.
struct SimulatedTransport: Transport {
  let network: NodeNetwork
  let process: NodeProcessReference

  func connection(to member: Member) -> any PeerConnection {
    let core = SimulatedConnection(network: self.network, process: self.process, to: member.id)
    return self.network.world.profile.isStreaming
      ? SimulatedStream(connection: core) : core
  }
}

/// The run that a transport belongs to; it is made after its transport.
final class NodeProcessReference: @unchecked Sendable {
  var process: NodeProcess?
  var isDead: Bool { self.process?.isDead ?? false }
}
