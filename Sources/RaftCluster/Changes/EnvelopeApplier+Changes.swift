import Raft
import RaftCoordination

// Applies the entries of a state machine whose commands run only on the leader. Such an entry
// carries the resulting change and the responses, instead of the commands.
extension EnvelopeApplier {
  /// Applies a change entry, unless the entry from which it was computed is not the last one
  /// applied.
  ///
  /// The decision depends only on the log, so all replicas skip the same entries.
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

  /// Completes the writes of a change: stores their keys, applies their actions, and responds.
  ///
  /// Only the writes that began at this server get a response here.
  ///
  /// - Parameter last: The context of the entry that completes the change.
  private func finish(_ writes: [ChangeEntry.Write], in last: ApplyContext) throws {
    var responses = exchange(&self.state.responses, with: [])[...]
    var hasEvents = false
    defer { if hasEvents { self.announceCommit(last.logID) } }
    for (offset, write) in writes.enumerated() {
      let envelope = write.envelope
      let response = responses.prefix(write.responseLength)
      responses = responses.dropFirst(write.responseLength)
      // Each write has its own log index. The last write has that of this entry, and the others
      // have those of the placeholders before it.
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

  /// Applies one write's library command or stores its key, and returns the outcome for its writer.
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
