package import Raft

/// The bytes of a file, as processes see them and as a power cut would leave them.
struct FileNode {
  /// What reads return.
  private(set) var cached: [UInt8] = []
  /// The durable bytes.
  private(set) var durable: [UInt8] = []
  /// The changes that the next sync makes durable, in order.
  private(set) var unsynced: [Change] = []
  /// The bytes that the device fails to read.
  var badBlock: Range<Int>?

  enum Change {
    case write([UInt8], at: Int)
    case resize(to: Int)

    func apply(to bytes: inout [UInt8]) {
      switch self {
      case .resize(let size): bytes.resize(to: size)
      case .write(let piece, let offset):
        guard !piece.isEmpty else { return }
        if bytes.count < offset + piece.count { bytes.resize(to: offset + piece.count) }
        bytes.replaceSubrange(offset..<offset + piece.count, with: piece)
      }
    }
  }

  mutating func make(_ change: Change) {
    change.apply(to: &self.cached)
    self.unsynced.append(change)
    if self.badBlock?.lowerBound ?? -1 >= self.cached.count { self.badBlock = nil }
  }

  mutating func sync() {
    for change in self.unsynced { change.apply(to: &self.durable) }
    self.unsynced = []
  }

  /// A failed sync: the changes stay readable, but no later sync makes them durable.
  mutating func failSync() {
    self.unsynced = []
  }

  /// Inverts a bit on the medium, also for all later reads.
  mutating func flip(bit: Int, at offset: Int) {
    self.cached[offset] ^= 1 << UInt8(bit)
    self.durable[offset] ^= 1 << UInt8(bit)
  }

  /// Applies what this crash mode keeps of the unsynced changes.
  mutating func crash(_ mode: CrashMode, _ random: inout SeededGenerator) {
    if mode == .keepAll { return }
    var changes = self.unsynced[...]
    if case .prefix = mode {
      let kept = random.below(changes.count + 1)
      for change in changes.prefix(kept) { change.apply(to: &self.durable) }
      changes = changes.dropFirst(kept).prefix(1)
    }
    for change in changes {
      for piece in change.survivors(of: mode, &random) { piece.apply(to: &self.durable) }
    }
    self.unsynced = []
    self.cached = self.durable
  }
}

extension FileNode.Change {
  private static let page = 4096
  private static let sector = 512

  fileprivate func survivors(of mode: CrashMode, _ random: inout SeededGenerator) -> [Self] {
    switch (mode, self) {
    case (.keepAll, _): return [self]
    case (.dropUnsynced, _): return []
    case (.prefix, .resize): return []
    case (.prefix, .write(let bytes, let offset)):
      return [.write(Array(bytes.prefix(random.below(bytes.count))), at: offset)]
    case (_, .resize): return random.below(2) == 0 ? [self] : []
    case (.torn, .write(let bytes, let offset)):
      switch random.below(3) {
      case 0: return [self]
      case 1: return []
      default: return [.write(Array(bytes.prefix(random.below(bytes.count))), at: offset)]
      }
    case (.scattered, .write(let bytes, let offset)):
      return Self.parts(of: bytes, at: offset, size: Self.page) { part in
        random.below(2) == 0 ? part.count : 0
      }
    case (.sectors, .write(let bytes, let offset)):
      return Self.parts(of: bytes, at: offset, size: Self.sector) { part in
        switch random.below(5) {
        case 0, 1: part.count
        case 2, 3: 0
        default: random.below(part.count)
        }
      }
    }
  }

  /// Splits bytes at multiples of `size`, and keeps the beginning of each part.
  private static func parts(
    of bytes: [UInt8], at offset: Int, size: Int, surviving: (ArraySlice<UInt8>) -> Int
  ) -> [Self] {
    var pieces: [Self] = []
    var start = 0
    while start < bytes.count {
      let end = min(bytes.count, start + size - (offset + start) % size)
      let count = surviving(bytes[start..<end])
      if count > 0 {
        pieces.append(.write(Array(bytes[start..<start + count]), at: offset + start))
      }
      start = end
    }
    return pieces
  }
}

extension [UInt8] {
  fileprivate mutating func resize(to size: Int) {
    if size < self.count {
      self.removeLast(self.count - size)
    } else {
      // By blocks, since debug builds would fill megabytes byte by byte.
      while self.count < size { self += Self.zeros.prefix(size - self.count) }
    }
  }

  private static let zeros = [UInt8](repeating: 0, count: 1 << 16)
}

extension SeededGenerator {
  /// A number from 0 up to, but not including, the bound.
  package mutating func below(_ bound: Int) -> Int { Int(self.next() % UInt64(bound)) }
}
