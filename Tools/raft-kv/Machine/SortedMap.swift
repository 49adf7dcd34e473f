/// A map that is sorted by key, and whose copies share all memory until one of them changes.
///
/// A copy costs nothing; the first change at a place copies the few entries around it. So the map
/// can be frozen for a snapshot while writes continue, whatever its size, and its growth never
/// moves many entries at once. It is a tree of three levels: entries in leaves, leaves in branches,
/// and any number of branches.
struct SortedMap: Sendable {
  /// A key and its value.
  struct Entry: Equatable, Sendable {
    let key: Key
    fileprivate let rank: Key.Rank
    var value: VersionedValue

    init(key: Key, value: VersionedValue) {
      self.init(key: key, rank: key.rank, value: value)
    }

    fileprivate init(key: Key, rank: Key.Rank, value: VersionedValue) {
      self.key = key
      self.rank = rank
      self.value = value
    }
  }

  /// A node of the tree: neighbouring entries, or neighbouring leaves.
  private struct Node<Element: Sendable>: Sendable {
    /// The lower bound of the node: all keys of the node before are smaller.
    ///
    /// The first node may contain smaller keys, too.
    let first: Key
    let rank: Key.Rank
    var elements: [Element]

    init(from first: Key, _ elements: [Element]) {
      self.first = first
      self.rank = first.rank
      self.elements = elements
    }

    /// Replaces the bound if it is a removed key, which would otherwise stay in memory.
    mutating func release(_ removed: Key, least: (Element) -> Key) {
      if self.first == removed { self = Node(from: least(self.elements[0]), self.elements) }
    }
  }

  private typealias Leaf = Node<Entry>
  private typealias Branch = Node<Leaf>

  /// The place of a key, or the place where it would be inserted.
  private struct Place {
    var branch = 0
    var leaf = 0
    var entry = 0
    var isFound = false
  }

  /// The greatest number of entries in a leaf.
  private static let leafSize = 32
  /// The greatest number of leaves in a branch.
  private static let branchSize = 256

  private var branches: [Branch] = []
  /// The number of keys.
  private(set) var count = 0

  /// An empty map.
  init() {}

  /// The value of the key.
  subscript(key: Key) -> VersionedValue? {
    let place = self.place(of: key, key.rank)
    guard place.isFound else { return nil }
    return self.branches[place.branch].elements[place.leaf].elements[place.entry].value
  }

  /// Sets the value of the key; returns the previous one.
  @discardableResult
  mutating func update(_ key: Key, to value: VersionedValue) -> VersionedValue? {
    let rank = key.rank
    let place = self.place(of: key, rank)
    guard !place.isFound else {
      let replaced = self[place].value
      self[place].value = value
      return replaced
    }
    self.count += 1
    let entry = Entry(key: key, rank: rank, value: value)
    guard !self.branches.isEmpty else {
      self.branches.append(Branch(from: key, [Leaf(from: key, [entry])]))
      return nil
    }
    self.branches[place.branch].elements[place.leaf].elements.insert(entry, at: place.entry)
    if self.branches[place.branch].elements[place.leaf].elements.count > Self.leafSize {
      self.split(place)
    }
    return nil
  }

  /// Removes the key; returns its value.
  @discardableResult
  mutating func remove(_ key: Key) -> VersionedValue? {
    let place = self.place(of: key, key.rank)
    guard place.isFound else { return nil }
    self.count -= 1
    let entry = self.branches[place.branch].elements[place.leaf].elements.remove(at: place.entry)
    if self.branches[place.branch].elements[place.leaf].elements.isEmpty {
      self.branches[place.branch].elements.remove(at: place.leaf)
    } else {
      self.branches[place.branch].elements[place.leaf].release(entry.key) { $0.key }
    }
    if self.branches[place.branch].elements.isEmpty {
      self.branches.remove(at: place.branch)
    } else {
      self.branches[place.branch].release(entry.key) { $0.elements[0].key }
    }
    return entry.value
  }

  private subscript(place: Place) -> Entry {
    get { self.branches[place.branch].elements[place.leaf].elements[place.entry] }
    _modify { yield &self.branches[place.branch].elements[place.leaf].elements[place.entry] }
  }

  /// Splits a leaf that has become too large, and its branch if necessary.
  private mutating func split(_ place: Place) {
    let entries = self.branches[place.branch].elements[place.leaf].elements.cut(
      growingAt: place.entry)
    self.branches[place.branch].elements.insert(
      Leaf(from: entries[0].key, entries), at: place.leaf + 1)
    guard self.branches[place.branch].elements.count > Self.branchSize else { return }
    let leaves = self.branches[place.branch].elements.cut(growingAt: place.leaf + 1)
    self.branches.insert(Branch(from: leaves[0].first, leaves), at: place.branch + 1)
  }

  private func place(of key: Key, _ rank: Key.Rank) -> Place {
    var place = Place()
    guard !self.branches.isEmpty else { return place }
    place.branch = Self.node(of: key, rank, in: self.branches)
    place.leaf = Self.node(of: key, rank, in: self.branches[place.branch].elements)
    self.find(key, rank, &place)
    return place
  }

  /// The last node whose lower bound is not greater than the key; the first one if there is none.
  private static func node<Element>(
    of key: Key, _ rank: Key.Rank, in nodes: [Node<Element>]
  ) -> Int {
    var (low, high) = (0, nodes.count)
    while high - low > 1 {
      let middle = (low + high) / 2
      let other = nodes[middle].rank
      if other < rank || other == rank && !(key < nodes[middle].first) {
        low = middle
      } else {
        high = middle
      }
    }
    return low
  }

  /// Finds the entry in its leaf, or the place where it would be inserted.
  private func find(_ key: Key, _ rank: Key.Rank, _ place: inout Place) {
    self.branches[place.branch].elements[place.leaf].elements.withUnsafeBufferPointer { entries in
      var (low, high) = (0, entries.count)
      while low < high {
        let middle = (low + high) / 2
        let other = entries[middle].rank
        if other == rank, entries[middle].key == key {
          (place.entry, place.isFound) = (middle, true)
          return
        }
        if other < rank || other == rank && entries[middle].key < key {
          low = middle + 1
        } else {
          high = middle
        }
      }
      place.entry = low
    }
  }
}

extension SortedMap {
  /// All entries, sorted by key, in small groups.
  var pieces: some Sequence<[Entry]> {
    self.branches.lazy.flatMap(\.elements).map(\.elements)
  }

  /// Calls `body` with the entries from this key on, in order, until it returns `false`.
  func visit(from key: Key, _ body: (Entry) -> Bool) {
    var place = self.place(of: key, key.rank)
    while place.branch < self.branches.count {
      let leaves = self.branches[place.branch].elements
      while place.leaf < leaves.count {
        for entry in leaves[place.leaf].elements[place.entry...] where !body(entry) { return }
        place.entry = 0
        place.leaf += 1
      }
      place.leaf = 0
      place.branch += 1
    }
  }
}

extension SortedMap: Equatable {
  /// Whether both maps have the same entries, even in different nodes.
  static func == (left: SortedMap, right: SortedMap) -> Bool {
    left.count == right.count && left.pieces.joined().elementsEqual(right.pieces.joined())
  }
}

extension Array {
  /// Removes and returns the upper half; or only the last element, if the array has grown there:
  /// nodes that are filled in order stay full.
  fileprivate mutating func cut(growingAt place: Int) -> [Element] {
    let start = place == self.count - 1 ? place : self.count / 2
    defer { self.removeSubrange(start...) }
    return Array(self[start...])
  }
}
