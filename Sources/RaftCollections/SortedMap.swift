/// A map that is sorted by key, and whose copies share all memory until one of them changes.
///
/// A copy takes constant time, and the first change of a key afterwards copies only the nodes on
/// its path. So a state machine can freeze the map for a snapshot while writes continue, whatever
/// its size, and growth never moves many elements at once. Lookups take logarithmic time.
///
/// Unlike a `Dictionary`, it has the same order on every replica, so commands may iterate over it.
/// It is encoded as a `Dictionary` is, so either type reads the snapshots of the other.
///
/// Keys need a total order that is the same on all servers; a NaN is no valid key. `String` compares
/// normalized Unicode scalars, whatever the locale. As with a `Dictionary`, Swift versions can
/// disagree about characters that only the newer one knows; wrap such text in a key that compares
/// its UTF-8 bytes.
///
/// The map is a tree of three levels: up to 32 elements in a leaf, up to 256 leaves in a branch,
/// and any number of branches.
public struct SortedMap<Key: Comparable, Value> {
  /// A key and its value.
  public typealias Element = (key: Key, value: Value)

  /// No node is empty, and `least` is always its smallest key.
  @usableFromInline typealias Node<Child> = (least: Key, children: [Child])

  @usableFromInline var branches: [Node<Node<Element>>] = []
  @usableFromInline var elementCount = 0

  /// Creates an empty map.
  public init() {}

  /// The value of the key; assigning `nil` removes it.
  @inlinable
  public subscript(key: Key) -> Value? {
    get {
      let (index, isFound) = self.search(key)
      return isFound ? self[leafAt: index][index.offset].value : nil
    }
    set {
      if let newValue {
        self.updateValue(newValue, forKey: key)
      } else {
        self.removeValue(forKey: key)
      }
    }
    _modify {
      let (index, isFound) = self.search(key)
      // The value is moved out of its leaf, so that changing it copies nothing.
      var storedKey = key
      var value: Value?
      if isFound {
        let old = self[leafAt: index].remove(at: index.offset)
        (storedKey, value) = (old.key, .some(old.value))
      }
      defer { self.put(value, forKey: storedKey, at: index, wasFound: isFound) }
      yield &value
    }
  }

  /// Ends an access to a key whose element, if it had one, was taken from its leaf.
  @inlinable
  mutating func put(_ value: Value?, forKey key: Key, at index: Index, wasFound: Bool) {
    switch (value, wasFound) {
    case (let value?, true): self[leafAt: index].insert((key, value), at: index.offset)
    case (let value?, false): self.updateValue(value, forKey: key)
    case (nil, true): self.noteRemoval(at: index)
    case (nil, false): break
    }
  }

  /// The elements whose keys are not less than this one, in order.
  @inlinable
  public func elements(from key: Key) -> SubSequence {
    self.isEmpty ? self[...] : self[self.normalized(self.search(key).index)...]
  }

  /// Sets the value of the key; returns the previous one.
  @inlinable @discardableResult
  public mutating func updateValue(_ value: Value, forKey key: Key) -> Value? {
    let (index, isFound) = self.search(key)
    if isFound { return exchange(&self[leafAt: index][index.offset].value, with: value) }
    if self.branches.isEmpty { self.branches = [(key, [(key, [])])] }
    self.elementCount += 1
    self[leafAt: index].insert((key, value), at: index.offset)
    if index.offset == 0 { self.repairNodes(at: index) }
    if let elements = Self.split(&self[leafAt: index], over: 32, grownAt: index.offset) {
      let (branch, leaf) = (index.branch, index.leaf + 1)
      self.branches[branch].children.insert((elements[0].key, elements), at: leaf)
      if let leaves = Self.split(&self.branches[branch].children, over: 256, grownAt: leaf) {
        self.branches.insert((leaves[0].least, leaves), at: branch + 1)
      }
    }
    return nil
  }

  /// Removes the key; returns its value.
  @inlinable @discardableResult
  public mutating func removeValue(forKey key: Key) -> Value? {
    let (index, isFound) = self.search(key)
    guard isFound else { return nil }
    let removed = self[leafAt: index].remove(at: index.offset)
    self.noteRemoval(at: index)
    return removed.value
  }

  @inlinable @inline(__always)
  mutating func noteRemoval(at index: Index) {
    self.elementCount -= 1
    // Leaves are never merged, so a sparse one must free its spare memory.
    if self[leafAt: index].capacity > 4 * self[leafAt: index].count + 4 {
      self[leafAt: index] = self[leafAt: index].map { $0 }
    }
    if index.offset == 0 { self.repairNodes(at: index) }
  }

