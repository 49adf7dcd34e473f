import Raft
import RaftCollections
import RaftCoordination

/// The idempotency keys of recent writes, with their encoded responses.
///
/// Which keys it has depends on the log alone. Which responses it has may differ between builds, and
/// changes only what a retry is told.
struct KeyTable: Sendable {
  struct Record: Sendable {
    let expiry: Expiry
    let fingerprint: UInt64
    /// Empty if it was discarded.
    var response: [UInt8]
  }

  struct Expiry: Comparable, Sendable {
    let time: UInt64
    /// The log index of the write.
    let index: UInt64

    static func < (left: Expiry, right: Expiry) -> Bool {
      (left.time, left.index) < (right.time, right.index)
    }
  }

  /// Further keys are rejected, since forgetting one early could apply its command twice.
  var keysMax = 1_000_000
  /// Beyond this many bytes of large responses, the oldest are discarded.
  var largeBytesMax = 64 << 20
  private static let smallBytesMax = 128

  private var records = SortedMap<Text, Record>()
  private var expiries = SortedMap<Expiry, Text>()
  private var large = SortedMap<Expiry, Text>()
  private var largeBytes = 0

  var isFull: Bool { self.records.count >= self.keysMax }

  func record(of key: String, at now: Timestamp) -> Record? {
    self.records[Text(key)].flatMap { $0.expiry.time > now.nanoseconds ? $0 : nil }
  }

  /// Removes a few expired keys: more than a write adds, but never a long list at once.
  mutating func expire(at now: Timestamp) {
    for _ in 0..<min(8, self.expiries.count) {
      guard let first = self.expiries.first, first.key.time <= now.nanoseconds else { return }
      self.remove(first.value)
    }
  }

  mutating func add(_ record: Record, for key: String) {
    let key = Text(key)
    self.remove(key)
    self.records[key] = record
    self.expiries[record.expiry] = key
    guard record.response.count > Self.smallBytesMax else { return }
    self.large[record.expiry] = key
    self.largeBytes += record.response.count
    // One response must not displace all others.
    if record.response.count > self.largeBytesMax / 4 { self.discardResponse(record.expiry) }
    while self.largeBytes > self.largeBytesMax, let oldest = self.large.first {
      self.discardResponse(oldest.key)
    }
  }

  private mutating func remove(_ key: Text) {
    guard let expiry = self.records[key]?.expiry else { return }
    self.discardResponse(expiry)
    self.records[key] = nil
    self.expiries[expiry] = nil
  }

  private mutating func discardResponse(_ expiry: Expiry) {
    guard let key = self.large.removeValue(forKey: expiry) else { return }
    self.largeBytes -= self.records[key]?.response.count ?? 0
    self.records[key]?.response = []
  }

  // MARK: Snapshots

  func write(to sink: SnapshotSink) async throws {
    var piece = PayloadWriter()
    for (key, record) in self.records {
      piece.write(key.string)
      piece.write(record.expiry.time)
      piece.write(record.expiry.index)
      piece.write(record.fingerprint)
      piece.write(UInt32(record.response.count))
      piece.write(record.response)
      if piece.bytes.count >= 1 << 16 {
        try await sink.write(piece: exchange(&piece, with: .init()))
      }
    }
    if !piece.bytes.isEmpty { try await sink.write(piece: piece) }
  }

  mutating func read(_ piece: PayloadReader) throws {
    var piece = piece
    while !piece.isAtEnd {
      let key = try piece.read(String.self)
      let record = try Record(
        expiry: Expiry(time: piece.read(), index: piece.read()), fingerprint: piece.read(),
        response: piece.read(count: Int(piece.read(UInt32.self))))
      self.add(record, for: key)
    }
  }
}
