internal import Raft

/// Each kind of message, for rules about all of them.
enum MessageKind: CaseIterable, Sendable {
  case append, heartbeat, vote, preVote, snapshot, transfer, readBarrier

  /// The kinds that a transport must have.
  static let required: [MessageKind] = [.append, .heartbeat, .vote, .snapshot, .transfer]

  /// The kind, with an article.
  var name: String {
    switch self {
    case .append: "an append"
    case .heartbeat: "a heartbeat"
    case .vote: "a vote request"
    case .preVote: "a pre-vote request"
    case .snapshot: "a snapshot"
    case .transfer: "a transfer request"
    case .readBarrier: "the question for a read"
    }
  }

  /// Sends a message of this kind, and returns the response in words.
  func send(
    over connection: any PeerConnection, in group: UInt64 = 0, within limit: Duration
  ) async throws(TransportError) -> String {
    var contact = Samples.contact
    contact.group = group
    let vote = VoteRequest(vote: Samples.vote.uncommitted, lastLogID: Samples.position(3))
    switch self {
    case .append, .heartbeat:
      var request = Samples.append(self == .append ? [Samples.entries(from: 4, [[1, 2, 3]])] : [])
      request.contact = contact
      return "\(try await connection.append(request, within: limit))"
    case .vote:
      return "\(try await connection.vote(vote, contact: contact, within: limit))"
    case .preVote:
      return "\(try await connection.preVote(vote, contact: contact, within: limit))"
    case .snapshot:
      var request = Samples.snapshot(Array("a small state".utf8))
      request.contact = contact
      return "\(try await connection.installSnapshot(request, within: limit))"
    case .transfer:
      let request = TransferRequest(from: Samples.vote, to: 2, lastLogID: Samples.position(3))
      return
        "\(try await connection.transferLeadership(request, contact: contact, within: limit))"
    case .readBarrier:
      return
        "\(try await connection.readBarrier(ReadBarrierRequest(), contact: contact, within: limit))"
    }
  }
}

extension TransportFixture {
  /// Begins to send a message of this kind.
  func call(
    _ kind: MessageKind, over connection: any PeerConnection, within limit: Duration? = nil
  ) -> Call<String> {
    let limit = limit ?? self.timeout
    return self.call(kind.name) { () async throws(TransportError) in
      try await kind.send(over: connection, within: limit)
    }
  }

  /// The kinds that this transport has: some are optional.
  func kinds(
    over connection: any PeerConnection, to peer: TestServer
  ) async throws -> [MessageKind] {
    var kinds = MessageKind.required
    for kind in [MessageKind.preVote, .readBarrier] {
      let call = self.call(kind, over: connection)
      let end = ContinuousClock.now + self.timeout
      // Without such a message, the call ends at once.
      while !call.hasEnded, ContinuousClock.now < end {
        guard let arrival = await peer.next(after: .milliseconds(10)) else { continue }
        arrival.succeed()
        break
      }
      let result = try await call.result()
      if case .failure(.unsupported) = result { continue }
      kinds.append(kind)
    }
    return kinds
  }
}

extension ReceivedMessage {
  /// Sends a plain response.
  func succeed() {
    let vote = VoteResponse(vote: Samples.vote, isGranted: true, lastLogID: nil)
    switch self {
    case .append(let request, let response):
      let end = request.entries.last?.lastLogID ?? request.header.previous
      response(.success(AppendResponse(outcome: .matched(through: end))))
    case .vote(_, _, let response), .preVote(_, _, let response): response(.success(vote))
    case .snapshot(_, let response): response(.success(SnapshotResponse(vote: Samples.vote)))
    case .transfer(_, _, let response): response(.success(.accepted))
    case .readBarrier(_, _, let response): response(.success(.unconfirmed))
    }
  }
}
