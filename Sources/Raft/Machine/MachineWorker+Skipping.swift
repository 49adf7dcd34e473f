import RaftConcurrency
import Synchronization

extension Membership {
  private static let skippedKey = "raft.skipped"

  /// The entries that no replica may apply: `true` if the skip is decided, `false` if proposed.
  ///
  /// They are stored in the membership, because that takes effect when it is appended. A replica
  /// that cannot apply an entry would never reach a later command that skips it.
  package var skippedEntries: [LogIndex: Bool] {
    let texts = self.members.compactMap { $0.metadata[Self.skippedKey] }
    let entries = texts.flatMap { $0.split(separator: " ") }.compactMap { word in
      UInt64(word.drop { $0 == "?" }).map { (LogIndex($0), word.first != "?") }
    }
    return Dictionary(entries) { $0 || $1 }
  }

  /// Returns the members with the newest 256 of these skipped entries in their metadata.
  ///
  /// Every member carries the whole list, since any of them may be removed.
  package func members(skipping entries: [LogIndex: Bool]) -> [Member] {
    let words = entries.sorted { $0.key < $1.key }.suffix(256).map {
      ($1 ? "" : "?") + "\($0.rawValue)"
    }
    return self.members.map { member in
      var member = member
      member.metadata[Self.skippedKey] = words.isEmpty ? nil : words.joined(separator: " ")
      return member
    }
  }
}

/// The entries at which the worker must stop applying, called *stops*.
///
/// An entry that crashes the process would do so again after every restart. So the worker waits
/// before such an entry until it may be tried again, or until an operator has it skipped.
struct EntryStops: Sendable {
  /// The entry that the ``ApplyMarker`` holds back or delays, because processes have ended in it.
  var crashed: LogIndex?
  /// An entry that may have ended an earlier process, unless another group was the cause.
  ///
  /// The groups of a host retry such entries one at a time, so that a second crash shows the cause.
  var trial: LogIndex?
  /// The entries that the membership lists; see ``Membership/skippedEntries``.
  var listed: [LogIndex: Bool] = [:]
  /// The entries that are held up: from the stop at which the worker waits to the last one given.
  var waiting: ClosedRange<LogIndex>?
  /// The entry before which the worker last began to wait, and the timer that this entry fires.
  var examined: (index: LogIndex, timer: EntryTimer?)?
  /// The first entry after the last snapshot that this process has taken over.
  var first: LogIndex = 0
  /// The entries that this process has skipped.
  var skipped: Set<LogIndex> = []

  /// All stops, in no particular order.
  fileprivate var indexes: [LogIndex] {
    self.listed.keys + [self.crashed, self.trial].compactMap(\.self)
  }

  /// Whether the worker waits before this entry, and has already examined it for a timer.
  fileprivate func waits(before index: LogIndex) -> Bool {
    self.waiting?.lowerBound == index && self.examined?.index == index
  }
}

/// What a replica knows about an entry that an operator wants to skip.
package struct SkipStanding: Codable, Sendable {
  package let mayHaveApplied: Bool
  /// Whether the replica's worker waits before the entry.
  package let isWaiting: Bool
  /// Whether the replica's membership lists the entry, so that it would also wait after a restart.
  package let isListed: Bool
  /// A description of the timer that the entry fires, if the replica waits before it.
  ///
  /// Release 0.6.0 never sets it.
  package var timer: String?
  /// Whether that timer recurs.
  package var timerRecurs: Bool?
}

extension RaftNode {
  /// Describes this replica's state with respect to an entry that an operator wants to skip.
  package func standing(toSkip index: LogIndex) -> SkipStanding {
    let stops = self.core.worker.stops.withLock { $0 }
    let timer: EntryTimer? = stops.waits(before: index) ? stops.examined?.timer : nil
    return SkipStanding(
      mayHaveApplied: self.metrics.applied.nextIndex > index
        || self.core.worker.marker?.mayHaveApplied(index) != false,
      isWaiting: stops.waits(before: index), isListed: stops.listed[index] != nil,
      timer: timer?.description, timerRecurs: timer.map { $0.removal != nil })
  }

  /// Appends the removal of the recurring timer that an entry fires, before that entry is skipped.
  ///
  /// Skipping an entry still moves its recurring timer to the next time, as in every release, so
  /// the timer would fire again. No replica knows that next time before the skip is decided. An
  /// entry that fires it can therefore only come after the removal, and has no effect.
  ///
  /// - Returns: Whether the skip may be decided; `false` unless this node waits before the entry,
  ///   and has appended the removal if one is needed.
  package func removeTimer(ofEntry index: LogIndex) async -> Bool {
    let stops = self.core.worker.stops.withLock { $0 }
    guard stops.waits(before: index) else { return false }
    guard let removal = stops.examined?.timer?.removal else { return true }
    return await self.core.withDriver { $0.appendWhilePaused(removal) } == true
  }
}