  @inlinable
  subscript(leafAt index: Index) -> [Element] {
    get { self.branches[index.branch].children[index.leaf].children }
    _modify { yield &self.branches[index.branch].children[index.leaf].children }
  }

  /// Where the key is or would be inserted, which may be the end of a leaf.
  @inlinable
  func search(_ key: Key) -> (index: Index, isFound: Bool) {
    guard !self.branches.isEmpty else { return (self.startIndex, false) }
    // Searching indices avoids a copy of each node that is compared.
    let branch = (1..<self.branches.count).partitioningIndex { key < self.branches[$0].least } - 1
    let leaves = self.branches[branch].children
    let leaf = (1..<leaves.count).partitioningIndex { key < leaves[$0].least } - 1
    let elements = leaves[leaf].children
    let offset = elements.indices.partitioningIndex { !(elements[$0].key < key) }
    return (Index(branch, leaf, offset), offset < elements.count && elements[offset].key == key)
  }

  /// Restores the invariants of a leaf and its branch after the leaf's first element has changed.
  @inlinable
  mutating func repairNodes(at index: Index) {
    if let least = self[leafAt: index].first?.key {
      self.branches[index.branch].children[index.leaf].least = least
    } else {
      self.branches[index.branch].children.remove(at: index.leaf)
    }
    if let least = self.branches[index.branch].children.first?.least {
      self.branches[index.branch].least = least
    } else {
      self.branches.remove(at: index.branch)
    }
  }

  /// Removes and returns the upper half of a node that is too large; or only the last child if the
  /// node has grown there, so that nodes that are filled in order stay full.
  @inlinable
  static func split<Child>(_ node: inout [Child], over limit: Int, grownAt index: Int) -> [Child]? {
    guard node.count > limit else { return nil }
    let start = index == limit ? index : node.count / 2
    defer { node.removeSubrange(start...) }
    return Array(node[start...])
  }
}

extension SortedMap: BidirectionalCollection {
  /// The position of an element; adding or removing a key invalidates it.
  public struct Index: Comparable, Sendable {
    @usableFromInline let branch: Int
    @usableFromInline let leaf: Int
    @usableFromInline let offset: Int

    @inlinable
    init(_ branch: Int, _ leaf: Int, _ offset: Int) {
      (self.branch, self.leaf, self.offset) = (branch, leaf, offset)
    }

    /// Whether the positions are the same.
    @inlinable
    public static func == (left: Index, right: Index) -> Bool {
      (left.branch, left.leaf, left.offset) == (right.branch, right.leaf, right.offset)
    }

    /// Whether the left position comes first.
    @inlinable
    public static func < (left: Index, right: Index) -> Bool {
      (left.branch, left.leaf, left.offset) < (right.branch, right.leaf, right.offset)
    }
  }

  /// The number of keys, in constant time.
  @inlinable public var count: Int { self.elementCount }
  /// The position of the smallest key.
  @inlinable public var startIndex: Index { Index(0, 0, 0) }
  /// The position after the greatest key.
  @inlinable public var endIndex: Index { Index(self.branches.count, 0, 0) }

  /// The element at this position.
  @inlinable
  public subscript(index: Index) -> Element { self[leafAt: index][index.offset] }

  /// The position of the next greater key.
  @inlinable
  public func index(after index: Index) -> Index {
    self.normalized(Index(index.branch, index.leaf, index.offset + 1))
  }

  /// The position of the next smaller key.
  @inlinable
  public func index(before index: Index) -> Index {
    guard index.offset == 0 else { return Index(index.branch, index.leaf, index.offset - 1) }
    let branch = index.leaf == 0 ? index.branch - 1 : index.branch
    let leaf = (index.leaf == 0 ? self.branches[branch].children.count : index.leaf) - 1
    return Index(branch, leaf, self.branches[branch].children[leaf].children.count - 1)
  }

  /// Turns the end of a leaf into the start of the next one.
  @inlinable
  func normalized(_ index: Index) -> Index {
    guard index.offset == self[leafAt: index].count else { return index }
    let isLastLeaf = index.leaf + 1 == self.branches[index.branch].children.count
    return isLastLeaf ? Index(index.branch + 1, 0, 0) : Index(index.branch, index.leaf + 1, 0)
  }
}

extension SortedMap: Sendable where Key: Sendable, Value: Sendable {}

extension SortedMap: Equatable where Value: Equatable {
  /// Whether both maps have the same elements, in whatever order they were added.
  @inlinable
  public static func == (left: SortedMap, right: SortedMap) -> Bool {
    left.count == right.count && left.elementsEqual(right) { $0 == $1 }
  }
}
