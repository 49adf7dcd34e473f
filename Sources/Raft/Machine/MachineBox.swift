/// Owns a node's state machine; only the thread that does the worker's work may use it.
@usableFromInline
final class MachineBox<Machine: StateMachine>: UntypedMachine, @unchecked Sendable {
  // The worker's queue admits one thread at a time, so checks of exclusive access at each command
  // would find nothing.
  @exclusivity(unchecked) @usableFromInline var machine: Machine
  @usableFromInline let writers = WriterQueue()
  @usableFromInline let notices = CallbackQueue()
  /// The responses so far for a writer of several commands.
  @exclusivity(unchecked) @usableFromInline var responses: [Machine.Response] = []
  /// The machine version and the library's feature level that are in force at the next entry.
  @exclusivity(unchecked) @usableFromInline var levels = (version: 1, feature: 1)
  @exclusivity(unchecked) @usableFromInline var checksFields = false
  @exclusivity(unchecked) @usableFromInline var marker: ApplyMarker?
  /// Set before the node runs.
  @exclusivity(unchecked) @usableFromInline var envelopes: (any EnvelopeHandler)?
  var source: (any WriteSource)?
  /// Whether there is such a handler; cheaper to read for each write.
  @exclusivity(unchecked) @usableFromInline var acceptsEnvelopes = false
  /// The handler's buffer of actions.
  @exclusivity(unchecked) @usableFromInline var actions: ActionBuffer?
  /// Set before the node runs, for a ``ChangeMachine``.
  @exclusivity(unchecked) @usableFromInline var diversion: (any CommandDiversion)?
  /// Whether the next entry may be an envelope.
  @exclusivity(unchecked) @usableFromInline var hasEnvelopes = false
  /// Set before the node runs, if it has a server.
  @exclusivity(unchecked) @usableFromInline var stateCheck: StateCheck?
  @exclusivity(unchecked) @usableFromInline var lastCommand: LogIndex?
  /// Whether the ``StateCheck`` knows of a command since its last request.
  @exclusivity(unchecked) @usableFromInline var hasUncomparedCommand = false

  @usableFromInline
  init(_ machine: Machine) {
    self.machine = machine
  }

  /// Notes the writers of a batch, which get their responses when its entries are applied.
  @usableFromInline
  func expect(_ writers: [Writer], from first: LogIndex) {
    if !self.writers.add(writers, from: first) { self.reject(writers, .outcomeUnknown) }
  }

  @usableFromInline var version: Int { Machine.version }

  @usableFromInline var hasCostlyCoding: Bool {
    Machine.Command.self is any Encodable.Type && Machine.Command.self != [UInt8].self
  }

  @usableFromInline
  func makeDurablePart() -> DurablePart? { DurablePart.of(self) }

  @usableFromInline
  func adopt(_ terms: Membership.Terms) {
    self.levels = (terms.machineVersion, terms.libraryLevel)
    self.checksFields = terms.checksFields
    self.hasEnvelopes = terms.hasEnvelopes
    self.actions?.undoesFailures = terms.undoesFailures
  }

  @usableFromInline
  func rest() { self.actions?.undo?.rest() }

  @usableFromInline
  func markEntries(in marker: ApplyMarker) {
    self.marker = marker
    self.envelopes?.marker = marker
  }

  /// Decodes the command of an entry.
  @inlinable @inline(__always)
  func decode(_ payload: PayloadReader, at index: LogIndex) throws -> Machine.Command {
    do {
      return try Machine.decode(
        self.checksFields ? payload.rejectingUnknownFields(of: Machine.self) : payload)
    } catch {
      throw ApplyPause(at: index, decoding: "command", error)
    }
  }

  @inlinable
  func apply(_ slice: EntrySlice) async throws {
    let run = slice.chunk.run
    guard run.kind == .command else {
      self.envelopes?.reach(run.leader)
      self.respondToBarrier(slice)
      return
    }
    // The writers were noted by `expect`; followers have none.
    let isAwaited = self.writers.isAwaited(through: slice.last)
    let chunk = slice.chunk
    let (levels, marker, actions) = (self.levels, self.marker, self.actions)
    defer { marker?.clear() }
    for offset in slice.offsets {
      let index = run.first + offset
      marker?.mark(index)
      let payload = PayloadReader(chunk.bytes, chunk.payloadRange(at: offset))
      let context = ApplyContext(
        logID: LogID(leader: run.leader, index: index), timestamp: run.timestamp,
        version: levels.version, featureLevel: levels.feature, actions: actions)
      if self.hasEnvelopes, payload.isEnvelope {
        if let (command, needsResponse) = try self.open(payload, in: context) {
          let response = try await self.machine.apply(command, in: context)
          self.finishActions(of: command, in: context)
          if needsResponse { self.envelopes?.finish(with: response) }
        }
        var next = 0
        if isAwaited { self.respondToEnvelope(at: context.logID, offset: 0, [], &next) }
        continue
      }
      let command = try self.decode(payload, at: index)
      self.noteCommand(at: index)
      let response = try await self.machine.apply(command, in: context)
      self.finishActions(of: command, in: context)
      if isAwaited, let writer = self.writers.writer(at: index) {
        self.respond(writer, response, at: index)
      }
    }
  }

