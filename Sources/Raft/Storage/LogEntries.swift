/// The entries of a log in memory, with the rules that ``LogStore`` has for changing and reading them.
///
/// A store that keeps its entries in memory passes its calls on to this value, and need only make them
/// durable. Payloads are never copied.
public struct LogEntries: Sendable {
  private var cache = EntryCache()

  /// Creates an empty log.
  public init() {}

  /// The last purged position, for ``StoredLog/purged``.
  public var purged: LogID? { self.cache.purged }

  /// The last position, for ``StoredLog/last``.
  public var last: LogID? { self.cache.last }

  /// All entries, in order.
  public var slices: [EntrySlice] {
    self.cache.entries(from: self.purged.nextIndex, through: self.last.nextIndex, byteLimit: .max)
  }

  /// Adds entries, as ``LogStore/append(_:completion:)`` does.
  ///
  /// - Throws: ``StorageError`` of the kind `corrupted` unless they follow the last entry. A node never
  ///   appends such entries, but a store may read them from its disk.
  public mutating func append(_ entries: EntrySlice) throws(StorageError) {
    guard entries.first == self.last.nextIndex else {
      throw StorageError(
        .corrupted, "entries from \(entries.first) on where \(self.last.nextIndex) is next")
    }
    self.cache.append(entries)
  }

  /// Removes the entries after this position, as ``LogStore/truncate(after:)`` does.
  public mutating func truncate(after last: LogID?) { self.cache.truncate(after: last) }

  /// Removes the entries through this position, as ``LogStore/purge(through:)`` does.
  public mutating func purge(through logID: LogID) { self.cache.purge(through: logID) }

  /// Reads entries, as ``LogStore/entries(from:through:byteLimit:)`` does.
  ///
  /// - Throws: ``StorageError`` of the kind `missing` if the first entry is purged or does not exist.
  public func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) throws(StorageError) -> [EntrySlice] {
    guard first <= last else { return [] }
    try self.cache.require(first)
    return self.cache.entries(from: first, through: last, byteLimit: byteLimit)
  }
}
