import RaftCollections

/// The keys of the machine with their values.
typealias ValueMap = SortedMap<Key, VersionedValue>

extension ValueMap {
  /// A key and its value.
  struct Entry: Sendable {
    let key: Key
    let value: VersionedValue
  }
}
