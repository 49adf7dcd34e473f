internal import Raft
internal import RaftStoreTesting

/// Connections that close and open.
enum ConnectionRules {
  static let cases = [Self.closing, Self.closed, Self.restart, Self.crowd, Self.ended]

  private static let closes = "close: calls under way end with an error"

  private static let closing = TransportCase(
    "Closing a connection ends its calls, and they are not said to be unsent",
    contract: "\(Self.closes); unreachable: the peer certainly did not get the message"
  ) { fixture in
    let own = try await fixture.server(1)
    let peer = try await fixture.server(2)
    for kind in try await fixture.kinds(over: own.connection(to: peer), to: peer) {
      let connection = own.connection(to: peer)
      let call = fixture.call(kind, over: connection, within: fixture.longTimeout)
      let arrival = try await peer.next(of: call)
      connection.close()
      let error = try await call.failure(because: "the connection was closed")
      switch error {
      case .connectionLost, .timedOut: break
      default:
        throw ExpectationFailure(
          expected: "\(kind.name) that reached the peer: the error connectionLost",
          error: error)
      }
      arrival.succeed()
    }
  }

  private static let closed = TransportCase(
    "A closed connection takes no more calls", contract: Self.closes
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    let kinds = try await fixture.kinds(over: connection, to: peer)
    let responding = peer.respondToAll { $0.succeed() }
    defer { responding.cancel() }
    connection.close()
    connection.close()
    for kind in kinds {
      _ = try await fixture.call(kind, over: connection)
        .failure(because: "the connection was closed")
    }
  }

  private static let restart = TransportCase(
    "Old and new connections work after the peer has started again at its address",
    contract: "Connect when the first message is sent, and again after the connection broke"
  ) { fixture in
    let own = try await fixture.server(1)
    let peer = try await fixture.server(2)
    let old = own.connection(to: peer)
    let call = fixture.call(.vote, over: old)
    try await peer.next(of: call).succeed()
    _ = try await call.response()
    let address = peer.endpoint.address
    await fixture.stop(peer)
    _ = try await fixture.call(.vote, over: old, within: .seconds(1))
      .failure(because: "the peer is down")
    let next = try await fixture.server(2, at: address)
    try expect(next.endpoint.address, is: address, "address of the new server")
    let responding = next.respondToAll { $0.succeed() }
    defer { responding.cancel() }
    for connection in [old, own.connection(to: next)] {
      for kind in MessageKind.required { try await fixture.succeed(kind, over: connection) }
    }
  }

  private static let crowd = TransportCase(
    "Many connections that open and close at once leave the node reachable",
    contract: "A node makes a new connection whenever the address of a member changes"
  ) { fixture in
    let own = try await fixture.server(1)
    let peer = try await fixture.server(2)
    let responding = peer.respondToAll { $0.succeed() }
    defer { responding.cancel() }
    let calls = (0..<60).map { number in
      let connection = own.connection(to: peer)
      let call = fixture.call(.vote, over: connection)
      // Every third one closes while the message may be under way.
      if number % 3 == 0 { connection.close() }
      return (connection, call)
    }
    for (connection, call) in calls {
      _ = try await call.result()
      connection.close()
    }
    let last = own.connection(to: peer)
    for kind in MessageKind.required { try await fixture.succeed(kind, over: last) }
  }

  private static let ended = TransportCase(
    "A node learns that the connection of a peer ended, after the peer's last message",
    contract: "When a peer's connection ends, hand over its last message, then call connectionEnded"
  ) { fixture in
    guard fixture.reportsEndedConnections else { return }
    let own = try await fixture.server(1)
    let peer = try await fixture.server(2)
    let connection = own.connection(to: peer)
    for kind in [MessageKind.append, .vote] {
      let call = fixture.call(kind, over: connection)
      try await peer.next(of: call).succeed()
      _ = try await call.response()
    }
    try expect(peer.ended.count, is: 0, "ended connections while the peer runs")
    await fixture.stop(own)
    guard let ended = await peer.ended.next(within: fixture.timeout) else {
      throw ExpectationFailure(
        expected: "connectionEnded(with: 1)",
        found: "no call; if the end of a process ends no connections, let the factory's "
          + "reportsEndedConnections be false")
    }
    try expect(ended, is: 1, "peer whose connection ended")
  }
}
