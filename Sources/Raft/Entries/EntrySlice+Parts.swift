import RaftCollections

extension EntrySlice {
  /// The slice in parts of at most about so many bytes of payload, each with at least one entry.
  package func parts(ofAbout byteLimit: Int) -> [EntrySlice] {
    guard self.byteCount > byteLimit else { return [self] }
    var parts: [EntrySlice] = []
    var rest: EntrySlice? = self
    while let slice = rest {
      let count = max(1, slice.countFitting(byteLimit))
      parts.append(EntrySlice(slice.chunk, offsets: slice.offsets.prefix(count)))
      rest =
        count == slice.count
        ? nil : EntrySlice(slice.chunk, offsets: slice.offsets.dropFirst(count))
    }
    return parts
  }

  /// How many entries, from the first on, have at most so many bytes of payload together.
  package func countFitting(_ byteCount: Int) -> Int {
    let start = self.byteRange.lowerBound
    let end = self.offsets.partitioningIndex { Int(self.chunk.ends[$0]) - start > byteCount }
    return end - self.offsets.lowerBound
  }
}
