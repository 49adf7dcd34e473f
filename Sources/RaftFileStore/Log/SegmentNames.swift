/// The files in the log's directory, by their names.
struct SegmentNames: Hashable, Sendable {
  /// The numbers of the newest segments without a gap, ascending.
  let consecutive: [UInt64]
  /// The numbers of segments before a gap: they were purged, and a power cut undid their removal.
  ///
  /// Whether `consecutive` is complete is checked by the header of its first segment.
  let forgotten: [UInt64]
  /// The names of spares.
  let spares: [String]
  /// The names of unfinished files, and of parity files without a segment.
  let unfinished: [String]

  /// Sorts the names in the directory.
  init(_ names: [String]) {
    let numbers = names.compactMap(DirectoryLayout.segmentNumber).sorted()
    let start = numbers.indices.last { $0 == 0 || numbers[$0 - 1] + 1 != numbers[$0] } ?? 0
    self.consecutive = Array(numbers[start...])
    self.forgotten = Array(numbers[..<start])
    self.spares = names.filter(DirectoryLayout.isSpare)
    self.unfinished = names.filter(DirectoryLayout.isUnfinished) + ParityFile.orphans(among: names)
  }
}
