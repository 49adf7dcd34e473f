/// The stored snapshot that a node is restoring.
///
/// A `Codable` machine frees the content while it decodes it, to save memory. In the rare case that
/// a part is needed twice, it is read again from here.
package struct RereadableSnapshot: Sendable {
  package static let current = TaskLocal<RereadableSnapshot?>(wrappedValue: nil)

  private let snapshot: any StoredSnapshot
  private let reader: any SnapshotReader
  /// How many bytes are freed at once.
  let discardStep: Int

  package init(
    _ snapshot: any StoredSnapshot, reader: any SnapshotReader, discardStep: Int = 1 << 20
  ) {
    self.snapshot = snapshot
    self.reader = reader
    self.discardStep = discardStep
  }

  /// The current snapshot, if it is large and this reader returns the rest of it unchanged.
  init?(behind reader: any SnapshotReader) {
    var reader = reader
    while let outer = reader as? PiecewiseReader { reader = outer.content }
    guard let current = Self.current.get(), current.reader === reader,
      current.snapshot.meta.byteCount > current.discardStep
    else { return nil }
    self = current
  }

  /// Reads what is left into one allocation, which nothing else refers to.
  func readToEnd(_ reader: any SnapshotReader) async throws(StorageError)
    -> PayloadReader
  {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(Int(clamping: self.snapshot.meta.byteCount))
    while let piece = try await reader.next() { bytes += piece }
    return PayloadReader(bytes)
  }

  /// Reads the last bytes once more.
  func reread(last count: Int) async throws(StorageError) -> PayloadReader {
    let all = try await self.readToEnd(self.snapshot.read())
    guard all.count >= count else { throw StorageError(.corrupted, "the snapshot ends too early") }
    return PayloadReader(all.batch, (all.count - count)..<all.count)
  }
}
