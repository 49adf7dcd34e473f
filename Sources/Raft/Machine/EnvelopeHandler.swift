/// Applies envelopes: entries that carry data of the library, usually before a command.
///
/// The handler's state is replicated like the machine's, and it is called where the machine would
/// be: one call at a time, in the order of the log.
@usableFromInline
package protocol EnvelopeHandler: AnyObject, Sendable {
  /// Records whether the machine uses the default `recover()`; called before all other methods.
  func machineRecovered(isInMemory: Bool)
  /// Notes that the machine is durable: the responses of keys are kept with its batches.
  func keepResponses(in journal: ResponseJournal)
  /// Reads an envelope up to its command, and says what to do with that.
  func open(_ payload: inout PayloadReader, in context: ApplyContext) throws -> EnvelopeAction
  /// Takes the response to the command of the last envelope.
  func finish(with response: any Sendable)
  /// Ends the last envelope, whose command a durable machine had applied before the start.
  func finishReplay()
  /// Ends the last envelope, whose command an operator has skipped.
  func finishSkipped()
  /// The command that an envelope would apply, without any effect.
  func command(in envelope: PayloadReader) -> PayloadReader?
  /// The pending timer that an envelope would fire, without any effect.
  func timer(firedBy envelope: PayloadReader) -> EntryTimer?
  /// Reads an envelope, and returns what it does to the disks; `nil` if a command follows. For any thread.
  func spaceUse(of envelope: inout PayloadReader) -> SpaceUse?
  /// Whether this envelope fires a timer; for any thread.
  func isTimer(_ envelope: PayloadReader) -> Bool
  /// The entry of a comparison that this envelope is, if any; for any thread.
  func comparison(in envelope: PayloadReader) -> ComparisonEntry?
  /// About how many bytes the handler's state takes in a snapshot; for any thread.
  var stateSize: Int { get }
  /// Through which index it knows enough of the later entries; `nil` if it never needs them.
  var previewedThrough: LogIndex? { get }
  /// Shows it an envelope some time before that is opened; some are left out, or shown twice.
  func preview(_ envelope: PayloadReader)
  /// Set before the first entry, if the node has one.
  var marker: ApplyMarker? { get set }
  /// Where commands leave their timers, events and side effects; `nil` if the machine has none.
  var actions: ActionBuffer? { get }
  /// Applies the actions of the last command, before anybody gets its response.
  ///
  /// - Parameter name: Computes the name of the command, which is seldom needed.
  func finishActions(in context: ApplyContext, name: () -> String)
  /// Applies the actions of a command that a durable machine had applied before the start.
  func replayActions(in context: ApplyContext) throws
  /// Notes that all entries of earlier leaderships are applied.
  func reach(_ leadership: LeaderID)
  /// Returns the handler's state, followed by the machine's.
  ///
  /// Until the log allows envelopes, the handler's state is left out unless it has actions.
  func freeze(before machine: any FrozenState, hasEnvelopes: Bool) -> any FrozenState
  /// Replaces the handler's state, and returns the machine's part of the snapshot.
  func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) async throws
    -> any SnapshotReader
}

/// The timer that an entry fires, for an operator who may skip that entry.
@usableFromInline
package struct EntryTimer: Sendable {
  /// Names it in a sentence, as in "the recurring timer 17-4 'report'".
  package let description: String
  /// The envelope that removes it; `nil` unless it recurs, since its entry removes any other timer.
  package let removal: [UInt8]?

  package init(description: String, removal: [UInt8]?) {
    self.description = description
    self.removal = removal
  }
}

/// What to do with the command in an envelope.
@usableFromInline
package enum EnvelopeAction {
  case skip
  /// It has no command, and is for the ``StateCheck``.
  case compare(ComparisonEntry)
  case apply
  /// The handler needs the response.
  case applyAndFinish
}

extension PayloadReader {
  /// The first bytes of an envelope; no UTF-8 text or `Codable` value begins with them.
  @inlinable package static var envelopeMark: UInt64 { 0xC1_50_4C_56_4E_45_9D_F6 }

  /// Whether the bytes begin with ``envelopeMark``.
  @inlinable package var isEnvelope: Bool {
    self.withUnsafeBytes {
      $0.count >= 8 && $0.loadUnaligned(as: UInt64.self).littleEndian == Self.envelopeMark
    }
  }
}

extension PayloadWriter {
  /// Rejects the command from `start` on if it would be taken for an envelope.
  @usableFromInline
  mutating func rejectEnvelope(from start: Int) {
    guard PayloadReader(self.buffer, start..<self.buffer.count).isEnvelope else { return }
    self.reject("the command begins with eight bytes that the library reserves", from: start)
  }
}

extension MachineBox {
  @usableFromInline var previewedThrough: LogIndex? { self.envelopes?.previewedThrough }