// Waits before an entry that crashes the process, until the entry is skipped, its delay is over, or
// the server is restarted.
extension MachineWorker {
  /// Changes the stops, and lets a waiting worker look at them again.
  func changeStops(_ change: (inout EntryStops) -> Void) {
    let waiting = self.stops.withLock { stops in
      change(&stops)
      self.endOfStops.store(stops.indexes.max()?.next.rawValue ?? 0, ordering: .releasing)
      return stops.waiting
    }
    if let waiting { self.add(.applyStored(waiting)) }
  }

  /// Whether any stop lies after the last applied entry; it takes no lock.
  @inline(__always)
  func hasStop(after applied: LogID?) -> Bool {
    let end = self.endOfStops.load(ordering: .acquiring)
    return end != 0 && applied.nextIndex.rawValue < end
  }

  /// The first stop after `applied` and no later than `last`.
  func stop(after applied: LogID?, through last: LogIndex) -> LogIndex? {
    guard self.hasStop(after: applied) else { return nil }
    return self.stops.withLock(\.indexes).filter { applied.nextIndex <= $0 && $0 <= last }.min()
  }

  /// Applies entries from the log store through `last`, and handles the stops among them.
  ///
  /// It passes over an entry whose skip is decided, and retries an entry that is on trial. At any
  /// other stop it returns early, and reports that applying is paused.
  func applyAroundStops(
    through last: LogIndex, _ position: inout Position, _ report: @Sendable (Event) -> Void
  ) async throws(NodeFailure) {
    guard !self.holds(through: last, position) else { return }
    while let stop = self.stop(after: position.applied, through: last) {
      if position.applied.nextIndex < stop {
        try await self.applyStored(
          position.applied.nextIndex...LogIndex(stop.rawValue - 1), &position, report)
      }
      guard !self.isSuperseded(position.applied), !self.holds(through: last, position) else {
        return
      }
      if self.stops.withLock({ $0.trial == stop && $0.listed[stop] == nil }) {
        let trials = await self.waitForTrial()
        defer { trials?.release() }
        self.changeStops { $0.trial = nil }
        try await self.applyStored(stop...stop, &position, report)
        self.marker?.clearDoubt()
        continue
      }
      let (isSkipped, isNews) = self.stops.withLock { stops in
        guard stops.listed[stop] != true else { return (stops.skipped.insert(stop).inserted, true) }
        defer { stops.waiting = stop...max(last, stops.waiting?.upperBound ?? last) }
        return (false, stops.waiting?.lowerBound != stop)
      }
      guard isNews else { return }
      let found = await self.storedEntries(from: stop, through: stop)
      let slice: EntrySlice?
      do { slice = try found.get().first } catch { throw .storage(error) }
      guard let slice else { throw .storage(StorageError(.missing, "the log lacks entry \(stop)")) }
      guard isSkipped else { return self.reportWait(before: slice, report) }
      let timer: String? = self.machine.timer(in: slice)?.description
      position.expect(slice)
      do { try self.machine.skip(slice) } catch { throw self.failure(applying: slice, error) }
      position.markApplied(slice)
      try self.commitAndReport(position, slice.byteCount, report)
      report(.request(DriverRequest { $0.noteSkipped(stop, timer: timer) }, boundTo: nil))
    }
    self.endWait(before: position, report)
    guard position.applied.nextIndex <= last else { return }
    // Checks again for stops: a skip may have been proposed while this replica still reported that
    // it waits.
    guard self.stop(after: position.applied, through: last) == nil else {
      return try await self.applyAroundStops(through: last, &position, report)
    }
    try await self.applyStored(position.applied.nextIndex...last, &position, report)
  }

  /// Waits until no other group of the host is retrying its own suspect entry.
  ///
  /// It gives up after ten seconds, in case that entry hangs.
  private func waitForTrial() async -> Permits? {
    guard let trials = self.hosting?.host.markers?.trials else { return nil }
    let wait = Task(executorPreference: self.clock.taskExecutor) { try? await trials.acquire() }
    let timer = Task(executorPreference: self.clock.taskExecutor) {
      await self.clock.sleep(for: .seconds(10))
      wait.cancel()
    }
    defer { timer.cancel() }
    return await wait.value
  }

  /// Resumes applying if the stop was removed, or if a snapshot has replaced its entry.
  func endWait(before position: Position, _ report: (Event) -> Void) {
    guard let waiting = self.stops.withLock(\.waiting),
      self.stop(after: position.applied, through: waiting.lowerBound) == nil
    else { return }
    self.stops.withLock { $0.waiting = nil }
    self.marker?.release()
    self.add(.applyStored(waiting))
    report(.request(DriverRequest { $0.set(.paused, to: nil) }, boundTo: nil))
  }

