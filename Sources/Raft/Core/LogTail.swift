import RaftCollections

/// The newest entries of the log in memory, so that the machine and replication need not read the
/// store.
struct LogTail {
  struct Item {
    let slice: EntrySlice
    /// The writers of the slice's batch; empty once they were passed to the machine.
    var writers: [Writer]
  }

  private var items = Deque<Item>()
  private(set) var bytes = 0
  private let bytesMax: Int
  /// Caches the last nonempty lookup, since a leader sends the same entries to each follower.
  private var cachedQuery: (first: LogIndex, last: LogIndex, bytesMax: Int) = (0, 0, 0)
  private var cachedSlices: [EntrySlice] = []
  /// The index that follows the last entry.
  private(set) var end: LogIndex
  /// The first index not yet passed to the machine.
  private(set) var unapplied: LogIndex
  /// The size in bytes of the entries not yet passed to the machine.
  private(set) var unappliedBytes = 0

  init(end: LogIndex, unapplied: LogIndex, bytesMax: Int) {
    self.end = end
    self.unapplied = unapplied
    self.bytesMax = bytesMax
  }

  /// The first index in memory.
  var first: LogIndex { self.items.isEmpty ? self.end : self.items[0].slice.first }

  mutating func append(_ slice: EntrySlice, writers: consuming [Writer]) {
    precondition(slice.first == self.end, "\(slice) appended at \(self.end)")
    self.items.append(Item(slice: slice, writers: writers))
    self.bytes += slice.byteCount
    self.unappliedBytes += slice.memoryByteCount
    self.end = slice.last.next
    self.trim()
  }

  /// Removes the entries from this index on; no writer may wait for them any more.
  mutating func truncate(from index: LogIndex) {
    self.cachedSlices = []
    while let last = self.items.last, last.slice.last >= index {
      precondition(last.writers.isEmpty, "\(last.slice) cut off although writers wait for it")
      self.items.removeLast()
      if let previous = index.previous,
        let kept = last.slice.clamped(from: last.slice.first, through: previous)
      {
        self.items.append(Item(slice: kept, writers: []))
      }
    }
    self.end = min(self.end, index)
    self.recount()
  }

  /// Skips all entries before this index, because a snapshot contains them.
  mutating func skip(to index: LogIndex) {
    let isAhead = self.unapplied < index
    self.unapplied = max(self.unapplied, index)
    if self.end < index {
      self.cachedSlices = []
      self.items.removeAll()
      self.end = index
    }
    while !self.items.isEmpty, self.items[0].slice.last < index, self.items[0].writers.isEmpty {
      self.releaseFirst()
    }
    if isAhead { self.recount() }
    self.trim()
  }

  private mutating func recount() {
    self.bytes = 0
    self.unappliedBytes = 0
    for index in self.items.indices {
      let slice = self.items[index].slice
      self.bytes += slice.byteCount
      if slice.last >= self.unapplied {
        let start = max(self.unapplied, slice.first)
        self.unappliedBytes +=
          slice.clamped(from: start, through: slice.last)?.memoryByteCount ?? 0
      }
    }
  }

  /// The entries of this range in memory, up to about `bytesMax` bytes but at least one; empty if
  /// the first one is not in memory.
  mutating func slices(
    from first: LogIndex, through last: LogIndex, bytesMax: Int
  ) -> [EntrySlice] {
    guard first >= self.first, first <= last else { return [] }
    if self.cachedQuery == (first, last, bytesMax), !self.cachedSlices.isEmpty {
      return self.cachedSlices
    }
    let found = self.find(from: first, through: last, bytesMax: bytesMax)
    // A range beyond the end is not cached, since more of its entries may be appended.
    if last < self.end { (self.cachedQuery, self.cachedSlices) = ((first, last, bytesMax), found) }
    return found
  }

  func find(
    from first: LogIndex, through last: LogIndex, bytesMax: Int
  ) -> [EntrySlice] {
    var index = self.position(of: first)
    var found: [EntrySlice] = []
    var bytes = 0
    while index < self.items.count, self.items[index].slice.first <= last {
      guard
        let slice = self.items[index].slice.clamped(from: first, through: last)?
          .limited(to: bytesMax - bytes, isFirst: found.isEmpty)
      else { break }
      found.append(slice)
      bytes += slice.byteCount
      guard slice.last == min(last, self.items[index].slice.last) else { break }
      index += 1
    }
    return found
  }

