package import Raft
import RaftSessions

/// A write that a client has sent.
package struct ClientWrite<Command> {
  let command: Command
  /// What the command was decoded from.
  let bytes: [UInt8]
  let key: String?

  package init(_ command: Command, decodedFrom bytes: [UInt8], key: String?) {
    (self.command, self.bytes, self.key) = (command, bytes, key)
  }
}

// What a server needs for the writes of processes that are no members.
extension Forwarding {
  /// Whether writes can have idempotency keys; known once the node has started.
  package var takesKeys: Bool {
    self.keyLifetime > 0 && self.keys?.keysMax != 0 && self.outbox.allowsState
  }

  /// Whether each replica runs the commands: the machine logs no changes, or none yet.
  package var runsCommandsOnEveryReplica: Bool { self.pipeline?.store.status.takesCommands ?? true }

  /// The coder of the machine's responses.
  package static var responseCoder: ResponseCoder<Machine.Response> { .make(for: Machine.self) }

  /// Writes commands of which each succeeds or fails by itself, and returns their encoded responses.
  ///
  /// A key is stored with the hash of this build's encoding, so it does not matter here which build of a
  /// client retries, or whether the server itself does.
  package func write(ofClient writes: [ClientWrite<Machine.Command>], until deadline: Deadline)
    async
    -> [Result<[UInt8], ClusterError>]
  {
    var results = await self.attempt(writes, usingTheirBytes: false, until: deadline)
    // The first attempt may have reached a server of the client's build, before an upgrade.
    let reused = results.indices.filter {
      if case .failure(.keyReused) = results[$0] { true } else { false }
    }
    guard !reused.isEmpty else { return results }
    let again = await self.attempt(
      reused.map { writes[$0] }, usingTheirBytes: true, until: deadline)
    for (position, result) in zip(reused, again) { results[position] = result }
    return results
  }

  private func attempt(
    _ writes: [ClientWrite<Machine.Command>], usingTheirBytes: Bool, until deadline: Deadline
  ) async -> [Result<[UInt8], ClusterError>] {
    var results = [Result<[UInt8], ClusterError>](repeating: .success([]), count: writes.count)
    let hasKeys = writes.contains { $0.key != nil }
    let keysMax = hasKeys ? await self.keys?.limit(for: self.applier.gauge) : nil
    let rejections = await self.rejections(of: writes, until: deadline)
    var (calls, positions) = ([EncodedCall](), [Int]())
    for position in writes.indices {
      let write = writes[position]
      do throws(ClusterError) {
        if let error = rejections[position] { throw self.counting(error) }
        calls.append(
          try self.prepare(
            write.command, key: write.key, keysMax: keysMax, decodedFrom: write.bytes,
            fingerprint: usingTheirBytes ? write.bytes.withUnsafeBytes(Fingerprint.of) : nil))
        positions.append(position)
      } catch {
        results[position] = .failure(error)
      }
    }
    let outcomes = await self.outbox.submit(calls, until: deadline.end)
    for (index, position) in positions.enumerated() {
      do throws(ClusterError) {
        let response =
          if self.needsPlainWrite(calls[index], after: outcomes[index]) {
            try await self.writePlain([writes[position].command], within: deadline.remaining)[0]
          } else {
            try self.coder.response(in: outcomes[index])
          }
        results[position] = .success(try self.coder.bytes(forClient: response))
      } catch {
        results[position] = .failure(error)
      }
    }
    return results
  }

  /// The errors of the writes that the application has no room for, by their positions.
  private func rejections(of writes: [ClientWrite<Machine.Command>], until deadline: Deadline) async
    -> [Int: ClusterError]
  {
    guard let application else { return [:] }
    var calls: [(commands: [Machine.Command], key: String?, verdict: Admission.Verdict)] = []
    var positions: [Int] = []
    for position in writes.indices {
      let command: Machine.Command = writes[position].command
      let verdict = application.verdict(areOfClient: true) { [commandName(of: command)] }
      guard !verdict.isAdmitted else { continue }
      calls.append(([command], writes[position].key, verdict))
      positions.append(position)
    }
    guard !calls.isEmpty else { return [:] }
    let errors: [ClusterError?] = await self.rejections(of: calls, until: deadline)
    return Dictionary(uniqueKeysWithValues: zip(positions, errors)).compactMapValues { $0 }
  }
}

extension ResponseCoder {
  /// The component of the response type that has no encoding; `nil` if there is none but an error.
  package var uncodableSuccess: Any.Type? { self.keepsErrors ? nil : self.uncodable }

  /// Returns the encoding of a write's response.
  ///
  /// - Throws: `responseDiscarded` if it has none, or would lose a stored property.
  fileprivate func bytes(forClient value: Value) throws(ClusterError) -> [UInt8] {
    var writer = PayloadWriter()
    writer.checksResponses = true
    if self.encode(value, &writer), writer.rejection == nil { return writer.bytes }
    let detail: String = writer.rejection.map { ": \($0)" } ?? ""
    throw ClusterError(
      .responseDiscarded, "the command took effect, but its response cannot be encoded\(detail)")
  }

  /// Returns the value that the bytes encode, or `nil` if they are not a valid encoding.
  package func value(in bytes: [UInt8]) -> Value? {
    var reader = PayloadReader(bytes)
    do { return try self.decode(&reader) } catch { return nil }
  }
}
