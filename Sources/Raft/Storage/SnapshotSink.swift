/// Takes the bytes of a frozen state.
public struct SnapshotSink: Sendable {
  private let writer: any SnapshotWriter
  /// How many bytes are collected for one write.
  package var pieceBytes = 1 << 16

  /// Creates a sink that passes the bytes to this writer.
  public init(_ writer: any SnapshotWriter) {
    self.writer = writer
  }

  /// Adds bytes; pieces of some tens of kilobytes are efficient.
  ///
  /// - Throws: ``StorageError``, of kind ``StorageError/Kind/closed`` if the node stops.
  public func write(_ bytes: [UInt8]) async throws(StorageError) {
    guard !Task.isCancelled else {
      throw StorageError(.closed, "the snapshot is given up because the node stops")
    }
    try await self.writer.write(bytes)
  }

  /// Adds all that the body writes, which is in memory until it returns.
  ///
  /// - Throws: ``StorageError``, of kind ``StorageError/Kind/closed`` if the node stops; or
  ///   `EncodingError` if a value cannot be encoded.
  public func write(_ body: (inout PayloadWriter) throws -> Void) async throws {
    var payload = PayloadWriter()
    try body(&payload)
    try await self.write(payload.checked())
  }

  /// Adds the elements one after the other, in pieces, so that a large state is never encoded as a
  /// whole.
  ///
  /// ```swift
  /// try await sink.write(each: self.owners) { writer, owner in
  ///   writer.write(owner.key)
  ///   writer.write(owner.value)
  /// }
  /// ```
  ///
  /// - Throws: As ``write(_:)-([UInt8])``, or `EncodingError` if a value cannot be encoded.
  public func write<Elements: Sequence>(
    each elements: Elements, _ body: (inout PayloadWriter, Elements.Element) throws -> Void
  ) async throws {
    var payload = PayloadWriter()
    for element in elements {
      try body(&payload, element)
      if payload.buffer.count >= self.pieceBytes {
        try await self.write(payload.checked())
        payload = PayloadWriter()
      }
    }
    if !payload.buffer.isEmpty { try await self.write(payload.checked()) }
  }
}

extension SnapshotReader {
  /// Reads everything that is left into memory.
  ///
  /// - Throws: ``StorageError`` as ``next()`` does.
  public func readToEnd() async throws(StorageError) -> PayloadReader {
    var bytes: [UInt8] = []
    while let piece = try await self.next() { bytes += piece }
    return PayloadReader(bytes)
  }
}
