import Raft
import RaftCollections

/// The keys at one position of the log.
struct FrozenKeys: Sendable {
  let pages: [KeyPage]
  let large: SortedMap<KeyTable.Age, KeyTable.Record>
  let now: UInt64
  let keysMax: Int?

  func write(to sink: SnapshotSink) async throws {
    var piece = PayloadWriter()
    for page in self.pages {
      var offset = page.range.lowerBound
      while offset < page.range.upperBound {
        offset = self.write(page, at: offset, to: &piece)
        if piece.bytes.count >= 1 << 16 {
          try await sink.write(piece: exchange(&piece, with: .init()))
        }
      }
    }
    if !piece.bytes.isEmpty { try await sink.write(piece: piece) }
  }

  /// Writes the record at this offset if it is live, and returns the offset after it.
  private func write(_ page: KeyPage, at offset: Int, to piece: inout PayloadWriter) -> Int {
    defer { withExtendedLifetime(page) {} }
    let (entry, end) = page.entry(at: offset)
    guard entry.expiry.time > self.now else { return end }
    let large = entry.response.isEmpty ? self.large[KeyTable.Age(entry.expiry)]?.response ?? [] : []
    piece.write(UInt32(entry.key.count))
    piece.write(entry.key)
    piece.write(entry.expiry.time)
    piece.write(entry.expiry.index)
    piece.write(entry.fingerprint)
    piece.write(UInt32(entry.response.count + large.count))
    piece.write(entry.response)
    piece.write(large)
    return end
  }
}

extension KeyTable {
  /// Adds the keys of a snapshot's pieces, up to the end of their list.
  func read(from reader: PiecewiseReader) async throws {
    var pieces: [[UInt8]] = []
    var order: [(time: UInt64, piece: Int, offset: Int)] = []
    while let piece = try await reader.nextPiece()?.bytes {
      try piece.withUnsafeBytes { bytes in
        var offset = 0
        while offset < bytes.count {
          let (entry, end) = try Self.entry(in: bytes, at: offset)
          if self.keysMax == nil {
            order.append((entry.expiry.time, pieces.count, offset))
          } else {
            self.add(entry)
          }
          offset = end
        }
      }
      if self.keysMax == nil { pieces.append(piece) }
    }
    // Version 1 has at most a million keys, in any order, which would take thousands of lanes.
    order.sort { $0.time < $1.time }
    for (number, (_, piece, offset)) in order.enumerated() {
      try pieces[piece].withUnsafeBytes { self.add(try Self.entry(in: $0, at: offset).entry) }
      if number & 0x3FFF == 0x3FFF { await Task.yield() }
    }
  }

  private func add(_ entry: KeyPage.Entry) { self.add(Record(entry), for: entry.key) }

  private static func entry(in bytes: UnsafeRawBufferPointer, at offset: Int) throws
    -> (entry: KeyPage.Entry, end: Int)
  {
    var end = offset
    func take(_ count: Int) throws -> UnsafeRawBufferPointer {
      guard count <= bytes.count - end else {
        throw StorageError(.corrupted, "an idempotency key in the snapshot ends too early")
      }
      end += count
      return UnsafeRawBufferPointer(rebasing: bytes[end - count..<end])
    }
    func number() throws -> UInt64 { try take(8).loadUnaligned(as: UInt64.self).littleEndian }
    func counted() throws -> UnsafeRawBufferPointer {
      try take(Int(take(4).loadUnaligned(as: UInt32.self).littleEndian))
    }
    let key = try counted()
    let entry = try KeyPage.Entry(
      expiry: Expiry(time: number(), index: number()), fingerprint: number(), key: key,
      response: counted())
    return (entry, end)
  }
}

extension KeyTable.Record {
  init(_ entry: KeyPage.Entry) {
    self.init(expiry: entry.expiry, fingerprint: entry.fingerprint, response: Array(entry.response))
  }
}
