import RaftConcurrency

/// Reads snapshot content from memory, in pieces of one size.
public final class PieceReader: SnapshotReader {
  private let rest: Guarded<ArraySlice<UInt8>>
  private let size: Int

  /// Creates a reader of this content; `size` is the length of its pieces, and must be positive.
  public init(_ content: [UInt8], size: Int = 1 << 18) {
    precondition(size > 0, "pieces of \(size) bytes")
    self.rest = Guarded(content[...])
    self.size = size
  }

  /// The next piece; `nil` at the end.
  public func next() async throws(StorageError) -> [UInt8]? {
    self.rest.withLock { rest in
      defer { rest = rest.dropFirst(self.size) }
      return rest.isEmpty ? nil : Array(rest.prefix(self.size))
    }
  }
}
