extension Mailbox.WriteBatch {
  /// Removes the writes that are bound to another leadership than this one, and returns their
  /// writers.
  mutating func takeWriters(boundToOtherThan leadership: LeaderID?) -> [Writer] {
    guard self.bounds.contains(where: { $0.leadership != leadership }) else { return [] }
    let misplaced = Set(self.bounds.lazy.filter { $0.leadership != leadership }.map(\.writer))
    return self.takeWriters(at: misplaced)
  }

  /// Removes the writes whose deadline has passed, and returns their writers.
  mutating func takeWriters(overdueAt now: Instant) -> [Writer] {
    guard self.deadlines.contains(where: { $0.end < now }) else { return [] }
    return self.takeWriters(at: Set(self.deadlines.lazy.filter { $0.end < now }.map(\.writer)))
  }

  /// Removes the writes that need this version or a higher one, and returns their writers.
  mutating func takeWriters(needing version: Int) -> [Writer] {
    self.takeWriters(at: Set(self.needs.lazy.filter { $0.version >= version }.map(\.writer)))
  }

  /// Removes the writes of the writers with these numbers, and returns the writers.
  mutating func takeWriters(at locations: Set<Int>) -> [Writer] {
    guard !locations.isEmpty else { return [] }
    var moved: [Int: Int] = [:]
    var kept = Mailbox.WriteBatch()
    (kept.opened, kept.forwarders) = (self.opened, self.forwarders)
    var taken: [Writer] = []
    for (index, writer) in self.writers.enumerated() {
      if locations.contains(index) {
        taken.append(writer)
      } else {
        moved[index] = kept.writers.count
        kept.append(writer, of: self)
      }
    }
    kept.bounds = self.bounds.compactMap { bound in
      moved[bound.writer].map { ($0, bound.leadership) }
    }
    kept.deadlines = self.deadlines.compactMap { deadline in
      moved[deadline.writer].map { ($0, deadline.end) }
    }
    kept.needs = self.needs.compactMap { need in moved[need.writer].map { ($0, need.version) } }
    self = kept
    return taken
  }

  private mutating func append(_ writer: Writer, of other: Mailbox.WriteBatch) {
    let start = writer.first == 0 ? 0 : other.ends[writer.first - 1]
    let shift = start - UInt32(self.payloads.buffer.count)
    let first = self.ends.count
    self.payloads.write(other.payloads.buffer[Int(start)..<Int(other.ends[writer.last])])
    self.ends.append(contentsOf: other.ends[writer.first...writer.last].lazy.map { $0 - shift })
    self.writers.append(
      Writer(
        first: first, last: self.ends.count - 1, form: writer.form, token: writer.token))
  }
}

extension Array {
  /// The array, copied if it has much spare capacity, as rejected writes leave behind in a batch.
  ///
  /// Caches count only the length of entries, so nothing else would limit that memory.
  @inline(__always)
  var compact: Self {
    self.capacity - self.count <= Swift.min(self.count + 64, 1 << 20)
      ? self : self.withUnsafeBufferPointer { Array($0) }
  }
}