  /// Reports why applying is paused before an entry, and schedules the retry of a delayed one.
  private func reportWait(before slice: EntrySlice, _ report: (Event) -> Void) {
    let index = slice.first
    let hasCrashed = self.stops.withLock(\.crashed) == slice.first
    let timer: EntryTimer? = self.machine.timer(in: slice)
    self.stops.withLock { $0.examined = (index, timer) }
    // The command is decoded for its name only if that is safe. Decoding may be the very step that
    // traps, or that takes too much memory.
    let name =
      self.marker?.trapsInDecoding == false && self.marker?.delayed != index
      ? self.marker?.marking(index) { self.machine.nameOfCommand(in: slice) } : nil
    var cause =
      hasCrashed
      ? "it has ended this server twice; restart it with a build that handles the entry, or skip that"
      : "an operator has begun to skip it; finish that"
    if hasCrashed, let marker, marker.delayed == index {
      cause =
        "this server was killed in it repeatedly, and tries it again after "
        + "\(marker.delay.components.seconds) s; if it takes too much memory, raise the limit, or skip it"
      Task(executorPreference: self.clock.taskExecutor) {
        [weak self, clock, delay = marker.delay] in
        await clock.sleep(for: delay)
        self?.changeStops { $0.crashed = nil }
      }
    }
    let problem = ReplicaProblem(
      .paused,
      "applying is paused at entry \(index)\(name.map { ", the operation '\($0)'" } ?? ""): \(cause) "
        + "with 'raftctl skip \(index) ADDR\(self.hosting == nil ? "" : " --group GROUP")'"
        + (timer.map { ", which removes \($0.description)" } ?? ""))
    report(.request(DriverRequest { $0.set(.paused, to: problem) }, boundTo: nil))
  }

  /// The first entry that the membership skips, but that this process has applied; `nil` if none.
  func wronglyApplied(before membership: Membership) -> LogIndex? {
    let decided = membership.skippedEntries.filter(\.value).keys
    guard !decided.isEmpty, !(self.machine is WitnessMachine) else { return nil }
    return self.stops.withLock { stops in
      decided.filter { $0 >= stops.first && !stops.skipped.contains($0) }.min()
    }
  }
}

extension EngineDriver {
  /// Passes the membership's list of skipped entries to the worker, if it has changed.
  func noteSkippedEntries() {
    // A witness runs no operation, and is not asked about a skip.
    guard self.core.configuration.role == .replica else { return }
    let listed = self.engine.effective?.skippedEntries ?? [:]
    guard listed != self.core.worker.stops.withLock(\.listed) else { return }
    self.core.worker.changeStops { $0.listed = listed }
  }

  /// Appends an envelope on a paused leader, which rejects all ordinary writes.
  ///
  /// - Returns: Whether the envelope was appended.
  fileprivate mutating func appendWhilePaused(_ envelope: [UInt8]) -> Bool {
    guard self.engine.isLeader, self.acceptsWrites() else { return false }
    let timestamp: Timestamp = self.confirmedTime()
    let end: LogID? = self.engine.log.last
    let writes: Mailbox.WriteBatch = self.takeBatch()
    defer { self.batch.writes = writes }
    self.batch.writes.payloads.buffer = envelope
    self.batch.writes.ends = [UInt32(envelope.count)]
    self.step(.proposed(count: 1, byteCount: envelope.count, timestamp: timestamp))
    self.execute()
    return self.engine.log.last != end
  }

  /// Logs that an entry was skipped, and has it purged after a snapshot.
  ///
  /// Otherwise a new member would apply the entry before it received the membership that skips it.
  fileprivate mutating func noteSkipped(_ index: LogIndex, timer: String?) {
    let core = self.core
    var fields: [String: Any] = ["entry": index]
    if let timer { fields["timer"] = timer }
    core.log(.warning, "entry is skipped", fields)
    self.spawn {
      while core.board.latest.snapshot.nextIndex <= index, !Task.isCancelled {
        core.post(.input(.snapshotRequested))
        await core.clock.sleep(for: .milliseconds(200))
      }
      core.post(.input(.purgeRequested(through: index)))
    }
  }
}

extension MachineBox {
  /// The name of the command in a slice of one entry; `nil` if it has none or cannot be decoded.
  @usableFromInline
  func nameOfCommand(in slice: EntrySlice) -> String? {
    guard slice.chunk.run.kind == .command else { return nil }
    let payload = PayloadReader(slice.chunk.bytes, slice.byteRange)
    let command =
      self.hasEnvelopes && payload.isEnvelope ? self.envelopes?.command(in: payload) : payload
    return command.flatMap { try? commandName(of: Machine.decode($0)) }
  }

  /// The timer that a slice of one entry fires, if any.
  @usableFromInline
  func timer(in slice: EntrySlice) -> EntryTimer? {
    guard slice.chunk.run.kind == .command, self.hasEnvelopes else { return nil }
    let payload = PayloadReader(slice.chunk.bytes, slice.byteRange)
    return payload.isEnvelope ? self.envelopes?.timer(firedBy: payload) : nil
  }

  /// Passes over one entry: its envelope is processed, but its command is not applied.
  @usableFromInline
  func skip(_ slice: EntrySlice) throws {
    var payload = PayloadReader(slice.chunk.bytes, slice.byteRange)
    guard self.hasEnvelopes, payload.isEnvelope else { return }
    let context = ApplyContext(
      logID: slice.lastLogID, timestamp: slice.chunk.run.timestamp, version: self.levels.version,
      featureLevel: self.levels.feature)
    _ = try self.envelopes?.open(&payload, in: context)
    self.envelopes?.finishSkipped()
  }
}
