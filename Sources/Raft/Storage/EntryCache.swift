import RaftCollections

/// The bounds of a store's log and its newest entries, in the slices in which they were appended.
///
/// Payloads are never copied. A store that never evicts has its whole log here.
package struct EntryCache: Sendable {
  /// The last purged position.
  package private(set) var purged: LogID?
  /// The last position of the log.
  package private(set) var last: LogID?
  private var slices = Deque<EntrySlice>()
  private var size = 0

  /// Creates the cache of a log whose entries are all on disk.
  package init(purged: LogID? = nil, last: LogID? = nil) {
    self.purged = purged
    self.last = last
  }

  /// Throws an error of kind `missing` unless the log contains this index.
  package func require(_ index: LogIndex) throws(StorageError) {
    let start = self.purged.nextIndex
    guard index < start || index >= self.last.nextIndex else { return }
    let extent =
      self.last.nextIndex > start
      ? "the log holds entries \(start) to \(self.last?.index ?? 0)"
      : "the log is empty and continues at \(start)"
    throw StorageError(.missing, "entry \(index) is not in the log: \(extent)")
  }

  /// The end of the part of this range that is only on disk; `nil` unless it begins there.
  package func lastUncached(from first: LogIndex, through last: LogIndex) -> LogIndex? {
    let cached = self.slices.first?.first ?? self.last.nextIndex
    guard first >= self.purged.nextIndex, first < cached else { return nil }
    return cached.previous.map { min($0, last) }
  }

  /// The cached entries of this range that fit into the byte limit, but at least one if any exist.
  package func entries(from first: LogIndex, through last: LogIndex, byteLimit: Int) -> [EntrySlice]
  {
    var found: [EntrySlice] = []
    var room = byteLimit
    for slice in self.slices[self.slices.partitioningIndex { $0.last >= first }...] {
      guard let wanted = slice.clamped(from: first, through: last),
        let fitting = wanted.limited(to: room, isFirst: found.isEmpty)
      else { break }
      found.append(fitting)
      guard wanted.byteCount <= room else { break }
      room -= wanted.byteCount
    }
    return found
  }

  /// Adds entries, which must follow the last one.
  package mutating func append(_ slice: EntrySlice) {
    precondition(
      slice.first == self.last.nextIndex,
      "append of \(slice) to a log that ends at \(self.last.map { "\($0)" } ?? "nothing")")
    self.size += slice.cacheSize
    self.last = slice.lastLogID
    self.slices.append(slice)
  }

  /// Removes the entries after this position; `false` if there are none.
  @discardableResult
  package mutating func truncate(after position: LogID?) -> Bool {
    // Purged entries stay purged.
    let kept = position.nextIndex > self.purged.nextIndex ? position : self.purged
    guard kept.nextIndex < self.last.nextIndex else { return false }
    self.last = kept
    while let slice = self.slices.last, slice.last >= kept.nextIndex {
      self.size -= self.slices.removeLast().cacheSize
      if let kept, let rest = slice.clamped(from: slice.first, through: kept.index) {
        self.slices.append(rest)
        self.size += rest.cacheSize
      }
    }
    return true
  }

  /// Removes the entries through this position, which may be beyond the last one; `false` if they
  /// are purged already.
  @discardableResult
  package mutating func purge(through logID: LogID) -> Bool {
    let next = logID.index.next
    guard self.purged.nextIndex < next else { return false }
    self.purged = logID
    if self.last.nextIndex <= next { self.last = logID }
    self.evict(before: next, downTo: 0)
    if let slice = self.slices.first, let rest = slice.clamped(from: next, through: slice.last) {
      self.slices[0] = rest
      self.size += rest.cacheSize - slice.cacheSize
    }
    return true
  }

  /// Drops the oldest slices that end before this index, until at most `sizeMax` bytes are left.
  mutating func evict(before end: LogIndex, downTo sizeMax: Int) {
    while self.size > sizeMax, !self.slices.isEmpty, self.slices[0].last < end {
      self.size -= self.slices.removeFirst().cacheSize
    }
  }
}

extension EntrySlice {
  /// About how many bytes of memory the entries take.
  fileprivate var cacheSize: Int { self.byteCount + 4 * self.count + 64 }
}
