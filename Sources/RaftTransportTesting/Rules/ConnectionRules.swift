internal import Raft
internal import RaftStoreTesting

/// Connections that close and open.
enum ConnectionRules {
  static let cases = [Self.closing, Self.closed, Self.restart, Self.crowd, Self.ended]

  private static let closes = "close: calls under way end with an error"

  private static let closing = TransportCase(
    "Closing a connection ends its calls, and they are not said to be unsent",
    contract: "\(Self.closes); unreachable: the peer certainly did not get the message"
  ) { bench in
    let own = try await bench.server(1)
    let peer = try await bench.server(2)
    for kind in try await bench.kinds(over: own.connection(to: peer), to: peer) {
      let connection = own.connection(to: peer)
      let call = bench.call(kind, over: connection, within: bench.timeout * 4)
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
  ) { bench in
    let (connection, peer) = try await bench.pair()
    let kinds = try await bench.kinds(over: connection, to: peer)
    let responding = peer.respondToAll { $0.succeed() }
    defer { responding.cancel() }
    connection.close()
    connection.close()
    for kind in kinds {
      _ = try await bench.call(kind, over: connection)
        .failure(because: "the connection was closed")
    }
  }

  private static let restart = TransportCase(
    "Old and new connections work after the peer has started again at its address",
    contract: "Connect when the first message is sent, and again after the connection broke"
  ) { bench in
    let own = try await bench.server(1)
    let peer = try await bench.server(2)
    let old = own.connection(to: peer)
    let call = bench.call(.vote, over: old)
    try await peer.next(of: call).succeed()
    _ = try await call.response()
    let address = peer.door.address
    await bench.stop(peer)
    _ = try await bench.call(.vote, over: old, within: .seconds(1))
      .failure(because: "the peer is down")
    let next = try await bench.server(2, at: address)
    try expect(next.door.address, is: address, "address of the new server")
    let responding = next.respondToAll { $0.succeed() }
    defer { responding.cancel() }
    for connection in [old, own.connection(to: next)] {
      for kind in MessageKind.required { try await bench.succeed(kind, over: connection) }
    }
  }

  private static let crowd = TransportCase(
    "Many connections that open and close at once leave the node reachable",
    contract: "A node makes a new connection whenever the address of a member changes"
  ) { bench in
    let own = try await bench.server(1)
    let peer = try await bench.server(2)
    let responding = peer.respondToAll { $0.succeed() }
    defer { responding.cancel() }
    let calls = (0..<60).map { number in
      let connection = own.connection(to: peer)
      let call = bench.call(.vote, over: connection)
      // Every third one closes while the message may be under way.
      if number % 3 == 0 { connection.close() }
      return (connection, call)
    }
    for (connection, call) in calls {
      _ = try await call.result()
      connection.close()
    }
    let last = own.connection(to: peer)
    for kind in MessageKind.required { try await bench.succeed(kind, over: last) }
  }

  private static let ended = TransportCase(
    "A node learns that the connection of a peer ended, after the peer's last message",
    contract: "When a peer's connection ends, hand over its last message, then call connectionEnded"
  ) { bench in
    guard bench.reportsEndedConnections else { return }
    let own = try await bench.server(1)
    let peer = try await bench.server(2)
    let connection = own.connection(to: peer)
    for kind in [MessageKind.append, .vote] {
      let call = bench.call(kind, over: connection)
      try await peer.next(of: call).succeed()
      _ = try await call.response()
    }
    try expect(peer.ended.count, is: 0, "ended connections while the peer runs")
    await bench.stop(own)
    guard let ended = await peer.ended.next(within: bench.timeout) else {
      throw ExpectationFailure(
        expected: "connectionEnded(with: 1)",
        found: "no call; if the end of a process ends no connections, let the factory's "
          + "reportsEndedConnections be false")
    }
    try expect(ended, is: 1, "peer whose connection ended")
  }
}
