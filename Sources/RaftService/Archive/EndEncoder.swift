import Raft
import RaftFiles

/// Keeps a host's files of ends short, so that idle groups cost a round nothing.
///
/// Each round must say that the logs of idle groups are still complete. So a file usually names an earlier one with
/// all sections as its *baseline*, gives one time for the logs that have not changed since, and has sections only
/// for the others. When the repeated sections add up to a part of the baseline, a new baseline is cheaper.
///
/// A resolved table never promises more than the ends that were encoded: times are only ever rounded down.
struct EndEncoder: Sendable {
  /// With so few logs, each file has all sections.
  private static let sectionCountMin: Int = 16
  /// How far the time of a log may be from the usual one; each group has a clock of its own.
  private static let tolerance: Duration = .milliseconds(250)

  private struct Baseline {
    let name: ArchiveName
    let sections: [ArchiveSection]
    /// The first so many sections are those of the logs that the server led.
    let ledCount: Int
    /// The logs that the server has led since.
    var led: Set<ClusterID>
    /// How many sections the files since then have had.
    var repeatedCount: Int = 0
  }

  private var baseline: Baseline?
  /// The logs in the last table.
  private var logs: [ClusterID] = []

  /// Whether the file that later ones would refer to is still there.
  func hasBaseline(among files: EndFiles) -> Bool {
    guard let baseline else { return false }
    return files[baseline.name] != nil
  }

  /// Fills the table of the file with this name.
  mutating func encode(
    _ ends: [ClusterID: ArchiveSection], leading led: Set<ClusterID>, as name: ArchiveName,
    into table: inout ArchiveTable
  ) {
    // A table with a baseline cannot say that a log is gone. A bucket deletes old files, so each backup begins a
    // new baseline.
    let mayRefer: Bool =
      ends.count > Self.sectionCountMin && self.baseline?.name.number == name.number
      && self.logs.allSatisfy { ends[$0] != nil }
    self.logs = Array(ends.keys)
    if mayRefer, var baseline = exchange(&self.baseline, with: nil) {
      baseline.led.formUnion(led)
      let (time, changed) = Self.changes(in: ends, since: baseline)
      baseline.repeatedCount += changed.count
      if baseline.repeatedCount <= ends.count / 4 {
        table.sections = changed.sorted { $0.number < $1.number }
        table.baseline = .init(name: baseline.name, count: baseline.ledCount, completeThrough: time)
        self.baseline = baseline
        return
      }
    }
    let sorted: [ArchiveSection] = ends.values.sorted { $0.number < $1.number }
    let own: [ArchiveSection] = sorted.filter { led.contains($0.cluster) }
    table.sections = own + sorted.filter { !led.contains($0.cluster) }
    self.baseline = Baseline(name: name, sections: table.sections, ledCount: own.count, led: led)
  }

  /// The common time of the logs that have not changed, and the sections of the other logs that the server has led.
  private static func changes(in ends: [ClusterID: ArchiveSection], since baseline: Baseline)
    -> (time: Timestamp, changed: [ArchiveSection])
  {
    var idle: [ClusterID: Timestamp] = [:]
    for var section in baseline.sections.prefix(baseline.ledCount) {
      guard let end = ends[section.cluster] else { continue }
      section.completeThrough = end.completeThrough
      if section == end { idle[end.cluster] = end.completeThrough }
    }
    let times: [Timestamp] = idle.values.sorted()
    let median: Timestamp = times.isEmpty ? .epoch : times[times.count / 2]
    idle = idle.filter { max($0.value, median) - min($0.value, median) <= Self.tolerance }
    let changed: [ArchiveSection] = baseline.led.compactMap { idle[$0] == nil ? ends[$0] : nil }
    return (idle.values.min() ?? .epoch, changed)
  }
}

extension ArchiveTable {
  /// The table with the sections that it takes from its baseline; without that file, its own are still true.
  func resolved(by full: ArchiveTable?) -> ArchiveTable {
    guard let baseline else { return self }
    var table: ArchiveTable = self
    table.baseline = nil
    guard let full, full.cluster == self.cluster, full.baseline == nil else { return table }
    let own = Set(self.sections.map(\.cluster))
    for (position, var section) in full.sections.enumerated() where !own.contains(section.cluster) {
      if position < baseline.count { section.completeThrough = baseline.completeThrough }
      table.sections.append(section)
    }
    return table
  }
}

extension FileSystem {
  /// Reads a file of ends, with the sections of its baseline.
  func endTable(at path: String) throws -> ArchiveTable {
    let table: ArchiveTable = try self.archiveTable(at: path)
    guard let name = table.baseline?.name else { return table }
    do {
      return table.resolved(by: try self.archiveTable(at: name.path(in: FilePath.parent(of: path))))
    } catch let error as FileError where error.code == .notFound {
      return table.resolved(by: nil)
    }
  }
}

/// Files of ends as they were written, by their names.
typealias EndFiles = [ArchiveName: ArchiveTable]

extension EndFiles {
  /// The table of a file, with the sections of its baseline.
  func resolved(_ name: ArchiveName) -> ArchiveTable? {
    self[name].map { $0.resolved(by: $0.baseline.flatMap { self[$0.name] }) }
  }

  /// These files and their baselines.
  func including(_ names: some Sequence<ArchiveName>) -> EndFiles {
    let wanted = Set(names.flatMap { [$0, self[$0]?.baseline?.name ?? $0] })
    return self.filter { wanted.contains($0.key) }
  }

  /// What the files of a cluster together say about where its logs end.
  ///
  /// - Parameter limit: A later time is from clocks that were set back since, and must not be passed on.
  func ends(of cluster: ClusterID, notAfter limit: Timestamp) -> [ClusterID: ArchiveSection] {
    var ends: [ClusterID: ArchiveSection] = [:]
    for (name, table) in self where table.cluster == cluster {
      for var end in self.resolved(name)?.sections ?? [] {
        if end.completeThrough > limit { end.completeThrough = .epoch }
        ends[end.cluster] = ends[end.cluster]?.merged(with: end) ?? end
      }
    }
    return ends
  }
}
