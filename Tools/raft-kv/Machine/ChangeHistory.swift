import RaftCollections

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

  private var changes = Deque<Change>()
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
    while self.changes.count > Self.countMax || self.byteCount > Self.bytesMax {
      let oldest = self.changes.removeFirst()
      self.forgotten = oldest.revision
      self.byteCount -= oldest.byteCount
    }
  }

  /// The changes after a revision of keys with this beginning; `nil` if some are forgotten.
  ///
  /// The last page reaches at least through `applied`, an index that the map has applied.
  func page(under prefix: Key, since revision: UInt64, applied: UInt64 = 0) -> Page? {
    guard revision >= self.forgotten else { return nil }
    let index = self.changes.partitioningIndex { $0.revision > revision }
    var page = Page(revision: max(revision, self.revision, applied))
    var byteCount = 0
    for change in self.changes[index...] where change.key.begins(with: prefix) {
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
