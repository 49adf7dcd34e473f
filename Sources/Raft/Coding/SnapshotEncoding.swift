import RaftConcurrency

/// Connects the build of a snapshot with the writers that a state machine creates itself.
///
/// Such a machine passes on ``PayloadWriter/bytes``, which do not show that a value is missing.
package final class SnapshotEncoding: Sendable {
  static let current = TaskLocal<SnapshotEncoding?>(wrappedValue: nil)

  let failure = Guarded<String?>(nil)

  /// Runs `freeze`, or `write(to:)` of its result.
  ///
  /// - Throws: What the body throws, or `EncodingError` if any writer failed to encode a value.
  package static func checking<Value>(_ body: () async throws -> Value) async throws -> Value {
    let encoding = SnapshotEncoding()
    let value = try await Self.current.withValue(encoding) { try await body() }
    if let failure = encoding.failure.withLock({ $0 }) { throw EncodingError.unwritable(failure) }
    return value
  }
}

extension EncodingError {
  static func unwritable(_ text: String) -> Self {
    .invalidValue(text, Context(codingPath: [], debugDescription: text))
  }
}
