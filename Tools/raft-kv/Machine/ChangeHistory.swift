/// The latest changes of the map, for those who watch it.
///
/// Each server keeps those that it has applied since its start, or since the last snapshot that it
/// got.
struct ChangeHistory: Sendable {
  /// A key got a value, or was removed.
  struct Change: Equatable, Sendable {
    /// The index of the log entry that made the change.
    let revision: UInt64
    let key: Key
    let value: VersionedValue?

    fileprivate var byteCount: Int {
      self.key.text.utf8.count + (self.value?.value.utf8.count ?? 0)
    }
  }

  /// Changes in their order, and the revision through which none is left out.
  struct Page: Equatable, Sendable {
    var revision: UInt64
    var changes: [Change] = []
  }

  /// How many changes are kept, and how many bytes of keys and values.
  private static let (countMax, bytesMax) = (10_000, 32 << 20)
  /// A page ends with the first revision that reaches this size.
  private static let (pageCount, pageBytes) = (1000, 1 << 20)

  private var changes: [Change] = []
  /// The place of the first change that is not forgotten.
  private var start = 0
  private var byteCount = 0
  /// Changes through this revision are forgotten.
  private var forgotten: UInt64
  /// The revision of the last change.
  private(set) var revision: UInt64

  /// The bytes of all keys and values that the history keeps in memory.
  var retainedBytes: Int { self.changes.reduce(0) { $0 + $1.byteCount } }

  /// Begins after this revision.
  init(after revision: UInt64 = 0) {
    self.forgotten = revision
    self.revision = revision
  }

  /// Adds a change, and forgets the oldest ones if there are too many.
  mutating func add(_ change: Change) {
    self.changes.append(change)
    self.byteCount += change.byteCount
    self.revision = change.revision
    while self.changes.count - self.start > Self.countMax || self.byteCount > Self.bytesMax {
      self.forgotten = self.changes[self.start].revision
      self.byteCount -= self.changes[self.start].byteCount
      // The slot is removed later, with many others; its key and value are released now.
      self.changes[self.start] = Change(revision: self.forgotten, key: Key(""), value: nil)
      self.start += 1
    }
    if self.start > Self.countMax {
      self.changes.removeFirst(self.start)
      self.start = 0
    }
  }

  /// The changes after a revision of keys with this beginning; `nil` if some are forgotten.
  ///
  /// The last page reaches at least through `applied`, an index that the map has applied.
  func page(under prefix: Key, since revision: UInt64, applied: UInt64 = 0) -> Page? {
    guard revision >= self.forgotten else { return nil }
    var (low, high) = (self.start, self.changes.count)
    while low < high {
      let middle = (low + high) / 2
      if self.changes[middle].revision <= revision { low = middle + 1 } else { high = middle }
    }
    var page = Page(revision: max(revision, self.revision, applied))
    var byteCount = 0
    for change in self.changes[low...] where change.key.begins(with: prefix) {
      if page.changes.count >= Self.pageCount || byteCount >= Self.pageBytes,
        let last = page.changes.last?.revision, last < change.revision
      {
        page.revision = last
        break
      }
      page.changes.append(change)
      byteCount += change.byteCount
    }
    return page
  }
}
