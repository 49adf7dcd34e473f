import Raft
import RaftCoordination

// Applies the entries in which a leader has logged changes and responses.
extension EnvelopeApplier {
  /// Applies an entry if it continues the chain, which every replica decides alike.
  func apply(_ entry: ChangeEntry, in context: ApplyContext) throws {
    guard let changes else { throw ClusterError(.unsupported, "the state machine logs no changes") }
    guard entry.previous == 0 || entry.previous == self.state.lastChange else { return }
    if !entry.part.isEmpty { try changes.store.apply(PayloadReader(entry.part), in: context) }
    self.state.lastChange = entry.number
    self.state.changeTime = max(self.state.changeTime, entry.time)
    if entry.previous == 0 { self.state.responses = [] }
    self.state.responses += entry.responses
    if !entry.writes.isEmpty { try self.finish(entry.writes, in: context) }
    changes.sequencer.noteApplied(entry.number, at: context.logID)
  }

  /// Stores the keys and applies the actions of the writes, and responds to those of this server.
  private func finish(_ writes: [ChangeEntry.Write], in last: ApplyContext) throws {
    var responses = exchange(&self.state.responses, with: [])[...]
    var hasEvents = false
    defer { if hasEvents { self.announceCommit(last.logID) } }
    for (offset, write) in writes.enumerated() {
      let (envelope, response) = (write.envelope, responses.prefix(write.responseLength))
      responses = responses.dropFirst(write.responseLength)
      // The entry follows one placeholder for each of its other writes.
      let index =
        last.logID.index.rawValue
        - min(last.logID.index.rawValue, UInt64(writes.count - 1 - offset))
      var timer: FiredTimer?
      if let due = envelope.timer, write.kind == .ran {
        timer = try self.requireApplication().finishTimer(due, at: self.state.changeTime).map {
          FiredTimer(timer: $0, due: due)
        }
      }
      if write.actionsLength > 0 {
        let actions = try [Action](decoding: Array(responses.prefix(write.actionsLength)))
        responses = responses.dropFirst(write.actionsLength)
        for case .publish in actions { hasEvents = true }
        try self.requireApplication().add(
          Cause(
            index: LogIndex(index), time: last.timestamp, timer: timer?.origin, actions: actions),
          isLogged: true)
      }
      let isOwn = envelope.origin == self.outbox.origin
      guard isOwn || envelope.form != .plain else { continue }
      let context = ApplyContext(
        logID: LogID(leader: last.logID.leader, index: LogIndex(index)), timestamp: last.timestamp,
        version: last.version, featureLevel: last.featureLevel)
      let outcome = try self.finish(write, with: Array(response), in: context)
      if let due = envelope.timer, case .failed(let error) = outcome {
        self.application?.noteFailure(of: due, error.message)
      }
      if isOwn { self.outbox.complete(envelope.serial, with: outcome) }
    }
  }

  private func finish(_ write: ChangeEntry.Write, with response: [UInt8], in context: ApplyContext)
    throws -> Outbox.Outcome
  {
    if let outcome = try self.applyLibraryCommand(write.envelope, in: context) { return outcome }
    if let key = write.envelope.key {
      if let keysMax = key.keysMax { self.state.keys.keysMax = keysMax }
      if write.kind == .ran { self.keep(response, nil, for: key, in: context) }
    }
    guard write.kind == .failed else { return .encoded(response) }
    var reader = PayloadReader(response)
    return .failed((try? reader.decode()) ?? ClusterError(.unavailable, "the leader rejected it"))
  }
}
