import RaftCollections

/// The keys of the machine with their values.
typealias SortedMap = RaftCollections.SortedMap<Key, VersionedValue>

extension SortedMap {
  /// A key and its value.
  struct Entry: Sendable {
    let key: Key
    let value: VersionedValue
  }
}
