import Raft
import RaftCollections

/// The idempotency keys of recent writes, with their encoded responses.
///
/// Which keys are live, and whether the table is full, depends on the log alone, and not on when expired
/// keys are removed. Which responses it has may differ between builds, and changes only the
/// response to a retry.
final class KeyTable: @unchecked Sendable {
  struct Record: Sendable {
    let expiry: Expiry
    let fingerprint: UInt64
    /// Empty if it was discarded.
    var response: [UInt8]
    /// A response that cannot be encoded, and so is in no snapshot.
    var value: (any Sendable)?

    /// What it counts towards ``largeBytesMax``; the size of a value is a guess.
    fileprivate var weight: Int { self.value == nil ? self.response.count : 256 }
  }

  struct Expiry: Comparable, Sendable {
    let time: UInt64
    /// The log index of the write.
    let index: UInt64

    static func < (left: Expiry, right: Expiry) -> Bool {
      (left.time, left.index) < (right.time, right.index)
    }
  }

  /// Orders records by the age of their writes, whatever their lifetimes are.
  struct Age: Comparable, Sendable {
    let expiry: Expiry

    init(_ expiry: Expiry) { self.expiry = expiry }

    static func < (left: Age, right: Age) -> Bool {
      (left.expiry.index, left.expiry.time) < (right.expiry.index, right.expiry.time)
    }
  }

  /// Pages whose records expire in order; there are several if keys differ in their lifetimes.
  private struct Lane {
    var pages = Deque<Int>()
    var firstTime: UInt64
    var lastTime: UInt64
  }

  /// The limit of release 0.3.0, which holds until the log names another.
  static var releasedKeysMax: Int { 1_000_000 }
  static var keysMaxRange: ClosedRange<Int> { 1...100_000_000 }
  /// A longer response is discarded, since it would displace many others.
  static var responseBytesMax: Int { 16 << 20 }
  private static var smallBytesMax: Int { 128 }

  /// That of the node whose state it is part of.
  var holder = MachineHolder()
  /// The limit that the log has named last; from the first one on, the state has version 2.
  var keysMax: Int?
  /// Beyond this many bytes of large responses, the oldest are discarded.
  var largeBytesMax = 4 * KeyTable.responseBytesMax
  /// The number of keys, with expired ones that are not removed yet.
  private(set) var count = 0

  /// The time of the log.
  private var now: UInt64 = 0
  private var index = KeyIndex()
  private var lanes: [Lane] = []
  /// The pages by their numbers, and the numbers that are free.
  private var pages: [KeyPage?] = []
  private var freePages: [Int] = []
  private var large = SortedMap<Age, Record>()
  private(set) var largeBytes = 0
  /// The bytes of the keys and small responses in the pages.
  private var entryBytes = 0

  /// About how much of a snapshot it takes.
  var snapshotByteCount: Int { 32 * self.count + self.entryBytes + self.largeBytes }

  /// The memory of keys and responses.
  var byteCount: Int {
    self.pages.reduce(self.index.byteCount + self.largeBytes) { $0 + ($1?.block.bytes.count ?? 0) }
  }

  /// The time of the log at which the next page can be released.
  var nextRelease: Timestamp? {
    self.lanes.compactMap { self.pages[$0.pages[0]]?.lastTime }.min().map { .init(nanoseconds: $0) }
  }

  /// Whether further keys are rejected, since forgetting one early could apply its command twice.
  ///
  /// - Parameter keysMax: A limit that the log has not named yet.
  func isFull(at keysMax: Int? = nil) -> Bool {
    while self.count >= keysMax ?? self.keysMax ?? Self.releasedKeysMax {
      guard self.removeExpired(atMost: 1) else { return true }
    }
    return false
  }

  func record(of key: String, at now: Timestamp) -> Record? {
    self.holder.check()
    var key = key
    return key.withUTF8 { text in
      // A long key may have been stored before the state had version 2.
      let text = UnsafeRawBufferPointer(text)
      return self.record(of: text, at: now)
        ?? self.digest(of: text)?.withUnsafeBytes { self.record(of: $0, at: now) }
    }
  }

  /// Advances the time, and removes a few expired keys: more than a write adds.
  func expire(at now: Timestamp) {
    self.now = now.nanoseconds
    self.removeExpired(atMost: 8)
  }

