extension RaftNode {
  /// The node's source of time.
  package var clock: any NodeClock { self.core.clock }

  /// Sets the handler of envelopes; call it before the node runs.
  package func handleEnvelopes(with handler: any EnvelopeHandler) {
    (self.box.envelopes, self.box.acceptsEnvelopes) = (handler, true)
    self.box.actions = handler.actions
  }

  /// Logs as the node does with its own warnings, without keeping the node.
  package var log: @Sendable (NodeLogger.Level, String, [String: Any]) -> Void {
    { [weak core = self.core] in core?.log($0, $1, $2) }
  }

  /// Encodes entries in the form of this node's own writes, and together within the limit of one.
  package func encodeEntries(_ count: Int, _ body: (inout PayloadWriter, Int) -> Void)
    throws(WriteError) -> [[UInt8]]
  {
    try self.core.encodeEntries(count, body)
  }

  /// Lets this leadership append envelopes, or returns the members that may not understand them.
  ///
  /// - Throws: ``WriteError/noQuorum`` also if it has to be tried again later.
  package func allowEnvelopes(as leadership: LeaderID) async throws(WriteError) -> [NodeID] {
    try await withUnsafeContinuation {
      self.core.send(EnvelopesRequest(leadership: leadership, reply: $0))
    }.get()
  }

  /// Sends the next commit notices to a follower without delay, since its writers wait for them.
  package func expectWrites(forwardedBy peer: NodeID) {
    self.core.post(.input(.commitAwaited(at: peer, byWriters: true)))
  }

  /// Appends all envelopes or none, and waits until they are applied here.
  ///
  /// They must be readable, and ``allowEnvelopes(as:)`` must have succeeded for this leadership.
  package func append(envelopes: [[UInt8]], version: Int, as leadership: LeaderID)
    async throws(WriteError)
  {
    guard !envelopes.isEmpty else { return }
    _ = try await withUnsafeContinuation {
      self.core.propose(PreparedEntries(envelopes, version: version, as: leadership), $0)
    }.get()
  }
}

extension RaftCore {
  fileprivate func encodeEntries(_ count: Int, _ body: (inout PayloadWriter, Int) -> Void)
    throws(WriteError) -> [[UInt8]]
  {
    let encoded = try self.mailbox.encodeAhead(count) { writer, number in
      if number == 0 { writer.buffer.reserveCapacity(480 * min(count, 256)) }
      body(&writer, number)
    }
    let (bytes, limit) = (encoded.payloads.buffer, self.mailbox.writeBytesMax)
    guard count > 1 else { return [bytes] }
    // They travel to the leader in one message, in which each has four bytes for its length.
    guard bytes.count + 4 * count <= limit else {
      throw .tooLarge(bytes: bytes.count + 4 * count, limit: limit)
    }
    var start = 0
    return encoded.ends.map { Array(bytes[exchange(&start, with: Int($0))..<Int($0)]) }
  }

  /// Proposes envelopes; the reply gets the position of the last one when it is applied here.
  func propose(_ entries: PreparedEntries, _ reply: Reply<LogID, WriteError>) {
    let rejection = self.mailbox.propose(
      count: entries.envelopes.count, form: .barrier, token: ReplyToken(reply),
      boundTo: entries.leadership, version: entries.version,
      opened: self.instruments.isTiming ? self.clock.now() : nil
    ) { $0.write(entries.envelopes[$1]) }
    if let rejection { reply.resume(returning: .failure(rejection)) }
  }
}

private struct EnvelopesRequest: Request {
  let leadership: LeaderID
  let reply: Reply<[NodeID], WriteError>

  func begin(in driver: inout EngineDriver) {
    self.reply.resume(returning: self.lacking(&driver).map { .success($0) } ?? .failure(.noQuorum))
  }

  private func lacking(_ driver: inout EngineDriver) -> [NodeID]? {
    guard driver.engine.leadership == self.leadership, driver.acceptsWrites() else { return nil }
    if driver.engine.effective?.terms.hasEnvelopes == true { return [] }
    // A new leader first learns which libraries its peers have.
    let lacking = driver.engine.membersWithoutEnvelopes
    let isAwaited = driver.engine.lead?.progress.contains {
      $0.support == nil && ($0.fault == nil || lacking.contains($0.id))
    }
    guard isAwaited != true || !driver.expectsFirstResponses() else { return nil }
    guard lacking.isEmpty else { return lacking }
    driver.step(.envelopesWanted)
    driver.execute()
    return driver.engine.effective?.terms.hasEnvelopes == true ? [] : nil
  }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) {
    self.reply.resume(returning: .failure(.stopped(failure)))
  }
}
