extension RaftNode {
  /// Transfers the leadership of this node to another voter, and returns the new leader as soon as
  /// this node knows it.
  ///
  /// The target first gets the entries that it lacks, or a snapshot. Meanwhile writes and
  /// membership changes are rejected with ``WriteError/transferring(to:)`` and
  /// ``MembershipChangeError/transferring(to:)``; linearizable reads continue. If the transfer does
  /// not succeed within the limit, this node gives it up and takes commands again. This function
  /// returns at most one election timeout after the limit.
  ///
  /// A second call for the same target joins the first without prolonging it; one for another
  /// target replaces it.
  ///
  /// - Parameters:
  ///   - target: The new leader; `nil` for the voter with the most complete log.
  ///   - limit: How long the transfer may take; `nil` for ``Configuration/transferTimeout``.
  /// - Returns: The node that leads now.
  /// - Throws: ``TransferError``, which says whether this node still leads.
  @discardableResult
  public func transferLeadership(
    to target: NodeID? = nil, within limit: Duration? = nil
  ) async throws(TransferError) -> NodeID {
    try await self.transferLeadership(to: target, within: limit, boundTo: nil)
  }

  func transferLeadership(
    to target: NodeID?, within limit: Duration?, boundTo leadership: LeaderID?
  ) async throws(TransferError) -> NodeID {
    let clock = self.core.clock
    var limit = limit ?? self.configuration.effectiveTransferTimeout
    let deadline = clock.now()
      .advanced(byNanoseconds: (limit + self.configuration.electionTimeoutMax).nanoseconds)
    if let check = self.stateCheck, check.isDue, target != self.id {
      let start: Instant = clock.now()
      await check.logDigestBeforeHandover(within: limit / 2)
      limit -= min(clock.now() - start, limit / 2)
    }
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<NodeID, TransferError>, Never>) in
      self.core.send(
        HandoverRequest(target: target, limit: limit, reply: continuation), boundTo: leadership)
    }
    let successor = try result.get()
    let id = self.id
    let isLed = WaitCondition("another node leads") { $0.leader != nil && $0.leader != id }
    let rest = max(0, clock.now().nanoseconds(to: deadline))
    let metrics = try? await self.wait(for: isLed, within: .nanoseconds(rest))
    guard metrics?.leader == successor else { throw .outcomeUnknown }
    return successor
  }
}