  /// Removes keys that have expired by the time of the log; returns whether there were that many.
  @discardableResult
  func removeExpired(atMost count: Int) -> Bool {
    self.holder.check()
    for _ in 0..<count {
      guard let lane = self.lanes.firstIndex(where: { $0.firstTime <= self.now }) else {
        return false
      }
      self.removeFirst(of: lane)
    }
    return true
  }

  /// Adds a key that is not live.
  func add(_ record: Record, for key: String) {
    var key = key
    key.withUTF8 { self.add(record, for: UnsafeRawBufferPointer($0)) }
  }

  /// Adds a key that is not live, by its text or its digest.
  func add(_ record: Record, for key: UnsafeRawBufferPointer) {
    self.holder.check()
    if let digest = self.digest(of: key) {
      return digest.withUnsafeBytes { self.add(record, for: $0) }
    }
    let isSmall = record.weight <= Self.smallBytesMax
    let index = (isSmall ? record.response : []).withUnsafeBytes {
      self.append(
        .init(expiry: record.expiry, fingerprint: record.fingerprint, key: key, response: $0))
    }
    self.index.set(index, of: KeyIndex.hash(key)) { self.entry(at: $0).key.elementsEqual(key) }
    self.count += 1
    guard !isSmall, record.weight <= self.largeBytesMax / 4 else { return }
    var record = record
    // The encoder's array has spare capacity.
    record.response = record.response.withUnsafeBytes { Array($0) }
    self.largeBytes += record.weight
    self.largeBytes -= self.large.updateValue(record, forKey: Age(record.expiry))?.weight ?? 0
    while self.largeBytes > self.largeBytesMax, let oldest = self.large.first {
      self.discardResponse(oldest.key.expiry)
    }
  }

  /// The live keys, in pages that it shares with the table.
  func freeze() -> FrozenKeys {
    FrozenKeys(
      pages: self.lanes.flatMap { $0.pages.compactMap { self.pages[$0] } }, large: self.large,
      now: self.now, keysMax: self.keysMax)
  }

  // MARK: Evicting

  /// Discards the oldest large responses of keys that expire in this range, while there are too many.
  func discardResponses(beyond bytesMax: Int, expiringIn range: ClosedRange<Timestamp>) {
    self.holder.check()
    guard self.largeBytes > bytesMax else { return }
    for age in self.large.keys {
      let time = Timestamp(nanoseconds: age.expiry.time)
      guard self.largeBytes > bytesMax, time <= range.upperBound else { return }
      if time > range.lowerBound { self.discardResponse(age.expiry) }
    }
  }

  /// When each page with keys that outlast this time ends, and how many keys it has; the earliest is first.
  func pages(outlasting time: Timestamp) -> [(end: Timestamp, count: Int)] {
    self.pages.compactMap { page in
      page.flatMap {
        $0.lastTime > time.nanoseconds ? (Timestamp(nanoseconds: $0.lastTime), $0.count) : nil
      }
    }.sorted { $0.end < $1.end }
  }

  /// Removes exactly the keys that the command names, however they are spread over lanes and pages.
  func evict(_ eviction: KeyEviction, at now: Timestamp) {
    self.holder.check()
    let start: UInt64 = now.nanoseconds + min(eviction.sparedTime, .max - now.nanoseconds)
    let end: UInt64 = eviction.lastExpiry.nanoseconds
    guard start < end else { return }
    // Only the first record of a lane can be removed, so the pages that stay get lanes of their own.
    for lane in self.lanes.indices { self.split(lane, after: start) }
    var spared: [(key: [UInt8], record: Record)] = []
    for lane in self.lanes.indices.reversed() where self.lanes[lane].lastTime > start {
      let laneCount: Int = self.lanes.count
      while self.lanes.count == laneCount, self.lanes[lane].firstTime <= end {
        let page: KeyPage = self.page(self.lanes[lane].pages[0])
        defer { withExtendedLifetime(page) {} }
        let entry: KeyPage.Entry = page.entry(at: page.range.lowerBound).entry
        if entry.expiry.time <= start, entry.expiry.time > now.nanoseconds {
          spared.append((Array(entry.key), self.record(of: entry)))
        }
        self.removeFirst(of: lane)
      }
    }
    for (key, record) in spared { key.withUnsafeBytes { self.add(record, for: $0) } }
  }

