import RaftConcurrency
import Synchronization

// The additional work in each turn of a node on a host.
extension EngineDriver {
  /// Reports to the engine which servers are present, if that has changed, and purges the kept
  /// entries if the host wants their space.
  mutating func notePresence() {
    defer { self.purgeKeptEntries() }
    guard let host = self.core.hosting?.host,
      case let version = host.presenceVersion.load(ordering: .acquiring),
      version != self.presenceVersion
    else { return }
    self.presenceVersion = version
    self.step(.presenceChanged(host.present))
    self.execute()
  }

  private mutating func purgeKeptEntries() {
    guard self.core.hosting?.takePurgeRequest() == true,
      let through = min(self.engine.firstNeeded ?? LogIndex(.max), self.firstAwaitedByArchive)
        .previous
    else { return }
    self.step(.purgeRequested(through: through))
    self.execute()
  }

  mutating func noteMembership() {
    self.core.hosting?.note(isOutsider: self.engine.effective?.isMember(self.core.id) != true)
  }

  /// Reports the node's memory use to the host, and sets a timer for the deadline, since a hosted
  /// node has no ticker.
  mutating func reportTurnToHost(until deadline: Instant) {
    let core = self.core
    guard let hosting = core.hosting else { return }
    let (isQuiescent, memory) = (self.engine.isQuiescent, hosting.host.memory)
    if isQuiescent || memory.free < memory.size / 2 { self.tail.shrink() }
    let held = max(self.pendingBytes(of: core), self.tail.bytes)
    let wasAwake = hosting.settle(
      isQuiescent: isQuiescent, isAtRest: self.engine.isAtRest, holding: held, until: deadline)
    guard isQuiescent else { return }
    if wasAwake { core.worker.rest() }
    self.shrink()
  }

  /// Frees the buffers that turns reuse.
  private mutating func shrink() {
    if self.batch.isEmpty { self.batch = Mailbox.Batch() }
    if self.pendingRequests.isEmpty { self.pendingRequests = [:] }
    (self.incoming, self.incomingRuns, self.instructions, self.spareWriters) = ([], [], [], [])
    self.engine.instructions.shrink()
    self.core.mailbox.shrink()
  }
}
