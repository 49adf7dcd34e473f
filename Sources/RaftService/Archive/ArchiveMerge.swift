import Raft
import RaftCollections
import RaftFiles

/// Lists the writes of all logs in an archive in time order, each exactly once.
///
/// Timestamps within one log never decrease, so this is a k-way merge of sections. To bound memory,
/// a file is opened only when the merge reaches its earliest time, and each open section holds one
/// chunk at a time. Files may overlap, so an entry is skipped unless its index is above the last
/// one seen in its log.
struct ArchiveMerge {
  private struct Entry {
    let index: LogIndex
    let time: Timestamp
    let byteCount: Int
    let payload: ArchivedPayload
  }

  /// A read position in one section.
  private struct Cursor: Comparable {
    let path: String
    var section: ArchiveSection
    /// The commands of the current chunk that are not listed yet.
    var entries: ArraySlice<Entry> = []

    /// The sort key, which is a lower bound for all remaining entries of the section.
    private var key: (Timestamp, UInt64, LogIndex) {
      let next: Entry? = self.entries.first
      return (self.time, self.section.number, next?.index ?? self.section.start)
    }

    var time: Timestamp { self.entries.first?.time ?? self.section.earliestTime }

    static func < (left: Self, right: Self) -> Bool { left.key < right.key }
    static func == (left: Self, right: Self) -> Bool { left.key == right.key }
  }

  /// The progress of the merge in one log.
  private struct Position {
    /// The lowest index that has not been seen yet.
    var next: LogIndex = 0
    /// The total size of the parts so far of a change that spans several entries.
    var partBytes: Int = 0
  }

  /// The files that could not be read, with the reasons.
  private(set) var faults: [String] = []
  private let archive: LogArchive
  private let times: ClosedRange<Timestamp>
  private let group: String?
  private var positions: [ClusterID: Position] = [:]
  private var cursors = PriorityQueue<Cursor>()

  init(_ archive: LogArchive, times: ClosedRange<Timestamp>, group: String?) {
    self.archive = archive
    self.times = times
    self.group = group
    for history in archive.histories
    where history.number == 0 || history.name == group ?? history.name {
      self.positions[history.cluster] = Position()
    }
  }

  /// Passes each write in the range of time to `body`, oldest first.
  mutating func run(_ body: (ArchivedWrite) throws -> Void) async throws {
    var files: [(file: LogArchive.LogFile, time: Timestamp)] = []
    for file in self.archive.logFiles {
      if let times = file.times, times.overlaps(self.times) {
        files.append((file, times.lowerBound))
      }
    }
    files.sort { $0.time > $1.time }
    while true {
      while let next = files.last, next.time <= self.cursors.min?.time ?? next.time {
        files.removeLast()
        try await self.add(next.file)
      }
      guard var cursor = self.cursors.popMin(), cursor.time <= self.times.upperBound else { return }
      if let entry = cursor.entries.popFirst() {
        if let write = self.take(entry, of: cursor.section) { try body(write) }
      } else {
        try await self.readChunk(of: &cursor)
      }
      if !cursor.entries.isEmpty || !cursor.section.bytes.isEmpty { self.cursors.insert(cursor) }
    }
  }

  /// Adds a cursor for each relevant section of a file, or records the file as faulty.
  private mutating func add(_ file: LogArchive.LogFile) async throws {
    do throws(StorageError) {
      for section in try await self.archive.sections(of: file)
      where self.positions[section.cluster] != nil && !section.bytes.isEmpty
        && section.last.time >= self.times.lowerBound
      {
        self.cursors.insert(Cursor(path: file.path, section: section))
      }
    } catch {
      self.faults.append(error.message)
    }
    try Task.checkCancellation()
  }

  /// Reads the next chunk into a cursor.
  ///
  /// If the chunk cannot be read, this records the fault and skips the rest of the section.
  private mutating func readChunk(of cursor: inout Cursor) async throws {
    let isOfRegistry: Bool = self.archive.isOfHost && cursor.section.number == 0
    do throws(StorageError) {
      let (slices, rest) = try await self.archive.volume.run { [cursor] files in
        var rest: ArchiveSection = cursor.section
        let slices = try files.reading(cursor.path) {
          try rest.takeChunk(of: cursor.path, read: $1)
        }
        return (slices, rest)
      }
      cursor.section = rest
      cursor.entries = slices.flatMap { self.commands(in: $0, isOfRegistry: isOfRegistry) }[...]
    } catch {
      self.faults.append(error.message)
      cursor.section.bytes = 0..<0
    }
    try Task.checkCancellation()
  }

  private func commands(in slice: EntrySlice, isOfRegistry: Bool) -> [Entry] {
    let run: EntryRun = slice.chunk.run
    guard run.kind == .command, self.times.contains(run.timestamp) else { return [] }
    return (0..<slice.count).map { offset in
      let index: LogIndex = slice.first + offset
      let payload: ArraySlice<UInt8> = slice.payload(at: index)
      return Entry(
        index: index, time: run.timestamp, byteCount: payload.count,
        payload: ArchivedPayload(payload, isOfRegistry: isOfRegistry))
    }
  }

  /// Advances the position of an entry's log, and returns the write that the entry represents.
  ///
  /// Returns `nil` for a duplicate from an overlapping file, and for an entry that is not a write.
  private mutating func take(_ entry: Entry, of section: ArchiveSection) -> ArchivedWrite? {
    guard let position = self.positions[section.cluster], entry.index >= position.next else {
      return nil
    }
    let byteCount: Int = position.partBytes + entry.byteCount
    self.positions[section.cluster] = Position(
      next: entry.index.next, partBytes: entry.payload == .part ? byteCount : 0)
    switch entry.payload {
    case .write(let kind, let operation, let count):
      return ArchivedWrite(
        group: section.number == 0 ? nil : section.name, index: entry.index, time: entry.time,
        kind: kind, operation: operation, count: count, byteCount: byteCount)
    case .groupChange(let name, let operation) where name == self.group ?? name:
      return ArchivedWrite(
        group: name, index: nil, time: entry.time, kind: .group, operation: operation, count: 1,
        byteCount: byteCount)
    case .groupChange, .part, .other:
      return nil
    }
  }
}

extension ArchiveSection {
  /// A lower bound for the timestamps of the remaining entries, ignoring those that have none.
  var earliestTime: Timestamp { max(self.firstTime, self.previous?.time ?? .epoch) }
}
