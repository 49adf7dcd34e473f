import RaftConcurrency
import Synchronization

// The additional work in each turn of a node on a host.
extension EngineDriver {
  /// Tells the engine which servers are present, if that has changed.
  ///
  /// It also purges the entries that a snapshot covers, if the host has asked for their space.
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

  /// Purges the log at the host's request, except for entries that peers or the archive need.
  private mutating func purgeKeptEntries() {
    guard self.core.hosting?.takePurgeRequest() == true,
      let through = min(self.engine.firstNeeded ?? LogIndex(.max), self.firstAwaitedByArchive)
        .previous
    else { return }
    self.step(.purgeRequested(through: through))
    self.execute()
  }

  /// Tells the host whether this node is outside its group's membership.
  mutating func noteMembership() {
    self.core.hosting?.note(isOutsider: self.engine.effective?.isMember(self.core.id) != true)
  }

  /// Reports the node's memory use and next deadline to the host.
  ///
  /// The host sets the timer, since a hosted node has no ticker. A quiescent node also frees its
  /// buffers.
  mutating func reportTurnToHost(until deadline: Instant) {
    let core = self.core
    guard let hosting = core.hosting else { return }
    let isQuiescent = self.engine.isQuiescent
    let memory = hosting.host.memory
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
    self.incoming = []
    self.incomingRuns = []
    self.instructions = []
    self.spareWriters = []
    self.engine.instructions.shrink()
    self.core.mailbox.shrink()
  }
}
