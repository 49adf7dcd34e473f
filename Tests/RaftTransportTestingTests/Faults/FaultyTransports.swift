import Raft
import RaftConcurrency
import RaftMemoryStore
import RaftTransportTesting

/// The transport within one process, with a fault or without.
struct FaultyTransports: CuttingTransportFactory {
  /// The largest command of an append, in bytes.
  static let bytesMax = 1 << 16

  /// The nodes of a network, and how each learns that the connection of another ended.
  struct Network: Sendable {
    let nodes = InProcessNetwork(clock: SystemClock())
    let listeners = Guarded<[NodeID: @Sendable (NodeID) -> Void]>([:])
  }

  let fault: Fault?
  let commandBytesMax: Int? = Self.bytesMax

  func makeNetwork() -> Network { Network() }

  func open<Machine: StateMachine>(
    _ node: RaftNode<Machine>, at address: String?, in network: Network
  ) -> TransportDoor {
    network.nodes.attach(node)
    let id = node.id
    network.listeners.withLock { $0[id] = { node.connectionEnded(with: $0) } }
    let transport = FaultyTransport(base: network.nodes.transport(for: id), fault: self.fault)
    return TransportDoor(address: "node-\(id)", transport: transport) {
      network.nodes.detach(id)
      let others = network.listeners.withLock { listeners in
        listeners[id] = nil
        return listeners
      }
      guard self.fault != .keepsTheEndOfConnectionsToItself else { return }
      for notify in others.values { notify(id) }
    }
  }

  func removeNetwork(_ network: Network) {}

  func cut(_ network: Network) { network.nodes.isolate(1) }

  func mend(_ network: Network) { network.nodes.heal() }

  /// What the case with this name finds.
  ///
  /// The limit is short, since some faults only show in a wait that does not end.
  func finding(
    of name: String, waitingAtMost limit: Duration = .seconds(1)
  ) async -> TransportFinding? {
    guard let rule = TransportSuite.cases.first(where: { $0.name == name }) else { return nil }
    do throws(TransportFinding) {
      try await rule.run(against: self, waitingAtMost: limit)
      return nil
    } catch {
      return error
    }
  }
}

private struct FaultyTransport: Transport {
  let base: any Transport
  let fault: Fault?
  /// The member of the first connection.
  let first = Guarded<Member?>(nil)
  let slots = Guarded(50)

  var commandBytesMax: Int? { self.fault == .declaresNoLimit ? nil : FaultyTransports.bytesMax }

  func connection(to member: Member) -> any PeerConnection {
    let first = self.first.withLock { first in
      first = first ?? member
      return first ?? member
    }
    let hasSlot = self.slots.withLock { indices in
      indices -= 1
      return indices >= 0
    }
    let target = self.fault == .sendsAllToOneMember ? first : member
    guard let base = self.base.connection(to: target) as? any AppendStreaming else {
      preconditionFailure("the network within a process streams appends")
    }
    return FaultyConnection(
      base: base, fault: self.fault,
      isUseless: self.fault == .losesASlotWithEachConnection && !hasSlot)
  }
}
