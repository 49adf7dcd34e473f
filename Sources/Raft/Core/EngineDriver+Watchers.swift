// These functions are called only while a watcher exists. They are mutating because calling a
// nonmutating function from outside copies the driver, which is large.
extension EngineDriver {
  /// Gives an input to the engine, and reports the changes to watchers.
  mutating func takeWatched(_ input: Input) {
    // The baseline is stale if the previous steps had no watcher.
    if !self.eventBaseline.describes(&self.engine) {
      self.eventBaseline = EventBaseline(self.engine)
    }
    self.engine.stepUnchecked(input, at: self.now)
    var changes: [NodeEvent.Change] = []
    switch input {
    case .snapshotBuilt(let meta): changes.append(.snapshotBuilt(through: meta.lastLogID))
    case .snapshotBuildFailed: changes.append(.snapshotFailed)
    case .snapshotReceived(let meta, _): changes.append(.snapshotReceived(through: meta.lastLogID))
    case .snapshotReceptionFailed: changes.append(.snapshotLost)
    case .snapshotInstalled(let logID): changes.append(.snapshotInstalled(through: logID))
    default: break
    }
    if !self.eventBaseline.describes(&self.engine) {
      changes += self.eventBaseline.changes(to: EventBaseline(self.engine))
    }
    self.notify(changes)
  }

  /// Reports an instruction before it is carried out.
  mutating func notify(of instruction: Instruction) {
    switch instruction {
    case .truncate(let last): self.notify([.logTruncated(after: last)])
    case .buildSnapshot: self.notify([.snapshotBegan])
    case .receiveSnapshot(let meta, _): self.notify([.snapshotOffered(through: meta.lastLogID)])
    case .sendSnapshot(let peer, _, _, _): self.notify([.snapshotSent(to: peer)])
    default: break
    }
  }

  /// Sends these changes to all watchers.
  mutating func notify(_ changes: [NodeEvent.Change]) {
    guard !changes.isEmpty else { return }
    let time = self.core.timestamp(of: self.now)
    self.core.events.notify(changes.map { NodeEvent(at: time, change: $0) })
  }
}
