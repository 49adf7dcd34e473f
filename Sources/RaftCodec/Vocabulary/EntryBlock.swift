public import RaftEngine

/// Consecutive entries with their payloads, as they are encoded on disk and in messages.
///
/// The block shares the arrays of its source. So a part of a batch needs no copy.
public struct EntryBlock: Sendable {
  /// The description of exactly these entries.
  public let run: EntryRun
  /// The array with the payloads, one after the other.
  ///
  /// A membership entry has no payload here; its content is `run.membership`.
  public let bytes: [UInt8]
  /// The end of each payload in `bytes`, counted from the start of the array's first payload.
  public let ends: [UInt32]
  /// The payloads in `bytes` that belong to the block.
  public let offsets: Range<Int>

  /// Creates a block of all payloads in the array.
  ///
  /// - Precondition: that of ``init(run:bytes:ends:offsets:)``.
  public init(run: EntryRun, bytes: [UInt8], ends: [UInt32]) {
    self.init(run: run, bytes: bytes, ends: ends, offsets: 0..<ends.count)
  }

  /// Creates a block of some payloads in the array; `run` describes only these.
  ///
  /// - Precondition: `offsets` lies within `ends`, there is one end for each entry of `run`, the
  ///   payloads have `run.byteCount` bytes, and a membership entry has none.
  public init(run: EntryRun, bytes: [UInt8], ends: [UInt32], offsets: Range<Int>) {
    precondition(
      offsets.count == run.count && offsets.lowerBound >= 0 && offsets.upperBound <= ends.count,
      "payloads \(offsets) of \(ends.count) for \(run)")
    self.run = run
    self.bytes = bytes
    self.ends = ends
    self.offsets = offsets
    let range = self.byteRange
    precondition(
      range.upperBound <= bytes.count && range.count == run.byteCount,
      "bytes \(range) of \(bytes.count) for \(run)")
    precondition(run.kind != .membership || range.isEmpty, "a payload for \(run)")
  }

  /// The range of the block's payloads in `bytes`.
  public var byteRange: Range<Int> {
    self.start(of: self.offsets.lowerBound)..<Int(self.ends[self.offsets.upperBound - 1])
  }

  /// The payload of an entry; `index` counts from the block's first entry.
  ///
  /// - Precondition: the block has that many entries.
  public func payload(at index: Int) -> ArraySlice<UInt8> {
    precondition(index >= 0 && index < self.run.count, "payload \(index) of \(self.run)")
    let offset = self.offsets.lowerBound + index
    return self.bytes[self.start(of: offset)..<Int(self.ends[offset])]
  }

  private func start(of offset: Int) -> Int {
    offset == 0 ? 0 : Int(self.ends[offset - 1])
  }
}

extension EntryBlock: Hashable {
  /// Whether two blocks have the same entries, in whatever arrays.
  public static func == (left: EntryBlock, right: EntryBlock) -> Bool {
    left.run == right.run
      && (0..<left.run.count).allSatisfy { left.payload(at: $0) == right.payload(at: $0) }
  }

  /// Hashes the description of the entries.
  public func hash(into hasher: inout Hasher) {
    hasher.combine(self.run)
  }
}

extension EntryBlock: CustomStringConvertible {
  /// The run's description.
  public var description: String { String(describing: self.run) }
}
