import Raft
import RaftCodec

/// The checksum of a `SQLiteMachine`'s database in format 2, which needs no SQLite; see FORMATS.md.
package enum DatabaseChecksum {
  private static let (pageSize, contentSize) = (4096, 4088)

  /// What a page adds to the checksum.
  package static func hash(of page: UnsafeRawBufferPointer, as number: Int) -> UInt64 {
    var hash = ContentHash()
    hash.update(with: UnsafeRawBufferPointer(start: page.baseAddress, count: Self.contentSize))
    // The factor is odd, so the product depends on all bits of the hash.
    return hash.value &* (UInt64(number) &* 2 &+ 1)
  }

  /// Whether a machine's bytes are such a database, and its pages contradict the checksum that it states.
  static func isWrong(in content: PiecewiseReader) async throws(StorageError) -> Bool {
    func number(_ bytes: ArraySlice<UInt8>) -> UInt64 { bytes.reduce(0) { $0 << 8 | UInt64($1) } }
    guard let header = try await content.peek(100), header.starts(with: "SQLite format 3\0".utf8),
      header[68..<72].elementsEqual("Raft".utf8)
    else { return false }
    // A row of the application may look like that of `_raft_state`.
    var (sum, candidates): (UInt64, Set<UInt64>) = (0, [])
    for index in 0..<Int(number(header[28..<32])) {
      let page = try await content.read(Self.pageSize)
      guard index * Self.pageSize != 1 << 30 else { continue }
      let hash = page.withUnsafeBytes { Self.hash(of: $0, as: index + 1) }
      sum &+= hash
      let record = page.dropFirst(Int(number(page[8..<10])) + 2)
      if page.starts(with: [0x0D, 0, 0, 0, 2]), record.starts(with: [6, 1, 6, 6, 6, 6, 2]) {
        candidates.insert(number(record.dropFirst(31).prefix(8)) &+ hash)
      }
    }
    return !candidates.isEmpty && !candidates.contains(sum)
  }
}
