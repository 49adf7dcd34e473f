internal import Raft
internal import RaftStoreTesting

/// Snapshots, whose content is larger than a message.
enum SnapshotRules {
  static let cases = [Self.whole, Self.broken, Self.unread]

  private static let whole = TransportCase(
    "A snapshot arrives whole, with its description", contract: MessageRules.unchanged
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    let response = SnapshotResponse(vote: Samples.vote, incarnation: Incarnation(.max))
    // It must not fit into one message of a transport with a limit.
    let limit: Int = min(peer.endpoint.transport.commandBytesMax ?? 0, 4 << 20)
    let contents: [([UInt8], SnapshotMeta.Form)] = [
      (Samples.content(max(3 << 20, 2 * limit) | 1), .data), ([5], .handle), ([], .withheld),
    ]
    for (content, form) in contents {
      let request = Samples.snapshot(content, form: form)
      let call = fixture.call("a snapshot") { () async throws(TransportError) in
        try await connection.installSnapshot(request, within: fixture.timeout)
      }
      let arrival = try await peer.next(of: call)
      guard case .snapshot(let arrived, let reply) = arrival else {
        throw arrival.unexpected(insteadOf: call.name)
      }
      try expect(arrived.contact, is: request.contact, "header of the snapshot")
      try expect(arrived.vote, is: request.vote, "vote of the snapshot")
      try expect(arrived.snapshot, is: request.snapshot, "description of the snapshot")
      let received = try await arrived.content.content(waitingAtMost: fixture.timeout)
      try expect(received.count, is: content.count, "bytes of the snapshot")
      guard received == content else {
        throw ExpectationFailure(expected: "the content that was sent", found: "other bytes")
      }
      reply(.success(response))
      try expect(try await call.response(), is: response, "response to the snapshot")
    }
  }

  private static let unread = TransportCase(
    "A snapshot's call ends if the peer responds without reading the content",
    contract: "A node that does not need a snapshot, or cannot take it, responds at once"
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    for isRejected in [false, true] {
      let request = Samples.snapshot([UInt8](repeating: 1, count: isRejected ? 3 << 20 : 4 << 20))
      let call = fixture.call("a snapshot") { () async throws(TransportError) in
        try await connection.installSnapshot(request, within: fixture.longTimeout)
      }
      let arrival = try await peer.next(of: call)
      if isRejected {
        arrival.fail(.busy)
        _ = try await call.failure(because: "the peer is busy")
      } else {
        arrival.succeed()
        _ = try await call.response()
      }
    }
  }

  private static let broken = TransportCase(
    "A snapshot whose content cannot be read to its end is not answered as installed",
    contract: "Never invent a response"
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    var request = Samples.snapshot(Samples.content(300_000))
    request.content = BreakingReader([1, 2, 3, 4, 5, 6])
    let broken = request
    let installing = peer.respondToAll { arrival in
      guard case .snapshot(let request, let response) = arrival else { return }
      // As a node does: what breaks off is not installed.
      Task {
        let content = try? await request.content.content(waitingAtMost: fixture.timeout)
        response(
          content?.count == 300_000
            ? .success(SnapshotResponse(vote: Samples.vote))
            : .failure(.interrupted(StorageError(.corrupted, "the content is incomplete"))))
      }
    }
    defer { installing.cancel() }
    let call = fixture.call("a snapshot") { () async throws(TransportError) in
      try await connection.installSnapshot(broken, within: .seconds(1))
    }
    _ = try await call.failure(because: "the content cannot be read")
  }
}
