import Raft
import RaftCluster
import RaftTCPTransport

extension RaftServer {
  /// The lifetime of idempotency keys in nanoseconds, or 0 if this replica keeps no keys.
  var keyLifetimeForClients: Int64 {
    self.forwarding.takesKeys ? self.options.keyLifetime.nanoseconds : 0
  }

  /// Returns this replica's response to a client's greeting.
  ///
  /// - Parameter owner: The server whose cluster ID clients see: this one, or a host's registry.
  func greeting(of cluster: String, at owner: RaftServer<some StateMachine>)
    async throws(ClusterError) -> ClientGreeting
  {
    // Only a node that has started knows whether its machine can have keys.
    try await self.node.waitForStart()
    guard owner.node.problems[.copy] == nil else {
      throw ClusterError(.unavailable, "this server's data may be a copy")
    }
    let voters = owner.node.voterIDs
    let known = owner.membersWithReplicas
    // A group's membership keeps the addresses that its hosts had when they were added.
    let servers = self.membersWithReplicas.compactMap { replica in
      (known + [self.member]).first { $0.id == replica.id }?.address
    }
    return ClientGreeting(
      cluster: cluster, servers: servers,
      now: self.node.clock.now().nanoseconds, keyLifetime: self.keyLifetimeForClients,
      // A batch can fail as a whole, and only keys let its writes be sent again.
      takesBatches: self.keyLifetimeForClients > 0
        && self.options.transport.messageBytesMax >= 2 * ClientBatch.bytesMax,
      run: self.shared.run, time: self.forwarding.now, minority: .max,
      name: owner.options.clusterName ?? "",
      voters: known.filter { voters.contains($0.id) }.map(\.address),
      generation: owner.node.metrics.cluster?.generation,
      takesQueryBatches: self.options.transport.messageBytesMax >= 2 * HeldResponses.replyBytesMax)
  }

  /// The members that are not witnesses, with their current addresses.
  ///
  /// Relocations are applied, so that a copy that is being moved does not send clients to the
  /// original cluster.
  var membersWithReplicas: [Member] {
    let members = self.node.metrics.effectiveMembership.membership?.members ?? []
    return members.filter { $0.role == .replica }.map {
      members.count == 1 && $0.id == self.node.id
        ? self.member : self.options.relocation?.relocated($0) ?? $0
    }
  }
}
