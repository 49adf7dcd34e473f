import Raft
import RaftFiles

/// Delta-encodes a host's files of ends, so that idle groups do not enlarge them.
///
/// Each round must record that the logs of idle groups are still complete, which would take a
/// section for each of thousands of groups. Instead, a file usually refers to an earlier file with
/// all sections, its *baseline*. It gives one time for all logs that have not changed since, and
/// has sections only for the others. A new baseline is written once the sections of the deltas add
/// up to a quarter of the number of logs.
///
/// A decoded table never promises more than the ends that were encoded: times are only ever rounded
/// down.
struct EndEncoder: Sendable {
  /// Up to this number of logs, every file has all sections.
  private static let sectionCountMin: Int = 16
  /// How far an idle log's time may be from the median and still share the common time.
  ///
  /// The times differ because each group has its own clock.
  private static let tolerance: Duration = .milliseconds(250)

  private struct Baseline {
    let name: ArchiveName
    let sections: [ArchiveSection]
    /// The number of leading sections that belong to logs that the server led.
    let ledCount: Int
    /// The logs that the server has led at any time since the baseline.
    var led: Set<ClusterID>
    /// The total number of sections in the files that refer to this baseline.
    var repeatedCount: Int = 0
  }

  private var baseline: Baseline?
  /// The logs in the last encoded table.
  private var logs: [ClusterID] = []

  /// Returns whether the current baseline is among `files`, so that a new file may refer to it.
  func hasBaseline(among files: EndFiles) -> Bool {
    guard let baseline else { return false }
    return files[baseline.name] != nil
  }

  /// Encodes `ends` into `table`, as a delta if possible and otherwise as a new baseline.
  ///
  /// - Parameters:
  ///   - led: The logs that this server archives in this round.
  ///   - name: The name of the file that gets the table.
  mutating func encode(
    _ ends: [ClusterID: ArchiveSection], leading led: Set<ClusterID>, as name: ArchiveName,
    into table: inout ArchiveTable
  ) {
    // A delta cannot say that a log is gone. Buckets delete old files, so each scheduled backup
    // also starts a new baseline.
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

  /// The common time of the logs that have not changed, and the sections of the other logs that the
  /// server has led.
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
  /// Returns this table with the sections that it inherits from its baseline, `full`.
  ///
  /// If the baseline is missing, the result has only this table's own sections, which are still
  /// valid.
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

/// The tables of files of ends by file name, with baselines not yet resolved.
typealias EndFiles = [ArchiveName: ArchiveTable]

extension EndFiles {
  /// Returns the table of a file, including the sections that it inherits from its baseline.
  func resolved(_ name: ArchiveName) -> ArchiveTable? {
    self[name].map { $0.resolved(by: $0.baseline.flatMap { self[$0.name] }) }
  }

  /// Returns only the named files and their baselines.
  func including(_ names: some Sequence<ArchiveName>) -> EndFiles {
    let wanted = Set(names.flatMap { [$0, self[$0]?.baseline?.name ?? $0] })
    return self.filter { wanted.contains($0.key) }
  }

  /// Merges the files of a cluster into one end for each log.
  ///
  /// - Parameter limit: The latest plausible time. A later `completeThrough` comes from a clock
  ///   that has been set back since, and is discarded.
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
