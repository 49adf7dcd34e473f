import Raft

/// A hash table that maps 28 bits of a key's hash to the location of its record.
///
/// It uses linear probing. A large one has 256 shards that are resized one at a time, so no call takes
/// long. A copy shares the slots, and must not be used.
struct KeyIndex {
  private struct Shard {
    private let block: MemoryBlock
    /// 0 if free; otherwise a hash in the high bits and a location in the low bits.
    let slots: UnsafeMutableBufferPointer<UInt64>
    /// How many leading bits all hashes of the shard share.
    let sharedBits: UInt64
    var count = 0

    init(for count: Int, sharedBits: UInt64) {
      self.block = MemoryBlock(byteCount: 8 * (count + count * 5 / 8 + 8))
      (self.slots, self.sharedBits) = (self.block.bytes.bindMemory(to: UInt64.self), sharedBits)
    }

    func home(of slot: UInt64) -> Int {
      let hash = (slot & ~KeyIndex.locationMask) << self.sharedBits
      return Int(hash.multipliedFullWidth(by: UInt64(self.slots.count)).high)
    }

    func after(_ position: Int) -> Int { position + 1 == self.slots.count ? 0 : position + 1 }

    /// The position of the first slot with this hash whose location matches, or else of a free one.
    @inline(__always)
    func position(of hash: UInt64, where matches: (UInt64) -> Bool) -> Int {
      var position = self.home(of: hash)
      while case let slot = self.slots[position], slot != 0,
        slot ^ hash > KeyIndex.locationMask || !matches(slot & KeyIndex.locationMask)
      { position = self.after(position) }
      return position
    }

    mutating func add(_ slot: UInt64) {
      self.slots[self.position(of: slot) { _ in false }] = slot
      self.count += 1
    }

    func visit(_ body: (UInt64) -> Void) {
      // The optimizer would release the memory of a shard that is being replaced before the loop.
      withExtendedLifetime(self.block) { for slot in self.slots where slot != 0 { body(slot) } }
    }

    mutating func resizeIfNeeded() {
      guard self.count * 5 > self.slots.count * 4 || self.count * 4 + 16 < self.slots.count else {
        return
      }
      var resized = Shard(for: self.count, sharedBits: self.sharedBits)
      self.visit { resized.add($0) }
      self = resized
    }
  }

  /// Locations are above 0, and at most this.
  private static var locationMask: UInt64 { 1 << 36 - 1 }

  private var shards: [Shard] = []

  var byteCount: Int { self.shards.reduce(0) { $0 + 8 * $1.slots.count } }

  /// Hashes with the process's secret seed, so that clients cannot choose keys that collide.
  static func hash(_ key: UnsafeRawBufferPointer) -> UInt64 {
    var hasher = Hasher()
    hasher.combine(bytes: key)
    return UInt64(UInt(bitPattern: hasher.finalize())) << (64 - UInt.bitWidth) & ~Self.locationMask
  }

  private func shard(of hash: UInt64) -> Int { Int(hash >> 56) & (self.shards.count - 1) }

  func index(of hash: UInt64, where matches: (UInt64) -> Bool) -> UInt64? {
    guard !self.shards.isEmpty else { return nil }
    let shard = self.shards[self.shard(of: hash)]
    let slot = shard.slots[shard.position(of: hash, where: matches)]
    return slot == 0 ? nil : slot & Self.locationMask
  }

  /// Adds a location, or replaces the one that matches.
  mutating func set(_ index: UInt64, of hash: UInt64, replacing matches: (UInt64) -> Bool) {
    if self.shards.isEmpty { self.shards = [Shard(for: 0, sharedBits: 0)] }
    let number = self.shard(of: hash)
    let position = self.shards[number].position(of: hash, where: matches)
    if self.shards[number].slots[position] == 0 { self.shards[number].count += 1 }
    self.shards[number].slots[position] = hash | index
    self.shards[number].resizeIfNeeded()
    guard self.shards.count == 1, case let whole = self.shards[0], whole.count > 8192 else {
      return
    }
    self.shards = (0..<256).map { _ in Shard(for: 32, sharedBits: 8) }
    whole.visit { self.set($0 & Self.locationMask, of: $0 & ~Self.locationMask) { _ in false } }
  }

  /// Removes a location, unless it was replaced.
  mutating func remove(_ index: UInt64, of hash: UInt64) {
    let number = self.shard(of: hash)
    let shard = self.shards[number]
    defer { withExtendedLifetime(shard) {} }
    var gap = shard.position(of: hash) { $0 == index }
    guard shard.slots[gap] != 0 else { return }
    var next = shard.after(gap)
    while shard.slots[next] != 0 {
      // A later slot moves into the gap unless that is before its home.
      let home = shard.home(of: shard.slots[next])
      if gap < next ? home <= gap || home > next : home <= gap && home > next {
        (shard.slots[gap], gap) = (shard.slots[next], next)
      }
      next = shard.after(next)
    }
    shard.slots[gap] = 0
    self.shards[number].count -= 1
    self.shards[number].resizeIfNeeded()
  }
}
