import RaftCollections
import RaftEngine

/// Notifies nodes of connections that end.
extension World {
  /// Ends the connections of a process that died; its peers notice, unless the whole machine lost
  /// power.
  func endConnections(of node: SimulatedNode) {
    guard self.random.happens(perMille: 700) else { return }
    for other in self.nodes where other.id != node.id { self.endConnection(of: other, with: node) }
  }

  /// Connections of a node break again and again, although it lives: to all, or to one alone.
  func breakConnections(of node: SimulatedNode, _ other: SimulatedNode) {
    let isAlone = other.id != node.id && self.random.isHeads()
    self.trace(.fault, node, "its connections to \(isAlone ? "n\(other.id)" : "all") break")
    for _ in 1...self.random.number(in: 1...6) {
      for peer in isAlone ? [other] : self.nodes where peer.id != node.id {
        self.endConnection(
          of: peer, with: node, after: self.random.duration(upTo: 400 * milliseconds))
      }
    }
  }

  private func endConnection(
    of node: SimulatedNode, with peer: SimulatedNode, after pause: Int64 = 0
  ) {
    guard node.isUp, !self.network.isCut(from: peer.id, to: node.id) else { return }
    let delay = self.random.duration(upTo: 2 * self.network.conditions.delay)
    self.eventQueue.add(
      .connectionEnded(node.id, run: node.run, with: peer.id), at: self.now + pause + delay)
  }
}
