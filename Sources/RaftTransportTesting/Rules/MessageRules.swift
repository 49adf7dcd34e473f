internal import Raft
internal import RaftStoreTesting

/// Votes, transfers and reads, and the header of all messages.
enum MessageRules {
  static let cases = [Self.votes, Self.preVotes, Self.transfers, Self.reads]

  static let unchanged = "Messages may be lost, duplicated, late and out of order, but not changed"

  private static let voteRequests = [
    VoteRequest(
      vote: Samples.vote.uncommitted, lastLogID: Samples.position(41),
      transferredFrom: Vote(leader: Samples.earlier, isCommitted: true)),
    VoteRequest(vote: Vote.initial, lastLogID: nil),
  ]

  private static let voteResponses = [
    VoteResponse(
      vote: Samples.vote, isGranted: false, lastLogID: Samples.position(42),
      incarnation: Incarnation(12), excludedBy: Samples.position(40)),
    VoteResponse(vote: Vote.initial, isGranted: true, lastLogID: nil),
  ]

  private static let votes = TransportCase(
    "A vote request and its answer arrive unchanged", contract: Self.unchanged
  ) { fixture in
    let own = try await fixture.server(1)
    let peer = try await fixture.server(2)
    // A transport may send what does not change in a header once for each connection.
    for contact in Samples.contacts {
      let connection = own.connection(to: peer)
      for (request, response) in zip(Self.voteRequests, Self.voteResponses) {
        let call = fixture.call("a vote request") { () async throws(TransportError) in
          try await connection.vote(request, contact: contact, within: fixture.timeout)
        }
        let arrival = try await peer.next(of: call)
        guard case .vote(let arrived, let header, let reply) = arrival else {
          throw arrival.unexpected(insteadOf: call.name)
        }
        try expect(header, is: contact, "header of the vote request")
        try expect(arrived, is: request, "vote request")
        reply(.success(response))
        try expect(try await call.response(), is: response, "response to the vote request")
      }
      connection.close()
    }
  }

  private static let preVotes = TransportCase(
    "A pre-vote request and its answer arrive unchanged, if the transport has pre-votes",
    contract: Self.unchanged
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    guard try await fixture.kinds(over: connection, to: peer).contains(.preVote) else { return }
    for (request, response) in zip(Self.voteRequests, Self.voteResponses) {
      let call = fixture.call("a pre-vote request") { () async throws(TransportError) in
        try await connection.preVote(request, contact: Samples.contact, within: fixture.timeout)
      }
      let arrival = try await peer.next(of: call)
      guard case .preVote(let arrived, let header, let reply) = arrival else {
        throw arrival.unexpected(insteadOf: call.name)
      }
      try expect(header, is: Samples.contact, "header of the pre-vote request")
      try expect(arrived, is: request, "pre-vote request")
      reply(.success(response))
      try expect(try await call.response(), is: response, "response to the pre-vote request")
    }
  }

  private static let transfers = TransportCase(
    "A transfer request and its answer arrive unchanged", contract: Self.unchanged
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    let other = Vote(leader: Samples.earlier, isCommitted: false)
    let exchanges: [(TransferRequest, TransferResponse)] = [
      (TransferRequest(from: Samples.vote, to: 2, lastLogID: Samples.position(9)), .accepted),
      (
        TransferRequest(from: Samples.vote, to: 3, lastLogID: nil),
        .voteChanged(expected: Samples.vote, actual: other)
      ),
      (
        TransferRequest(from: Samples.vote, to: 2, lastLogID: Samples.position(8)),
        .logNotFlushed(expected: Samples.position(8), actual: nil)
      ),
    ]
    for (request, response) in exchanges {
      let call = fixture.call("a transfer request") { () async throws(TransportError) in
        try await connection.transferLeadership(
          request, contact: Samples.contact, within: fixture.timeout)
      }
      let arrival = try await peer.next(of: call)
      guard case .transfer(let arrived, let header, let reply) = arrival else {
        throw arrival.unexpected(insteadOf: call.name)
      }
      try expect(header, is: Samples.contact, "header of the transfer request")
      try expect(arrived, is: request, "transfer request")
      reply(.success(response))
      try expect(try await call.response(), is: response, "response to the transfer request")
    }
  }

  private static let reads = TransportCase(
    "The question for a read and its answer arrive unchanged, if the transport has it",
    contract: Self.unchanged
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    guard try await fixture.kinds(over: connection, to: peer).contains(.readBarrier) else { return }
    let exchanges: [(Bool, ReadBarrierResponse)] = [
      (true, .granted(Samples.position(77))), (false, .notLeader(Samples.vote)),
      (false, .unconfirmed),
    ]
    for (acceptsLease, response) in exchanges {
      let request = ReadBarrierRequest(acceptsLease: acceptsLease)
      let call = fixture.call("the question for a read") { () async throws(TransportError) in
        try await connection.readBarrier(request, contact: Samples.contact, within: fixture.timeout)
      }
      let arrival = try await peer.next(of: call)
      guard case .readBarrier(let arrived, let header, let reply) = arrival else {
        throw arrival.unexpected(insteadOf: call.name)
      }
      try expect(header, is: Samples.contact, "header of the question for a read")
      try expect(arrived, is: request, "question for a read")
      reply(.success(response))
      try expect(try await call.response(), is: response, "response to the read barrier request")
    }
  }
}