  /// Applies entries without waiting, for the core's own thread.
  ///
  /// `writers` are those of the slice's batch. The method responds to them from `next` on, and
  /// advances `next` beyond those that have their last response. Writers of earlier batches are in
  /// `self.writers`.
  @inlinable
  func applyInline(
    _ slice: EntrySlice, _ writers: [Writer], _ next: inout Int
  ) throws where Machine: SynchronousStateMachine {
    guard slice.chunk.run.kind == .command else {
      self.envelopes?.reach(slice.chunk.run.leader)
      self.respondToBarrier(slice, writers, &next)
      return
    }
    guard !self.hasEnvelopes else { return try self.applyEnvelopesInline(slice, writers, &next) }
    try self.applyCommandsInline(slice, writers, &next)
  }

  /// Applies commands among which there is no envelope.
  @inlinable
  func applyCommandsInline(
    _ slice: EntrySlice, _ writers: [Writer], _ next: inout Int
  ) throws where Machine: SynchronousStateMachine {
    self.noteCommand(at: slice.last)
    let isAwaited = self.writers.isAwaited(through: slice.last)
    guard isAwaited || next < writers.count || self.actions != nil else {
      return try self.applyUnawaited(slice)
    }
    let (leader, first) = (slice.chunk.run.leader, slice.chunk.run.first)
    let timestamp = slice.chunk.run.timestamp
    let (bytes, ends) = (slice.chunk.bytes, slice.chunk.ends)
    var start = slice.byteRange.lowerBound
    // The responses for the next writer, if it wrote several commands that are all in this slice.
    var responses: [Machine.Response] = []
    let (levels, marker, hasActions) = (self.levels, self.marker, self.actions != nil)
    defer { marker?.clear() }
    for offset in slice.offsets {
      // The indexes of a chunk cannot overflow.
      let index = LogIndex(first.rawValue &+ UInt64(truncatingIfNeeded: offset))
      let end = Int(ends[offset])
      marker?.mark(index)
      let command = try self.decode(PayloadReader(bytes, start..<end), at: index)
      start = end
      let logID = LogID(leader: leader, index: index)
      // A context that is known to have no buffer needs no reference counting.
      let response =
        if hasActions {
          try self.applyWithActions(command, at: logID, timestamp)
        } else {
          try self.machine.apply(
            command,
            in: ApplyContext(
              logID: logID, timestamp: timestamp, version: levels.version,
              featureLevel: levels.feature))
        }
      guard next < writers.count else {
        if isAwaited, let writer = self.writers.writer(at: index) {
          self.respond(writer, response, at: index)
        }
        continue
      }
      let writer = writers[next]
      guard writer.first <= offset else { continue }
      if writer.form == .several, writer.first >= slice.offsets.lowerBound,
        writer.last < slice.offsets.upperBound
      {
        if offset == writer.first { responses.reserveCapacity(writer.last - writer.first + 1) }
        responses.append(response)
        if offset == writer.last {
          writer.token.continuation(for: [Machine.Response].self)
            .resume(returning: .success(responses))
          responses = []
        }
      } else {
        self.respond(IndexedWriter(writer, from: first), response, at: index)
      }
      if offset == writer.last { next += 1 }
    }
  }

  /// Applies commands that have neither writers here nor actions, as on most followers.
  @inlinable @inline(never)
  func applyUnawaited(_ slice: EntrySlice) throws where Machine: SynchronousStateMachine {
    let (leader, timestamp) = (slice.chunk.run.leader, slice.chunk.run.timestamp)
    let (bytes, levels, marker) = (slice.chunk.bytes, self.levels, self.marker)
    var (index, start) = (slice.first, slice.byteRange.lowerBound)
    defer { marker?.clear() }
    try slice.chunk.ends.withUnsafeBufferPointer { ends in
      for end in UnsafeBufferPointer(rebasing: ends[slice.offsets]) {
        marker?.mark(index)
        let command = try self.decode(PayloadReader(bytes, start..<Int(end)), at: index)
        let context = ApplyContext(
          logID: LogID(leader: leader, index: index), timestamp: timestamp, version: levels.version,
          featureLevel: levels.feature)
        _ = try self.machine.apply(command, in: context)
        (index, start) = (LogIndex(index.rawValue &+ 1), Int(end))
      }
    }
  }

