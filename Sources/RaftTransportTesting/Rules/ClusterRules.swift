internal import Raft
internal import RaftStoreTesting

/// Real nodes over the transport.
enum ClusterRules {
  static let cases: [TransportCase] = [
    TransportCase(
      "Real nodes form a cluster, fail over, and take back nodes that have started again",
      contract: ClusterTrial<TrialMachine, [Int]>.contract
    ) { fixture in
      let nodes = TrialNodes<TrialMachine>(
        waitingAtMost: fixture.timeout,
        machine: { _ in TrialMachine() },
        connect: { node, address in
          let endpoint: TransportDoor = try await fixture.openRunning(node, address)
          return TrialNodes.Link(
            address: endpoint.address, transport: endpoint.transport, close: endpoint.close)
        })
      try await ClusterTrial(on: nodes, restarts: true).run()
    }
  ]
}
