internal import Raft
internal import RaftStoreTesting

/// What the sender learns when a message fails.
enum ErrorRules {
  static let cases = [Self.rejections, Self.failures, Self.down]

  /// A rejection of each kind.
  private static let all: [ContactRefusal] = [
    .unknownProtocol(version: 9, newestKnown: 1),
    .wrongNode(meant: 2, reached: 18_446_744_073_709_551_615),
    .wrongIncarnation(meant: Incarnation(7), reached: Incarnation(.max)),
    .wrongCluster(
      theirs: ClusterID(high: 1, low: 2, generation: 3), ours: ClusterID(high: .max, low: 0)),
    .wrongLeadershipRule(theirs: .manyPerTerm, ours: .onePerTerm),
    .ownMessage(2),
  ]

  private static let rejections = TransportCase(
    "The refusal of a message reaches the sender as the node gave it",
    contract: "rejected: pass on the ContactRefusal unchanged"
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    for kind in try await fixture.kinds(over: connection, to: peer) {
      for rejection in Self.all {
        let call = fixture.call(kind, over: connection)
        try await peer.next(of: call).fail(.refused(rejection))
        let error = try await call.failure(because: "the node rejected it")
        try expect(error, is: .refused(rejection), "error of \(kind.name)")
      }
    }
  }

  private static let failures = TransportCase(
    "Another error of the node reaches the sender as one of the peer",
    contract: "remote: the peer returned another RequestError"
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    let reason: String = "the disk is full"
    let errors: [RequestError] = [.busy, .malformed, .stopped(.shutdown), .unavailable(reason)]
    for kind in try await fixture.kinds(over: connection, to: peer) {
      for response in errors {
        let call = fixture.call(kind, over: connection)
        try await peer.next(of: call).fail(response)
        let error = try await call.failure(because: "the node responded with \(response)")
        guard case .remote(let text) = error else {
          throw ExpectationFailure(
            expected: "\(kind.name) rejected with \(response): the error remote",
            error: error)
        }
        guard response == .unavailable(reason), !text.contains(reason) else { continue }
        throw ExpectationFailure(
          expected: "\(kind.name): an error with the peer's reason, for the sender's log",
          error: error)
      }
    }
  }

  private static let down = TransportCase(
    "A peer that is down is neither unknown to this kind of message nor answering it",
    contract: "Never throw unsupported for a peer that is down: it counts as consent to a pre-vote"
  ) { fixture in
    let own = try await fixture.server(1)
    let peer = try await fixture.server(2)
    let connection = own.connection(to: peer)
    let kinds = try await fixture.kinds(over: connection, to: peer)
    await fixture.stop(peer)
    for connection in [connection, own.connection(to: peer)] {
      let calls = kinds.map { fixture.call($0, over: connection, within: .seconds(1)) }
      for (kind, call) in zip(kinds, calls) {
        let error = try await call.failure(because: "the peer is down")
        switch error {
        case .unreachable, .connectionLost, .timedOut: break
        default:
          throw ExpectationFailure(
            expected: "\(kind.name): the error unreachable, connectionLost or timedOut",
            error: error)
        }
      }
    }
  }
}