  @inlinable @inline(never)
  func applyWithActions(_ command: Machine.Command, at logID: LogID, _ timestamp: Timestamp) throws
    -> Machine.Response where Machine: SynchronousStateMachine
  {
    let context = ApplyContext(
      logID: logID, timestamp: timestamp, version: self.levels.version,
      featureLevel: self.levels.feature, actions: self.actions)
    let response = try self.machine.apply(command, in: context)
    self.finishActions(of: command, in: context)
    return response
  }

  @inlinable
  func respond(_ writer: IndexedWriter, _ response: Machine.Response, at index: LogIndex) {
    switch writer.form {
    case .single:
      writer.token.continuation(for: Machine.Response.self).resume(returning: .success(response))
    case .several:
      // Drops responses left by an earlier writer that was abandoned between its commands.
      if index == writer.first { self.responses = [] }
      self.responses.append(response)
      guard index == writer.last else { return }
      let responses = self.responses
      self.responses = []
      writer.token.continuation(for: [Machine.Response].self)
        .resume(returning: .success(responses))
    case .submission:
      self.report(writer.token, .success(response))
    case .barrier, .fireAndForget, .batch:
      break
    }
  }

  /// Notifies the writer of an entry without a command that it is applied: the next one in
  /// `writers`, or else one registered with ``expect(_:from:)``.
  @usableFromInline
  func respondToBarrier(_ slice: EntrySlice, _ writers: [Writer], _ next: inout Int) {
    guard next < writers.count else {
      self.respondToBarrier(slice)
      return
    }
    writers[next].token.continuation(for: LogID.self)
      .resume(returning: .success(slice.lastLogID))
    next += 1
  }

  @usableFromInline
  func respondToBarrier(_ slice: EntrySlice) {
    guard let writer = self.writers.writer(at: slice.first) else { return }
    writer.token.continuation(for: LogID.self).resume(returning: .success(slice.lastLogID))
  }

  // MARK: Submitted commands

  /// Returns a function that notifies the sender of a submitted command that it is committed.
  @usableFromInline
  func commitNotice(_ token: ReplyToken) -> @Sendable (LogID) -> Void {
    let submission = token.object(as: Submission<Machine>.self)
    let notices = self.notices
    return { logID in notices.add { submission.committed(at: logID) } }
  }

  /// Notifies the sender of a submitted command of the result, which is the last report.
  @usableFromInline
  func report(_ token: ReplyToken, _ result: Result<Machine.Response, WriteError>) {
    let submission = token.takeObject(as: Submission<Machine>.self)
    self.notices.add { submission.completed(result) }
  }

  // MARK: The state

  @usableFromInline
  func recover() async throws -> LogID? {
    let (position, isDefault) = try await VolatileRecovery.recover(&self.machine)
    self.envelopes?.machineRecovered(isInMemory: isDefault && position == nil)
    return position
  }

  @usableFromInline
  func freeze() async throws -> any FrozenState {
    let state = try await self.machine.freeze()
    return self.envelopes?.freeze(before: state, hasEnvelopes: self.hasEnvelopes) ?? state
  }

  @usableFromInline
  func restore(from meta: SnapshotMeta, reading content: any SnapshotReader) async throws {
    self.actions?.undo = nil
    let content = try await self.envelopes?.restore(from: meta, reading: content) ?? content
    try await self.machine.restore(from: meta, reading: content)
  }

  @usableFromInline
  func digest() -> UInt64? { self.machine.digest }

  @usableFromInline
  func continueAfterRecovery(at index: LogIndex) {
    guard var machine = self.machine as? any RecoveringMachine else { return }
    self.actions?.undo = nil
    machine.continueAfterRecovery(at: index)
    self.machine = machine as? Machine ?? self.machine
  }

  // MARK: Rejections

  /// Notifies the expected writers of entries from this index on that the outcome is unknown.
  @usableFromInline
  func abandon(from index: LogIndex) {
    self.reject(self.writers.takeAll(from: index))
  }

  /// Notifies all expected writers that the outcome is unknown, even while the machine hangs.
  @usableFromInline
  func close() {
    self.reject(self.writers.close())
  }

  @usableFromInline
  func reject(_ writers: [IndexedWriter]) {
    for writer in writers {
      self.reject(writer.form, writer.token, .outcomeUnknown)
    }
  }

  @usableFromInline
  func reject(_ writers: [Writer], _ error: WriteError) {
    for writer in writers {
      self.reject(writer.form, writer.token, error)
    }
  }

  func reject(_ form: Writer.Form, _ token: ReplyToken, _ error: WriteError) {
    switch form {
    case .single:
      token.continuation(for: Machine.Response.self).resume(returning: .failure(error))
    case .several:
      token.continuation(for: [Machine.Response].self).resume(returning: .failure(error))
    case .barrier:
      token.continuation(for: LogID.self).resume(returning: .failure(error))
    case .submission:
      self.report(token, .failure(error))
    case .batch:
      self.source?.reject(UInt64(token.raw), error)
    case .fireAndForget:
      break
    }
  }
}
