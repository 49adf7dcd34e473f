import RaftPlatform

/// Names by their bytes, each with a number from 0 on.
///
/// Optimized for bulk ingestion: a lookup creates no string and allocates nothing.
struct NameIndex {
  /// All names, one after the other.
  private var text: [UInt8] = []
  private var ends: [Int] = []
  private var hashes: [UInt64] = []
  /// The numbers of names, by hash; -1 where there is none.
  private var slots: [Int32] = []

  var count: Int { self.ends.count }

  /// The number of a name; `nil` if it is new.
  func existing(_ name: UnsafeRawBufferPointer) -> Int? {
    if self.slots.isEmpty { return nil }
    let index = self.slots[self.slot(of: name, ContentHash.of(name))]
    return index < 0 ? nil : Int(index)
  }

  /// The slot that has the name, or a free one for it.
  private func slot(of name: UnsafeRawBufferPointer, _ hash: UInt64) -> Int {
    var slot = Int(truncatingIfNeeded: hash) & (self.slots.count - 1)
    while self.slots[slot] >= 0 {
      let index = Int(self.slots[slot])
      if self.hashes[index] == hash, self.withBytes(of: index, { $0.hasSameBytes(as: name) }) {
        break
      }
      slot = (slot + 1) & (self.slots.count - 1)
    }
    return slot
  }

  /// The number of a name, which is added if it is new.
  mutating func index(of name: UnsafeRawBufferPointer) -> Int {
    if 2 * (self.count + 1) > self.slots.count { self.grow() }
    let hash = ContentHash.of(name)
    let slot = self.slot(of: name, hash)
    if self.slots[slot] >= 0 { return Int(self.slots[slot]) }
    self.slots[slot] = Int32(self.count)
    self.text.append(contentsOf: name)
    self.ends.append(self.text.count)
    self.hashes.append(hash)
    return self.count - 1
  }

  /// The number of a name, which is added if it is new.
  mutating func index(of name: String) -> Int {
    var name = name
    return name.withUTF8 { self.index(of: UnsafeRawBufferPointer($0)) }
  }

  private mutating func grow() {
    self.slots = Array(repeating: -1, count: max(16, 2 * self.slots.count))
    for (index, hash) in self.hashes.enumerated() {
      var slot = Int(truncatingIfNeeded: hash) & (self.slots.count - 1)
      while self.slots[slot] >= 0 { slot = (slot + 1) & (self.slots.count - 1) }
      self.slots[slot] = Int32(index)
    }
  }

  /// Calls the body with the bytes of a name.
  func withBytes<Value>(of index: Int, _ body: (UnsafeRawBufferPointer) -> Value) -> Value {
    let start = index == 0 ? 0 : self.ends[index - 1]
    let end = self.ends[index]
    return self.text.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[start..<end])) }
  }

  /// The hash of a name.
  static func hash(of name: String) -> UInt64 {
    var name: String = name
    return name.withUTF8 { ContentHash.of(UnsafeRawBufferPointer($0)) }
  }

  /// The hash of the name with this number.
  func hash(at index: Int) -> UInt64 { self.hashes[index] }

  /// A name as text.
  subscript(index: Int) -> String {
    self.withBytes(of: index) { String(decoding: $0, as: UTF8.self) }
  }

  /// The numbers of these names, sorted by their bytes.
  func sorted(_ locations: some Collection<Int>) -> [Int] {
    locations.sorted { left, right in
      self.withBytes(of: left) { left in
        self.withBytes(of: right) { left.lexicographicallyPrecedes($0) }
      }
    }
  }
}

extension UnsafeRawBufferPointer {
  fileprivate func hasSameBytes(as other: UnsafeRawBufferPointer) -> Bool {
    guard self.count == other.count else { return false }
    guard let own = self.baseAddress, let other = other.baseAddress else { return true }
    return memcmp(own, other, self.count) == 0
  }
}
