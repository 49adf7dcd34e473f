package import Raft

// What a server needs for the writes of processes that are no members.
extension Forwarding {
  /// Whether writes can have idempotency keys; known once the node has started.
  package var takesKeys: Bool {
    self.keyLifetime > 0 && self.keys?.keysMax != 0 && self.outbox.allowsState
  }

  /// Whether each replica runs the commands: the machine has no effects, or none yet.
  package var runsCommandsOnEveryReplica: Bool { self.pipeline?.store.status.takesCommands ?? true }

  /// The coder of the machine's responses.
  package static var responseCoder: ResponseCoder<Machine.Response> { .make(for: Machine.self) }
}

extension ResponseCoder {
  /// The part of the type that has no encoding, unless that is only an error.
  package var uncodableSuccess: Any.Type? { self.keepsErrors ? nil : self.uncodable }

  /// `nil` if the value has no encoding.
  package func bytes(of value: Value) -> [UInt8]? {
    var writer = PayloadWriter()
    return self.encode(value, &writer) && writer.rejection == nil ? writer.bytes : nil
  }

  /// `nil` if the bytes are those of no value.
  package func value(in bytes: [UInt8]) -> Value? {
    var reader = PayloadReader(bytes)
    do { return try self.decode(&reader) } catch { return nil }
  }
}
