import RaftCollections
public import RaftEngine

/// The offsets in a segment at which a search for an entry can begin.
///
/// To find an entry, read records from the last mark whose first entry is not after it. The entries
/// of a mark end where those of the next mark begin; further records in between hold truncated
/// entries.
public struct SegmentMarks: Hashable, Sendable {
  /// An offset at which a search can begin.
  public struct Mark: Hashable, Sendable {
    /// The first entry of the record at this offset.
    public let first: LogIndex
    /// The offset of the record in the file.
    public let offset: Int

    /// Creates a mark.
    public init(first: LogIndex, offset: Int) {
      self.first = first
      self.offset = offset
    }
  }

  /// About how many bytes of records are between two marks.
  public static let interval = 1 << 16

  /// The marks; both entries and offsets ascend.
  public private(set) var list: [Mark]
  /// Whether the next record needs a mark because it does not continue the entries before it.
  private var isBroken: Bool

  /// Creates a list of marks; the next record will get its own.
  public init(_ list: [Mark] = []) {
    self.list = list
    self.isBroken = true
  }

  /// Adds a record of entries.
  public mutating func append(_ first: LogIndex, at offset: Int) {
    if !self.isBroken, let last = self.list.last, offset - last.offset < Self.interval { return }
    self.list.append(Mark(first: first, offset: offset))
    self.isBroken = false
  }

  /// Removes the marks of entries from this index on.
  public mutating func cut(from next: LogIndex) {
    while let last = self.list.last, last.first >= next { self.list.removeLast() }
    self.isBroken = true
  }

  /// The position of the mark at which to search for this entry; `nil` if it is before all marks.
  public func place(of index: LogIndex) -> Int? {
    let position = self.list.partitioningIndex { $0.first > index }
    return position == 0 ? nil : position - 1
  }

  /// Whether the marks are equal.
  public static func == (left: SegmentMarks, right: SegmentMarks) -> Bool {
    left.list == right.list
  }

  /// Hashes the marks.
  public func hash(into hasher: inout Hasher) {
    hasher.combine(self.list)
  }
}
