import Raft
import RaftCollections
import RaftFileStore

/// The entries that can be read from one replica's log, between holes.
struct IntactLog: Sendable {
  /// Consecutive entries of one leader, and the log that has them.
  typealias Part = (entries: LogGap, log: IntactLog)

  /// Reads about a megabyte of entries at most, and at least one.
  let read: @Sendable (_ first: LogIndex, _ last: LogIndex) async throws -> [EntrySlice]
  /// The indexes from which entries may not continue those before them.
  private let breaks: [LogIndex]
  private var stretches: [LogGap] = []

  init(_ log: GroupLog) {
    self.read = { try await log.entries(from: $0, through: $1, byteLimit: 1 << 20) }
    let (runs, breaks) = log.intactRuns
    self.breaks = breaks
    for run in runs { self.add(run) }
  }

  /// Reads all entries of a view that skips corruption; blocks.
  init(_ view: FileStoreView) {
    @Sendable func read(_ first: LogIndex, _ last: LogIndex) throws -> [EntrySlice] {
      // A long read fails as a whole.
      try (try? view.entries(from: first, through: last, byteLimit: 1 << 20))
        ?? view.entries(from: first, through: first, byteLimit: 0)
    }
    (self.read, self.breaks) = (read, view.breaks)
    for extent in view.extents {
      var next = extent.lowerBound
      while next <= extent.upperBound {
        let slices = (try? read(next, extent.upperBound)) ?? []
        // A witness has no commands.
        for slice in slices where slice.run.kind != .withheld {
          self.add(LogGap(leader: slice.run.leader, first: slice.first, last: slice.last))
        }
        // An extent has no corrupt records, but a recovery may have skipped any number of indexes.
        let rest = next.next.rawValue..<extent.upperBound.next.rawValue
        next =
          slices.last?.last.next
          ?? LogIndex(rest.partitioningIndex { (try? read(LogIndex($0), LogIndex($0))) != nil })
      }
    }
  }

  /// The entries of the first log, merged with the others unless that contradicts its database.
  ///
  /// - Parameter kept: The last entry whose effect the database has, which is committed.
  static func merge(_ logs: [IntactLog], after snapshot: LogID?, through kept: LogID?) -> [Part] {
    let parts = Self.merge(logs, after: snapshot)
    guard let kept, kept.index >= snapshot.nextIndex,
      (parts.first { $0.entries.last >= kept.index } ?? parts.last)?.entries.leader != kept.leader
    else { return parts }
    return Self.merge(Array(logs.prefix(1)), after: snapshot)
  }

  /// The latest log that continues a snapshot and can be put together from these, in ascending parts.
  ///
  /// By the rule for elections, the latest log has all committed entries that the others have. It is
  /// followed backwards, so that entries which a later leader has replaced are never taken for its own.
  static func merge(_ logs: [IntactLog], after snapshot: LogID?) -> [Part] {
    let all: [Part] = logs.flatMap { log in log.stretches.map { ($0, log) } }
    let first = snapshot.nextIndex
    for end in all.sorted(by: { $0.entries.lastLogID > $1.entries.lastLogID })
    where end.entries.last >= first {
      var parts = [end]
      while parts[0].entries.first > first, let part = Self.part(before: parts[0], among: all) {
        parts.insert(part, at: 0)
      }
      // The entries of a log that was about to be replaced by a snapshot do not continue that.
      let (entries, log) = parts[0]
      guard entries.first <= first, entries.leader >= snapshot?.leader ?? entries.leader,
        snapshot.flatMap({ log.leader(at: $0.index) }) ?? snapshot?.leader == snapshot?.leader
      else { continue }
      parts[0].entries.first = first
      return parts
    }
    return []
  }

  /// A leader's entries follow each other in any log; only a log with its first shows what precedes that.
  private static func part(before next: Part, among all: [Part]) -> Part? {
    let (leader, first) = (next.entries.leader, next.entries.first)
    guard let index = first.previous else { return nil }
    let candidates = all.filter { ($0.entries.first...$0.entries.last).contains(index) }
    var part = candidates.first { $0.entries.leader == leader }
    part =
      part
      ?? candidates.filter {
        $0.entries.leader < leader && $0.log.leader(at: first) == leader
          && !$0.log.breaks.contains(first)
      }.max { $0.entries.leader < $1.entries.leader }
    part?.entries.last = index
    return part
  }

  private func leader(at index: LogIndex) -> LeaderID? {
    self.stretches.first { ($0.first...$0.last).contains(index) }?.leader
  }

  private mutating func add(_ run: LogGap) {
    guard let last = self.stretches.last, last.leader == run.leader, last.last.next == run.first
    else { return self.stretches.append(run) }
    self.stretches[self.stretches.count - 1].last = run.last
  }
}