  /// Skips the next entries to apply, through this index, that are not in memory, and returns their
  /// range; the worker reads them from the store.
  mutating func skipEntriesNotInMemory(through last: LogIndex) -> ClosedRange<LogIndex>? {
    let start = self.unapplied
    precondition(last >= start, "\(last) was handed over before: the next one is \(start)")
    let first = self.first
    guard start < first, let lastMissing = min(last.next, first).previous else { return nil }
    self.unapplied = lastMissing.next
    return start...lastMissing
  }

  /// Takes the next entries to apply, all from one batch and none after this index, with the
  /// batch's writers; `nil` if none are left.
  mutating func takeNextToApply(through last: LogIndex) -> Item? {
    guard self.unapplied <= last else { return nil }
    let index = self.position(of: self.unapplied)
    guard index < self.items.count,
      let slice = self.items[index].slice.clamped(from: self.unapplied, through: last)
    else { return nil }
    var writers: [Writer] = []
    swap(&writers, &self.items[index].writers)
    self.unappliedBytes -= slice.memoryByteCount
    self.unapplied = slice.last.next
    self.trim()
    return Item(slice: slice, writers: writers)
  }

  /// Takes all entries through this index that were not yet passed to the machine.
  mutating func takeAllToApply(through last: LogIndex) -> [Item] {
    var handed: [Item] = []
    while let item = self.takeNextToApply(through: last) { handed.append(item) }
    return handed
  }

  /// Removes the writers of all entries from this index on, unless the machine has them.
  mutating func takeWriters(from index: LogIndex) -> [Writer] {
    var taken: [Writer] = []
    for position in self.items.indices
    where !self.items[position].writers.isEmpty && self.items[position].slice.last >= index {
      taken.append(contentsOf: self.items[position].writers)
      self.items[position].writers = []
    }
    return taken
  }

  /// Finds the item with this index; the search begins at the end, where it almost always is.
  @inline(__always)
  private func position(of index: LogIndex) -> Int {
    // A follower learns of a commit with the next entries, so it applies the item before the last.
    let count = self.items.count
    if count > 0, self.items[count - 1].slice.first == index { return count - 1 }
    if count > 1, self.items[count - 2].slice.first == index { return count - 2 }
    return self.search(for: index)
  }

  private func search(for index: LogIndex) -> Int {
    var high = self.items.count
    var step = 1
    while high >= step, self.items[high - step].slice.last >= index {
      high -= step
      if self.items[high].slice.first <= index { return high }
      step *= 2
    }
    return (max(0, high - step)..<high).partitioningIndex { self.items[$0].slice.last >= index }
  }

  /// Evicts the oldest entries beyond the memory limit, if they were passed to the machine.
  @inline(__always)
  private mutating func trim() {
    // Without a limit on their number, entries without payloads would pile up.
    while self.bytes > self.bytesMax || self.items.count > 8192, !self.items.isEmpty,
      self.items[0].slice.last < self.unapplied
    {
      self.releaseFirst()
    }
  }

  /// Evicts all entries that were passed to the machine.
  mutating func shrink() {
    while !self.items.isEmpty, self.items[0].slice.last < self.unapplied { self.releaseFirst() }
    if self.items.isEmpty { self.items = Deque() }
  }

  private mutating func releaseFirst() {
    if !self.cachedSlices.isEmpty { self.cachedSlices = [] }
    self.bytes -= self.items.removeFirst().slice.byteCount
  }
}

extension EntrySlice {
  /// The first entries that fit; at least one if `isFirst`.
  func limited(to bytesMax: Int, isFirst: Bool) -> EntrySlice? {
    guard self.byteCount > bytesMax else { return self }
    let count = max(self.countFitting(bytesMax), isFirst ? 1 : 0)
    guard count > 0 else { return nil }
    let start = self.offsets.lowerBound
    return EntrySlice(self.chunk, offsets: start..<(start + count))
  }
}
