extension RaftNode {
  /// Handles a leader's append or heartbeat; the response covers only durable entries.
  ///
  /// - Throws: ``RequestError`` if the message is invalid or not meant for this node.
  public func respond(to request: AppendRequest) async throws(RequestError) -> AppendResponse {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<AppendResponse, RequestError>, Never>) in
      self.receive(request) { continuation.resume(returning: $0) }
    }
    return try result.get()
  }

  /// Handles a leader's append or heartbeat without waiting, and calls `reply` once with the
  /// response.
  ///
  /// For transports with ordered streams: requests take effect in the order of the calls. `reply`
  /// must not wait, since the node's core calls it, or this function itself if the node has
  /// stopped.
  public func receive(
    _ request: consuming AppendRequest,
    reply: @escaping @Sendable (Result<AppendResponse, RequestError>) -> Void
  ) {
    if let rejection = self.core.mailbox.receive(.append(consume request, reply)) {
      reply(.failure(rejection))
    }
  }

  /// Handles a candidate's vote request; a granted vote is durable before it is returned.
  ///
  /// - Throws: ``RequestError`` if the message is invalid or not meant for this node.
  public func respond(
    to request: VoteRequest, contact: Contact
  ) async throws(RequestError) -> VoteResponse {
    try await self.ask {
      VotePeerRequest(request: request, contact: contact, isPreVote: false, reply: $0)
    }
  }

  /// Says whether this node would vote for the sender, and changes nothing.
  ///
  /// - Throws: ``RequestError`` if the message is invalid or not meant for this node.
  public func respond(
    toPreVote request: VoteRequest, contact: Contact
  ) async throws(RequestError) -> VoteResponse {
    try await self.ask {
      VotePeerRequest(request: request, contact: contact, isPreVote: true, reply: $0)
    }
  }

  /// Handles a leader's request that this node, or another one, take over.
  ///
  /// - Throws: ``RequestError`` if the message is invalid or not meant for this node.
  public func respond(
    to request: TransferRequest, contact: Contact
  ) async throws(RequestError) -> TransferResponse {
    try await self.ask { TransferPeerRequest(request: request, contact: contact, reply: $0) }
  }

  /// Returns the read index for another node's linearizable read, if this node leads.
  ///
  /// - Throws: ``RequestError`` if the message is not meant for this node.
  public func respond(
    to request: ReadBarrierRequest, contact: Contact
  ) async throws(RequestError) -> ReadBarrierResponse {
    // Half of the sender's timeout, so that it receives the response that no quorum confirmed.
    let limit = self.configuration.electionTimeoutMin / 2
    return try await self.ask {
      ReadIndexPeerRequest(request: request, limit: limit, contact: contact, reply: $0)
    }
  }

  /// Receives a snapshot, stores it durably and installs it; an incomplete one changes nothing.
  ///
  /// - Throws: ``RequestError`` if the message is invalid or not meant for this node, if another
  ///   snapshot is being received, or if the content ended early.
  public func respond(to request: SnapshotRequest) async throws(RequestError) -> SnapshotResponse {
    try await self.ask { SnapshotOffer(request: request, reply: $0) }
  }

  /// Sends the core a peer's request and waits for the response.
  private func ask<Response>(
    _ request: (Reply<Response, RequestError>) -> some PeerRequest
  ) async throws(RequestError) -> Response {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<Response, RequestError>, Never>) in
      if let rejection = self.core.mailbox.receive(.request(request(continuation))) {
        continuation.resume(returning: .failure(rejection))
      }
    }
    return try result.get()
  }
}
