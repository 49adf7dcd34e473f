/// Collects the entries that a log store has read for one request, as many as fit into a number of
/// bytes, but at least one.
///
/// A store that reads from a disk or a database passes each slice to ``take(_:)`` until that returns `false`,
/// and returns ``slices`` from ``LogStore/entries(from:through:byteLimit:)``.
public struct EntryPage: Sendable {
  /// The entries, in order.
  public private(set) var slices: [EntrySlice] = []
  private var room: Int

  /// Creates an empty result with room for this many bytes of payload.
  public init(room: Int) {
    self.room = room
  }

  /// Whether no further entry fits.
  public var isFull: Bool { self.room <= 0 && !self.slices.isEmpty }

  /// Adds as many entries as fit, and always the very first; `false` if no more will fit.
  public mutating func take(_ slice: EntrySlice) -> Bool {
    guard slice.byteCount > self.room else {
      self.slices.append(slice)
      self.room -= slice.byteCount
      return !self.isFull
    }
    let count = max(self.slices.isEmpty ? 1 : 0, slice.countFitting(self.room))
    self.room = 0
    if count > 0 {
      self.slices.append(EntrySlice(slice.chunk, offsets: slice.offsets.prefix(count)))
    }
    return false
  }
}
