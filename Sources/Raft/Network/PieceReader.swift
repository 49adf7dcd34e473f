import RaftConcurrency

/// Reads snapshot content from memory, in pieces of one size.
package final class PieceReader: SnapshotReader {
  private let rest: Guarded<ArraySlice<UInt8>>
  private let size: Int

  package init(_ content: [UInt8], size: Int = 1 << 18) {
    self.rest = Guarded(content[...])
    self.size = size
  }

  package func next() async throws(StorageError) -> [UInt8]? {
    self.rest.withLock { rest in
      defer { rest = rest.dropFirst(self.size) }
      return rest.isEmpty ? nil : Array(rest.prefix(self.size))
    }
  }
}