  @usableFromInline
  func preview(_ slices: @autoclosure () -> [EntrySlice]) {
    guard self.actions != nil else { return }
    for slice in slices() where slice.chunk.run.kind == .command {
      for offset in slice.offsets {
        let payload = PayloadReader(slice.chunk.bytes, slice.chunk.payloadRange(at: offset))
        if payload.isEnvelope { self.envelopes?.preview(payload) }
      }
    }
  }

  @usableFromInline
  func hasTimer(in slices: @autoclosure () -> [EntrySlice]) -> Bool {
    guard self.actions != nil, let envelopes else { return false }
    return slices().contains { slice in
      slice.chunk.run.kind == .command
        && slice.offsets.contains { offset in
          let payload = PayloadReader(slice.chunk.bytes, slice.chunk.payloadRange(at: offset))
          return payload.isEnvelope && envelopes.isTimer(payload)
        }
    }
  }

  /// Applies the actions of the command that the machine has just applied.
  @inlinable @inline(__always)
  func finishActions(of command: Machine.Command, in context: ApplyContext) {
    guard context.actions != nil else { return }
    self.envelopes?.finishActions(in: context) { commandName(of: command) }
  }

  /// Opens an envelope, and returns the command that the machine shall apply.
  ///
  /// `isReplay` says that a durable machine had applied the entry before the start, and so has a later state.
  @inlinable
  func open(_ payload: PayloadReader, in context: ApplyContext, isReplay: Bool = false) throws
    -> (command: Machine.Command, needsResponse: Bool)?
  {
    var payload = payload
    let action: EnvelopeAction?
    do {
      action = try self.envelopes?.open(&payload, in: context)
    } catch let error as StorageError {
      // The handler has applied a change to the machine's store.
      throw error
    } catch {
      throw ApplyPause(at: context.logID.index, decoding: "envelope", error)
    }
    let needsResponse: Bool
    switch action {
    case .skip?, nil: return nil
    case .compare(let entry)?:
      if !isReplay { self.apply(entry, at: context.logID) }
      return nil
    case .apply?: needsResponse = false
    case .applyAndFinish?: needsResponse = true
    }
    if !isReplay { self.noteCommand(at: context.logID.index) }
    return (try self.decode(payload, at: context.logID.index), needsResponse)
  }

  /// Applies the envelopes of a slice, and the commands between them in runs.
  @inlinable @inline(never)
  func applyEnvelopesInline(_ slice: EntrySlice, _ writers: [Writer], _ next: inout Int) throws
  where Machine: SynchronousStateMachine {
    let (chunk, run) = (slice.chunk, slice.chunk.run)
    var start = slice.offsets.lowerBound
    func applyCommands(upTo end: Int) throws {
      guard start < end else { return }
      try self.applyCommandsInline(EntrySlice(chunk, offsets: start..<end), writers, &next)
    }
    defer { self.marker?.clear() }
    for offset in slice.offsets {
      let payload = PayloadReader(chunk.bytes, chunk.payloadRange(at: offset))
      guard payload.isEnvelope else { continue }
      try applyCommands(upTo: offset)
      start = offset + 1
      let context = ApplyContext(
        logID: LogID(leader: run.leader, index: run.first + offset), timestamp: run.timestamp,
        version: self.levels.version, featureLevel: self.levels.feature, actions: self.actions)
      self.marker?.mark(context.logID.index)
      if let (command, needsResponse) = try self.open(payload, in: context) {
        let response = try self.machine.apply(command, in: context)
        self.finishActions(of: command, in: context)
        if needsResponse { self.envelopes?.finish(with: response) }
      }
      self.respondToEnvelope(at: context.logID, offset: offset, writers, &next)
    }
    try applyCommands(upTo: slice.offsets.upperBound)
  }

  /// Resumes the writer whose last envelope this is: the next one in `writers`, or an expected one.
  @usableFromInline
  func respondToEnvelope(at logID: LogID, offset: Int, _ writers: [Writer], _ next: inout Int) {
    let (token, form): (ReplyToken, Writer.Form)
    if next < writers.count {
      guard writers[next].last == offset else { return }
      (token, form) = (writers[next].token, writers[next].form)
      next += 1
    } else {
      guard self.writers.isAwaited(through: logID.index),
        let writer = self.writers.writer(at: logID.index), writer.last == logID.index
      else { return }
      (token, form) = (writer.token, writer.form)
    }
    // Envelopes have no response for these.
    guard form != .submission else { return self.reportUnknownOutcome(to: token) }
    token.continuation(for: LogID.self).resume(returning: .success(logID))
  }

  /// It is not inlined, since its caller would then look up a generic type for each envelope.
  @inline(never)
  private func reportUnknownOutcome(to token: ReplyToken) {
    self.report(token, .failure(.outcomeUnknown))
  }
}
