/// Reads parts of a snapshot's beginning, then the rest as any reader.
package final class PiecewiseReader: SnapshotReader, @unchecked Sendable {
  let content: any SnapshotReader
  /// Bytes that were read ahead; used by one task at a time, as every reader.
  private var ahead: ArraySlice<UInt8> = []

  package init(_ content: any SnapshotReader) {
    self.content = content
  }

  /// The next bytes, which stay there; `nil` if fewer are left.
  package func peek(_ count: Int) async throws(StorageError) -> [UInt8]? {
    while self.ahead.count < count {
      guard let piece = try await self.content.next() else { return nil }
      self.ahead += piece
    }
    return Array(self.ahead.prefix(count))
  }

  package func read(_ count: Int) async throws(StorageError) -> [UInt8] {
    guard let bytes = try await self.peek(count) else {
      throw StorageError(.corrupted, "the snapshot ends too early")
    }
    self.ahead = self.ahead.dropFirst(count)
    return bytes
  }

  /// Reads a length of four bytes and so many bytes; `nil` at the length 0, which ends a list.
  package func nextPiece() async throws -> PayloadReader? {
    var length = PayloadReader(try await self.read(4))
    let count = Int(try length.read(UInt32.self))
    return count > 0 ? PayloadReader(try await self.read(count)) : nil
  }

  package func next() async throws(StorageError) -> [UInt8]? {
    guard !self.ahead.isEmpty else { return try await self.content.next() }
    defer { self.ahead = [] }
    return Array(self.ahead)
  }
}

extension SnapshotSink {
  /// Writes what ``PiecewiseReader/nextPiece()`` reads.
  package func write(piece: PayloadWriter) async throws {
    try await self.write { $0.write(UInt32(piece.bytes.count)) }
    if !piece.bytes.isEmpty { try await self.write(piece.checked()) }
  }
}
