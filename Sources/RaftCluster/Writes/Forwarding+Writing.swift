package import Raft
import RaftSessions
import Synchronization

// Checks and encodes the commands of writers, and gives them their responses.
extension Forwarding {
  package func write(
    _ command: Machine.Command, key: String? = nil, fence: WriteEnvelope.Fence? = nil,
    within limit: Duration
  ) async throws(ClusterError) -> Machine.Response {
    var limit = limit
    if let verdict = self.application?.verdict(on: { [commandName(of: command)] }),
      !verdict.isAdmitted
    {
      limit = try await self.overrule(verdict, on: [command], key: key, within: limit)
    }
    let keysMax = key == nil ? nil : await self.keys?.limit(for: self.applier.gauge)
    let call = try self.prepare(command, key: key, keysMax: keysMax, fence: fence)
    let outcome = await self.outbox.submit(call, within: limit)
    guard self.needsPlainWrite(call, after: outcome) else {
      return try self.coder.response(in: outcome)
    }
    return try await self.writePlain([command], within: limit)[0]
  }

  /// Throws unless the commands of one call may pass a limit of timers or effects; returns the time that is left.
  @inline(never)
  private func overrule(
    _ verdict: Admission.Verdict, on commands: [Machine.Command], key: String?,
    within limit: Duration
  ) async throws(ClusterError) -> Duration {
    let deadline: Deadline = self.node.clock.deadline(in: limit)
    if let error = await self.rejections(of: [(commands, key, verdict)], until: deadline)[0] {
      throw self.counting(error)
    }
    return deadline.remaining
  }

  /// The keys of writes that have taken effect; a retry of those adds nothing, and passes a full backlog.
  func appliedKeys(among keys: [String], within limit: Duration) async throws(ClusterError)
    -> Set<String>
  {
    try await self.node.read(.linearizable, retryingFor: limit) { _ in
      Set(keys.filter { self.applier.state.keys.record(of: $0, at: self.applier.time) != nil })
    }
  }

  package func write(contentsOf commands: [Machine.Command], within limit: Duration)
    async throws(ClusterError) -> [Machine.Response]
  {
    guard !commands.isEmpty else { return [] }
    guard commands.count <= EncodedCall.commandsMax else {
      throw ClusterError(.tooLarge, "one call takes at most \(EncodedCall.commandsMax) commands")
    }
    var limit: Duration = limit
    if let verdict = self.application?.verdict(on: { commands.map(commandName(of:)) }),
      !verdict.isAdmitted
    {
      limit = try await self.overrule(verdict, on: commands, key: nil, within: limit)
    }
    var version = 1
    for index in commands.indices { version = max(version, try self.admit(commands[index])) }
    let call = try self.encode(commands.count, in: WriteEnvelope(), version: version) {
      $0.encode(commands[$1], of: Machine.self)
    }
    let outcome = await self.outbox.submit(call, within: limit)
    guard self.needsPlainWrite(call, after: outcome) else {
      return try self.coder.responses(in: outcome)
    }
    return try await self.writePlain(commands, within: limit)
  }

  func writePlain(_ commands: [Machine.Command], within limit: Duration)
    async throws(ClusterError) -> [Machine.Response]
  {
    let clock = self.node.clock
    let result = await clock.result(before: clock.deadline(in: limit).end) {
      () -> Result<[Machine.Response], ClusterError> in
      do throws(WriteError) {
        return .success(try await self.node.write(contentsOf: commands))
      } catch {
        return .failure(ClusterError(error))
      }
    }
    guard let result else {
      throw ClusterError(.outcomeUnknown, "timeout: the write is not committed")
    }
    return try result.get()
  }

  /// Writes a command of the library.
  func write<Response>(_ envelope: WriteEnvelope, version: Int = 1, within limit: Duration)
    async throws(ClusterError) -> Response
  {
    var call = try self.encode(1, in: envelope, version: version) { _, _ in }
    call.isOfLibrary = true
    return try ResponseCoder().response(in: await self.outbox.submit(call, within: limit))
  }

  /// Writes one or more commands of the library in one call, so that they enter the log in this order.
  func write<Response>(envelopes: [WriteEnvelope], within limit: Duration)
    async throws(ClusterError) -> [Response]
  {
    let entries: EncodedEntries
    do {
      entries = try self.node.encodeEntries(envelopes.count) { writer, index in
        var envelope: WriteEnvelope = envelopes[index]
        envelope.origin = self.outbox.origin
        envelope.write(to: &writer)
      }
    } catch {
      throw ClusterError(error)
    }
    let call = EncodedCall(
      entries: entries, needsState: envelopes.contains { $0.form != .plain }, isOfLibrary: true)
    return try ResponseCoder().responses(in: await self.outbox.submit(call, within: limit))
  }

  /// Checks a command, and returns the version of the machine that it needs.
  private func admit(_ command: Machine.Command) throws(ClusterError) -> Int {
    do { try Machine.validate(command) } catch {
      throw ClusterError(.invalid, (error as? ClusterError)?.message ?? "\(error)")
    }
    // The others could commit the command, but this server would not get its response.
    let isNearlyStuck = self.node.disk.room?.forDeletion == 0 && !Machine.freesSpace(command)
    if self.node.isStuckForSpace || isNearlyStuck, !self.node.isLeader {
      let text = "this server's disk is full: free some space, or write through another server"
      throw self.counting(ClusterError(.storageFull, text, cause: .ownDisk))
    }
    return max(Machine.version(of: command), self.versionMin.load(ordering: .relaxed))
  }

