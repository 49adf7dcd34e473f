/// A queue of envelopes, from which the core takes batches when it can send them.
package protocol WriteSource: AnyObject, Sendable {
  /// Proposes the batches for this leadership, each with a number; called in a turn of the core.
  func takeBatches(as leadership: LeaderID?, _ propose: (PreparedEntries, UInt64) -> WriteError?)
  /// Notes that the batch with this number was not appended.
  func reject(_ number: UInt64, _ error: WriteError)
}

extension RaftNode {
  /// The node's source of time.
  package var clock: any NodeClock { self.core.clock }

  /// Who has the node's machine.
  package var machineHolder: MachineHolder { self.core.worker.holder }

  /// Sets the handler of envelopes; call it before the node runs.
  package func handleEnvelopes(
    with handler: any EnvelopeHandler, from source: (any WriteSource)? = nil
  ) {
    (self.core.source, self.box.source) = (source, source)
    (self.box.envelopes, self.box.acceptsEnvelopes) = (handler, true)
    self.box.actions = handler.actions
  }

  /// Logs as the node does with its own warnings, without keeping the node.
  package var log: @Sendable (NodeLogger.Level, String, [String: Any]) -> Void {
    { [weak core = self.core] in core?.log($0, $1, $2) }
  }

  /// Encodes entries in the form of this node's own writes, and together within the limit of one.
  package func encodeEntries(_ count: Int, _ body: (inout PayloadWriter, Int) -> Void)
    throws(WriteError) -> EncodedEntries
  {
    try self.core.mailbox.encodeEntries(count, body)
  }

  /// Whether the committed membership allows envelopes.
  package var allowsEnvelopes: Bool { self.core.mailbox.allowsEnvelopes }

  /// Has the core take batches from its source: at once if one is full, or else when it can send one.
  package func offerWrites(isFull: Bool) { self.core.mailbox.offer(isFull: isFull) }

  /// Lets this leadership append envelopes, or returns the members that may not understand them.
  ///
  /// - Parameters:
  ///   - leadership: This node's leadership.
  ///   - undoing: Whether operations that fail are to be undone from now on.
  /// - Throws: ``WriteError/noQuorum`` also if it has to be tried again later.
  package func allowEnvelopes(as leadership: LeaderID, undoing: Bool = false)
    async throws(WriteError) -> [NodeID]
  {
    try await withUnsafeContinuation {
      self.core.send(EnvelopesRequest(leadership: leadership, undoing: undoing, reply: $0))
    }.get()
  }

  /// Tells all followers at once what is committed, if this node has appended the given entry.
  package var announceCommit: @Sendable (LogID) -> Void {
    { [weak core = self.core, id = self.id] in
      if $0.leader.node == id { core?.post(.commitAwaited) }
    }
  }

  /// Proposes envelopes whose outcome nobody waits for.
  package func submit(_ entries: PreparedEntries) {
    _ = self.core.propose(entries, form: .fireAndForget, token: .none)
  }

  /// Appends all envelopes or none, and waits until they are applied here.
  ///
  /// They must be readable, and ``allowEnvelopes(as:)`` must have succeeded for this leadership.
  package func append(_ entries: PreparedEntries) async throws(WriteError) {
    guard entries.envelopes.count > 0 else { return }
    _ = try await withUnsafeContinuation { self.core.propose(entries, $0) }.get()
  }
}

extension RaftCore {
  /// Proposes envelopes; the reply gets the position of the last one when it is applied here.
  func propose(_ entries: PreparedEntries, _ reply: Reply<LogID, WriteError>) {
    let rejection = self.propose(entries, form: .barrier, token: ReplyToken(reply))
    if let rejection { reply.resume(returning: .failure(rejection)) }
  }

  func propose(_ entries: PreparedEntries, form: Writer.Form, token: ReplyToken)
    -> WriteError?
  {
    self.mailbox.propose(
      entries, form: form, token: token, opened: self.instruments.isTiming ? self.clock.now() : nil)
  }
}

private struct EnvelopesRequest: Request {
  let leadership: LeaderID
  let undoing: Bool
  let reply: Reply<[NodeID], WriteError>

  func begin(in driver: inout EngineDriver) {
    self.reply.resume(returning: self.lacking(&driver).map { .success($0) } ?? .failure(.noQuorum))
  }

  private func lacking(_ driver: inout EngineDriver) -> [NodeID]? {
    guard driver.engine.leadership == self.leadership, driver.acceptsWrites() else { return nil }
    if self.isFulfilled(by: driver.engine.effective) { return [] }
    if driver.engine.effective?.terms.hasEnvelopes == true { return self.propose(&driver) }
    // A new leader first learns which libraries its peers have.
    let lacking = driver.engine.membersWithoutEnvelopes
    let isAwaited = driver.engine.lead?.progress.contains {
      $0.support == nil && ($0.fault == nil || lacking.contains($0.id))
    }
    guard isAwaited != true || !driver.expectsFirstResponses() else { return nil }
    return lacking.isEmpty ? self.propose(&driver) : lacking
  }

  private func propose(_ driver: inout EngineDriver) -> [NodeID]? {
    driver.step(.envelopesWanted(undoing: self.undoing))
    driver.execute()
    return self.isFulfilled(by: driver.engine.effective) ? [] : nil
  }

  /// A joint membership may last long, and writes do not wait for its end only to be undone.
  private func isFulfilled(by membership: Membership?) -> Bool {
    guard let membership, membership.terms.hasEnvelopes else { return false }
    return !self.undoing || membership.terms.undoesFailures || membership.isJoint
  }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) {
    self.reply.resume(returning: .failure(.stopped(failure)))
  }
}
