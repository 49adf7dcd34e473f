/// The leaderships that wrote a log, as runs of consecutive entries.
///
/// It gives the leadership of each entry without reading the store. Its size grows with the number
/// of leaderships, not of entries. Entries before ``purged`` are unknown; the purged entry itself
/// is known.
package struct LogIDList: Hashable, Sendable {
  /// The entries of one leadership, from `first` to the beginning of the next run.
  package struct Run: Hashable, Sendable {
    /// The leadership that wrote the entries.
    package let leader: LeaderID
    /// The index of the first entry after the purged ones.
    package let first: LogIndex

    /// The entries of this leadership from `first` on.
    package init(leader: LeaderID, first: LogIndex) {
      self.leader = leader
      self.first = first
    }
  }

  /// The last purged entry; `nil` if the log begins at 0.
  package private(set) var purged: LogID?
  /// The last entry; ``purged`` if no entry follows it, and `nil` before any entry.
  package private(set) var last: LogID?
  /// The runs after ``purged``, from the oldest to the newest.
  package private(set) var runs: [Run]

  /// The list of a log that a store describes; a log without entries has no runs.
  ///
  /// - Precondition: the first run begins right after `purged`, runs follow each other with
  ///   increasing leaderships, and the last one contains `last`.
  package init(purged: LogID? = nil, last: LogID? = nil, runs: [Run] = []) {
    self.purged = purged
    self.last = last ?? purged
    self.runs = runs
    if let violation = self.violation {
      preconditionFailure("\(violation): purged \(optional: purged), runs \(runs)")
    }
  }

  /// The first index after the purged entries.
  package var first: LogIndex { self.purged.nextIndex }

  /// Whether no entry follows ``purged``.
  package var isEmpty: Bool { self.runs.isEmpty }

  // MARK: Queries

  /// The leadership that wrote the entry at this index; `nil` before the purged entry and after the
  /// last one.
  package func leader(at index: LogIndex) -> LeaderID? {
    guard let last = self.last, index <= last.index else { return nil }
    // Most callers ask about the newest run.
    if let newest = self.runs.last, newest.first <= index { return newest.leader }
    if let position = self.runPosition(at: index) { return self.runs[position].leader }
    guard let purged = self.purged, purged.index == index else { return nil }
    return purged.leader
  }

  /// The position at this index; `nil` before the purged entry and after the last one.
  package func logID(at index: LogIndex) -> LogID? {
    self.leader(at: index).map { LogID(leader: $0, index: index) }
  }

  /// The position right before this index; `nil` at the log's beginning.
  package func logID(before index: LogIndex) -> LogID? {
    index.rawValue == 0 ? nil : self.logID(at: LogIndex(index.rawValue - 1))
  }

  /// Whether this entry is in the log or is the last purged one; `false` for all earlier entries.
  package func contains(_ id: LogID) -> Bool {
    self.leader(at: id.index) == id.leader
  }

  /// The last index of the run that contains this index; `nil` before the purged entry and after
  /// the last one.
  package func runEnd(at index: LogIndex) -> LogIndex? {
    guard let last = self.last, index <= last.index else { return nil }
    if let position = self.runPosition(at: index) { return self.end(ofRunAt: position) }
    guard let purged = self.purged, purged.index == index else { return nil }
    guard let next = self.runs.first, next.leader == purged.leader else { return index }
    return self.end(ofRunAt: 0)
  }

  /// The last position that is neither after `index` nor of a later leadership than `leader`; `nil`
  /// if it would be before the purged entry.
  ///
  /// If another log has no later leadership than `leader` through `index`, no later entry can
  /// match, so one rejection skips all conflicting entries (etcd's `findConflictByTerm`).
  package func lastLogID(notAfter index: LogIndex, ledAtMost leader: LeaderID) -> LogID? {
    let count = Self.count(of: self.runs) { $0.first <= index && $0.leader <= leader }
    if count > 0 {
      let end = self.end(ofRunAt: count - 1)
      return LogID(leader: self.runs[count - 1].leader, index: min(index, end))
    }
    guard let purged = self.purged, purged.index <= index, purged.leader <= leader else {
      return nil
    }
    return purged
  }

  /// The next index to probe, if two logs match before `start` and differ from `end` on.
  ///
  /// It is the first index of the middle run between them, or of the run `count` runs before `end`,
  /// if that is later.
  package func runStart(
    halfwayFrom start: LogIndex, upTo end: LogIndex, back count: Int
  ) -> LogIndex {
    let lower = Self.count(of: self.runs) { $0.first <= start }
    let upper = Self.count(of: self.runs) { $0.first < end }
    let index = max(lower + max(0, upper - lower) / 2, upper - count)
    return index < upper ? self.runs[index].first : end
  }

  // MARK: Changes

  /// Adds entries of this leadership at the end.
  ///
  /// - Precondition: they follow the last entry, and its leadership is not a later one.
  package mutating func append(
    _ leader: LeaderID, from first: LogIndex, through last: LogIndex
  ) {
    precondition(
      first == self.last.nextIndex && first <= last,
      "\(first)...\(last) appended after \(optional: self.last)")
    if let previous = self.last {
      precondition(previous.leader <= leader, "an entry of \(leader) after \(previous)")
    }
    if self.runs.last?.leader != leader {
      self.runs.append(Run(leader: leader, first: first))
    }
    self.last = LogID(leader: leader, index: last)
  }

  /// Removes all entries after `index`; `nil` removes all that are not purged.
  ///
  /// - Precondition: `index` is not before the purged entry.
  package mutating func truncate(after index: LogIndex?) {
    guard let index, index >= self.first else {
      precondition(
        index == nil || index == self.purged?.index,
        "cut after \(optional: index), before \(optional: self.purged)")
      self.runs.removeAll(keepingCapacity: true)
      self.last = self.purged
      return
    }
    guard let last = self.last, index < last.index else { return }
    let kept = Self.count(of: self.runs) { $0.first <= index }
    self.runs.removeSubrange(kept...)
    self.last = LogID(leader: self.runs[kept - 1].leader, index: index)
  }

  /// Removes all entries through this one, if they are not purged already.
  ///
  /// The position may be after the end of the log, when a snapshot replaces it: then the log is
  /// empty and continues after the position.
  ///
  /// - Precondition: a position within the log is one of its entries; what contradicts a snapshot
  ///   is truncated first.
  package mutating func purge(through id: LogID) {
    guard id.index >= self.first else { return }
    self.purged = id
    guard let last = self.last, id.index <= last.index else {
      self.runs.removeAll()
      self.last = id
      return
    }
    let count = Self.count(of: self.runs) { $0.first <= id.index }
    let leader = self.runs[count - 1].leader
    precondition(leader == id.leader, "\(id) purged, but \(leader) wrote that entry")
    if self.end(ofRunAt: count - 1) > id.index {
      self.runs[count - 1] = Run(leader: leader, first: id.index.next)
      self.runs.removeSubrange(..<(count - 1))
    } else {
      self.runs.removeSubrange(..<count)
    }
  }

  // MARK: -

  /// The offset of the run that contains this index, which must not be after the last entry.
  private func runPosition(at index: LogIndex) -> Int? {
    let count = Self.count(of: self.runs) { $0.first <= index }
    return count == 0 ? nil : count - 1
  }

  private func end(ofRunAt position: Int) -> LogIndex {
    let next = position + 1
    guard next < self.runs.count else { return self.last?.index ?? self.runs[position].first }
    return LogIndex(self.runs[next].first.rawValue - 1)
  }

  /// The number of leading runs that satisfy a condition, which must hold for a prefix of the runs.
  ///
  /// Most callers ask about the newest run, so it is tried before the search.
  private static func count(of runs: [Run], where condition: (Run) -> Bool) -> Int {
    guard let newest = runs.last else { return 0 }
    if condition(newest) { return runs.count }
    var low = 0
    var high = runs.count - 1
    while low < high {
      let middle = (low + high) / 2
      if condition(runs[middle]) { low = middle + 1 } else { high = middle }
    }
    return low
  }

  /// What is wrong with the list; `nil` if a log can have it.
  private var violation: String? {
    guard let oldest = self.runs.first, let newest = self.runs.last, let last = self.last else {
      return self.last == self.purged ? nil : "a last entry \(optional: self.last) without runs"
    }
    guard oldest.first == self.first else { return "runs do not begin at \(self.first)" }
    if let purged = self.purged, oldest.leader < purged.leader {
      return "a run of an earlier leadership than the purged entry's"
    }
    for (one, next) in zip(self.runs, self.runs.dropFirst())
    where one.first >= next.first || one.leader >= next.leader {
      return "\(next) follows \(one)"
    }
    guard newest.leader == last.leader, newest.first <= last.index else {
      return "the newest run does not contain \(last)"
    }
    return nil
  }
}

extension LogIDList: CustomStringConvertible {
  /// `T1-N1.3 | T1-N1 4...9, T2-N2 10...12`: the purged entry, if any, then the runs.
  package var description: String {
    let runs = self.runs.indices
      .map { "\(self.runs[$0].leader) \(self.runs[$0].first)...\(self.end(ofRunAt: $0))" }
      .joined(separator: ", ")
    return self.purged.map { "\($0) | \(runs)" } ?? runs
  }
}

extension LogIDList.Run: CustomStringConvertible {
  /// `T2-N2 from 10`.
  package var description: String { "\(self.leader) from \(self.first)" }
}

extension DefaultStringInterpolation {
  /// The value, or `nothing`.
  fileprivate mutating func appendInterpolation(optional value: (some CustomStringConvertible)?) {
    self.appendLiteral(value.map(\.description) ?? "nothing")
  }
}