  /// Whether to write without envelopes: beside older releases, the leader still takes that.
  ///
  /// Any other failure is final, and is counted.
  func needsPlainWrite(_ call: EncodedCall, after outcome: Outbox.Outcome) -> Bool {
    guard case .failed(let error) = outcome else { return false }
    let isPlain =
      error.kind == .unsupported && self.node.isLeader
      && self.versionMin.load(ordering: .relaxed) == 1
      && !call.needsState && !self.mayHaveActions(under: call.version)
    if !isPlain { _ = self.counting(error) }
    return isPlain
  }

  /// Tells the monitor of an error, unless the writer has caused it.
  func counting(_ error: ClusterError) -> ClusterError {
    let reason: WriteMonitor.Reason? =
      switch error.kind {
      case .unavailable: .unavailable
      case .overloaded: .overloaded
      case .storageFull: .storageFull
      case .unsupported: .unsupported
      case .outcomeUnknown: .outcomeUnknown
      default: nil
      }
    if let reason, !Task.isCancelled { self.node.noteFailedWrite(reason, error.message) }
    return error
  }

  /// Checks a command, and encodes it after its envelope.
  ///
  /// It is not inlined, so that a waiting writer does not keep its variables.
  ///
  /// - Parameters:
  ///   - source: The bytes from which the command was decoded, if it was.
  ///   - fingerprint: Takes the place of the hash of this build's encoding.
  @inline(never)
  func prepare(
    _ command: Machine.Command, key text: String?, keysMax: Int?, fence: WriteEnvelope.Fence? = nil,
    decodedFrom source: [UInt8]? = nil, fingerprint: UInt64? = nil
  ) throws(ClusterError) -> EncodedCall {
    let version = try self.admit(command)
    guard let text else {
      let envelope = WriteEnvelope(.command(fence: fence))
      return try self.encode(1, in: envelope, version: version) { writer, _ in
        writer.encode(command, of: Machine.self)
      }
    }
    guard WriteEnvelope.Key.lengths.contains(text.utf8.count) else {
      throw ClusterError(.invalid, "an idempotency key has 1 to 256 bytes")
    }
    guard self.keyLifetime > 0, self.keys?.keysMax != 0 else {
      throw ClusterError(
        .unsupported, "idempotency keys need a positive ServerOptions.keyLifetime and keyCountMax")
    }
    self.warnOfUncodableResponse()
    let canonical = Self.canonicalForm(of: command, decodedFrom: source)
    let key = WriteEnvelope.Key(
      text: text, fingerprint: fingerprint ?? canonical.bytes.withUnsafeBytes(Fingerprint.of),
      lifetime: self.lifetime(ofKey: text), keysMax: keysMax)
    let envelope = WriteEnvelope(.command(key: key, fence: fence))
    // The canonical form of a SQL command lacks the version of SQLite, which its replicas compare.
    let isComplete = self.pipeline == nil || !self.runsCommandsOnEveryReplica
    return try self.encode(1, in: envelope, version: version) { writer, _ in
      if canonical.rejection == nil, isComplete {
        writer.write(canonical.bytes)
      } else {
        writer.encode(command, of: Machine.self)
      }
    }
  }

  /// Encodes a command so that equal ones have equal bytes, and reads it back unless that is its source.
  private static func canonicalForm(of command: Machine.Command, decodedFrom source: [UInt8]?)
    -> PayloadWriter
  {
    var writer = PayloadWriter()
    writer.isCanonical = true
    writer.encode(command, of: Machine.self, decodedFrom: source)
    return writer
  }

  /// Encodes commands, each after its own copy of an envelope.
  private func encode(
    _ count: Int, in envelope: consuming WriteEnvelope, version: Int,
    command: (inout PayloadWriter, Int) -> Void
  ) throws(ClusterError) -> EncodedCall {
    envelope.origin = self.outbox.origin
    do {
      let entries = try self.node.encodeEntries(count) { writer, number in
        envelope.write(to: &writer)
        command(&writer, number)
      }
      return EncodedCall(entries: entries, version: version, needsState: envelope.form != .plain)
    } catch {
      throw ClusterError(error)
    }
  }
}

extension ResponseCoder {
  /// Returns the response in the outcome of a single write.
  ///
  /// - Throws: The write's error, or `responseDiscarded` if the command ran but its response is not
  ///   available.
  func response(in outcome: Outbox.Outcome) throws(ClusterError) -> Value {
    switch outcome {
    case .failed(let error): throw error
    case .applied(let response):
      if let response = Self.cast(response), self.isKnown(response) { return response }
    case .encoded(let bytes):
      if Value.self == Void.self, let response = () as? Value { return response }
      if let response = self.value(in: bytes) { return response }
      if bytes.first == Self.failureTag { throw .unknownFailure }
    case .several: break
    }
    throw ClusterError(
      .responseDiscarded, "the command has run, but its response or error was not kept")
  }

  /// Returns the responses in the outcome of a call with one or more commands.
  func responses(in outcome: Outbox.Outcome) throws(ClusterError) -> [Value] {
    guard case .several(let outcomes) = outcome else { return [try self.response(in: outcome)] }
    for case .failed(let error) in outcomes where !error.mayHaveTakenEffect { throw error.inPart }
    // This is a loop because a closure would look up the generic type's metadata for each response.
    var responses: [Value] = []
    responses.reserveCapacity(outcomes.count)
    for outcome in outcomes { responses.append(try self.response(in: outcome)) }
    return responses
  }

  /// Casts a response to `Value`, and avoids the runtime's slow general cast if the types are
  /// equal.
  static func cast<Given>(_ response: Given) -> Value? {
    Given.self == Value.self ? .some(unsafeBitCast(response, to: Value.self)) : response as? Value
  }
}
