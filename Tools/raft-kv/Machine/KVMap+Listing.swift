extension KVMachine {
  /// Keys with their values, and the revision that they show.
  struct Listing: Sendable {
    /// The index of a log entry that left the keys like this; watch from here on to stay current.
    let revision: UInt64
    var entries: [ValueMap.Entry] = []
    /// Whether no key follows.
    var isComplete = true
  }
}

extension KVMap {
  /// A listing ends with the entry that reaches this size.
  private static var listingBytes: Int { 1 << 20 }

  /// The keys with this beginning, in order, after the given one.
  ///
  /// The revision is at least `applied`, an index that the map has applied. That of the last change
  /// would not do: the history of another server can begin at a snapshot after it.
  func list(under prefix: Key, after last: Key?, atMost count: Int, applied: UInt64 = 0)
    throws(Failure) -> KVMachine.Listing
  {
    var listing = KVMachine.Listing(revision: max(self.history.revision, applied))
    var byteCount = 0
    try self.visit(from: max(prefix, last ?? prefix)) { key, value in
      guard key.begins(with: prefix) else { return false }
      if key == last { return true }
      guard listing.entries.count < count, byteCount < Self.listingBytes else {
        listing.isComplete = false
        return false
      }
      listing.entries.append(.init(key: key, value: value))
      byteCount += key.text.utf8.count + value.value.utf8.count
      return true
    }
    return listing
  }
}
