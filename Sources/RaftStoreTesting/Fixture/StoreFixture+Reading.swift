internal import Raft

extension StoreFixture {
  /// More than all payloads of any case.
  static let ample = 1 << 30

  /// Reads once, and expects consecutive entries of the log beginning with `first`.
  ///
  /// - Returns: The number of entries.
  @discardableResult
  func read(
    from first: LogIndex, through last: LogIndex, byteLimit: Int = StoreFixture.ample
  ) async throws -> Int {
    let slices = try await self.slices(from: first, through: last, byteLimit: byteLimit)
    try Self.expectOrder(of: slices, from: first, through: last)
    var found = 0
    for entry in slices.lazy.flatMap(ModelEntry.list) {
      guard entry.logID.index < self.model.next else {
        throw ExpectationFailure(
          expected: "no entry \(entry.logID.index): the log ends at \(described(self.model.last))",
          found: "entry \(entry.logID)")
      }
      try self.model.entry(entry.logID.index).expectSame(entry)
      found += 1
    }
    try Self.expectSize(of: slices, within: byteLimit)
    return found
  }

  /// Reads the whole log, and expects no entries before or after it.
  func expectContents() async throws {
    if let last = self.model.last, self.model.start < self.model.next {
      try await self.readAll(from: self.model.start, through: last.index)
    }
    if let before = self.model.start.previous {
      try await self.expectMissing(before, because: "it is purged")
    }
    try await self.expectMissing(self.model.next, because: "the log ends before it")
  }

  /// Reads from `first` through `last`, in as many calls as necessary.
  ///
  /// - Returns: The number of calls.
  @discardableResult
  func readAll(
    from first: LogIndex, through last: LogIndex, byteLimit: Int = StoreFixture.ample
  ) async throws -> Int {
    var calls = 0
    var next = first
    while next <= last {
      next = next + (try await self.read(from: next, through: last, byteLimit: byteLimit))
      calls += 1
    }
    return calls
  }

  /// Expects a read from this index on to fail with kind `missing`.
  func expectMissing(
    _ index: LogIndex, through last: LogIndex? = nil, because reason: String
  ) async throws {
    let expected = "the error \"missing\" for a read from \(index) on: \(reason)"
    let slices: [EntrySlice]
    do {
      slices = try await self.log.entries(
        from: index, through: last ?? index + 9, byteLimit: StoreFixture.ample)
    } catch {
      guard error.kind != .missing else { return }
      throw ExpectationFailure(expected: expected, found: "the error \"\(error.kind)\": \(error)")
    }
    throw ExpectationFailure(expected: expected, found: "entries \(slices)")
  }

  private func slices(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) async throws -> [EntrySlice] {
    do {
      return try await self.log.entries(from: first, through: last, byteLimit: byteLimit)
    } catch {
      throw ExpectationFailure(expected: "entries from \(first) on", error: error)
    }
  }

  /// Expects consecutive slices from `first` through `last` at most.
  static func expectOrder(
    of slices: [EntrySlice], from first: LogIndex, through last: LogIndex
  ) throws {
    guard !slices.isEmpty else {
      throw ExpectationFailure(
        expected: "at least one entry of \(first)...\(last)", found: "an empty result")
    }
    var next = first
    for slice in slices {
      guard slice.first == next, slice.last <= last else {
        throw ExpectationFailure(
          expected: "entries from \(next) on, through \(last) at the most", found: "\(slice)")
      }
      next = slice.last.next
    }
  }

  /// Expects about as many bytes as allowed: at most twice the limit before the last entry.
  private static func expectSize(of slices: [EntrySlice], within byteLimit: Int) throws {
    guard let last = slices.last else { return }
    let total = slices.reduce(0) { $0 + $1.byteCount }
    let beforeLast = total - last.payload(at: last.last).count
    guard beforeLast > 2 * max(0, byteLimit) else { return }
    throw ExpectationFailure(
      expected: "about \(byteLimit) bytes of payload, or a single entry",
      found: "\(total) bytes in \(slices.reduce(0) { $0 + $1.count }) entries")
  }
}