  /// Moves the pages of a lane that end by this time to a new one, unless that would be all of them.
  private func split(_ lane: Int, after time: UInt64) {
    guard self.lanes[lane].lastTime > time else { return }
    var front = Lane(firstTime: self.lanes[lane].firstTime, lastTime: 0)
    while case let page = self.page(self.lanes[lane].pages[0]), page.lastTime <= time {
      front.pages.append(self.lanes[lane].pages.removeFirst())
      front.lastTime = page.lastTime
    }
    guard !front.pages.isEmpty else { return }
    let first: KeyPage = self.page(self.lanes[lane].pages[0])
    self.lanes[lane].firstTime = first.entry(at: first.range.lowerBound).entry.expiry.time
    self.lanes.append(front)
  }

  // MARK: Pages

  private func digest(of key: UnsafeRawBufferPointer) -> [UInt8]? {
    self.keysMax != nil && key.count > KeyDigest.textBytesMax ? KeyDigest.of(key) : nil
  }

  private func record(of key: UnsafeRawBufferPointer, at now: Timestamp) -> Record? {
    defer { withExtendedLifetime(self) {} }
    let index = self.index.index(of: KeyIndex.hash(key)) {
      self.entry(at: $0).key.elementsEqual(key)
    }
    guard let entry = index.map(self.entry), entry.expiry.time > now.nanoseconds else { return nil }
    return self.record(of: entry)
  }

  private func record(of entry: KeyPage.Entry) -> Record {
    (entry.response.isEmpty ? self.large[Age(entry.expiry)] : nil) ?? Record(entry)
  }

  private static func location(_ page: Int, _ offset: Int) -> UInt64 {
    UInt64(page + 1) << KeyPage.offsetBits | UInt64(offset)
  }

  private func page(_ number: Int) -> KeyPage {
    guard let page = self.pages[number] else { preconditionFailure("a key's page is released") }
    return page
  }

  private func entry(at index: UInt64) -> KeyPage.Entry {
    let offset = Int(index & (1 << KeyPage.offsetBits - 1))
    return self.page(Int(index >> KeyPage.offsetBits) - 1).entry(at: offset).entry
  }

  /// Appends an entry to the first lane that stays in order, and returns its location.
  private func append(_ entry: KeyPage.Entry) -> UInt64 {
    self.entryBytes += entry.key.count + entry.response.count
    let time = entry.expiry.time
    let lane = self.lanes.firstIndex { $0.lastTime <= time } ?? self.lanes.count
    if lane == self.lanes.count { self.lanes.append(Lane(firstTime: time, lastTime: time)) }
    self.lanes[lane].lastTime = time
    var number = self.lanes[lane].pages.last ?? -1
    if number < 0 || !self.page(number).hasRoom(for: entry) {
      number = self.freePages.popLast() ?? self.pages.count
      if number == self.pages.count { self.pages.append(nil) }
      // Pages grow with the table, since a host has many small ones.
      self.pages[number] = KeyPage(for: entry, byteCount: 256 + 8 * self.count)
      self.lanes[lane].pages.append(number)
    }
    return Self.location(number, self.pages[number]?.append(entry) ?? 0)
  }

  private func removeFirst(of lane: Int) {
    let number = self.lanes[lane].pages[0]
    let page = self.page(number)
    defer { withExtendedLifetime(page) {} }
    let range = page.range
    let (entry, end) = page.entry(at: range.lowerBound)
    self.index.remove(Self.location(number, range.lowerBound), of: KeyIndex.hash(entry.key))
    if entry.response.isEmpty { self.discardResponse(entry.expiry) }
    self.count -= 1
    self.entryBytes -= entry.key.count + entry.response.count
    self.pages[number]?.count -= 1
    self.pages[number]?.range = end..<range.upperBound
    if end == range.upperBound {
      self.pages[number] = nil
      self.freePages.append(self.lanes[lane].pages.removeFirst())
    }
    if let page = self.lanes[lane].pages.first.map(self.page) {
      self.lanes[lane].firstTime = page.entry(at: page.range.lowerBound).entry.expiry.time
    } else {
      self.lanes.remove(at: lane)
    }
    if self.count == 0 { (self.index, self.pages, self.freePages) = (KeyIndex(), [], []) }
  }

  private func discardResponse(_ expiry: Expiry) {
    self.largeBytes -= self.large.removeValue(forKey: Age(expiry))?.weight ?? 0
  }
}
