import Raft
import RaftCluster

/// A replica whose log is archived, as it was at the beginning of a round.
struct ArchivedReplica: Sendable {
  let number: UInt64
  let name: String
  let cluster: ClusterID
  let log: ArchivedLog
  let backUp: @Sendable (_ path: String, BackupVolume) async throws -> BackupInfo
  private let applied: LogID?
  private let purged: LogID?
  /// `nil` unless it leads.
  private let skipped: [LogIndex]?
  private let completeThrough: Timestamp?

  /// `nil` for a witness, and for a replica that has no cluster yet or has stopped.
  init?(
    _ server: RaftServer<some StateMachine>, number: UInt64 = 0, name: String = "",
    isEnding: Bool = false
  ) {
    (self.number, self.name, self.log) = (number, name, server.node.archivedLog)
    let (metrics, time) = self.log.progress(isEnding: isEnding)
    guard let cluster = metrics.cluster, metrics.role == .replica, metrics.failure == nil else {
      return nil
    }
    (self.cluster, self.completeThrough) = (cluster, time)
    (self.applied, self.purged) = (metrics.applied, metrics.purged)
    self.skipped =
      metrics.state == .leader
      ? metrics.effectiveMembership.membership?.skippedEntries.filter(\.value).keys.sorted() : nil
    self.backUp = { try await server.backUp(to: $0, on: $1) }
  }

  var isLeader: Bool { self.skipped != nil }
  /// The name of its group; `nil` for a server, and for the registry of a host.
  var group: String? { self.number == 0 ? nil : self.name }

  /// Adds the applied entries after the archive's end to a file, and moves that end.
  ///
  /// - Parameter isConnected: Whether the server has just reached a majority of its cluster.
  /// - Returns: Why some entries are left for now.
  /// - Throws: If the file cannot be written.
  func archive(after end: inout ArchiveSection?, to writer: inout ArchiveWriter, isConnected: Bool)
    async throws(StorageError) -> String?
  {
    guard let applied, applied.index.next >= self.purged.nextIndex else { return nil }
    // A new leader has not applied the whole log yet.
    guard end?.end ?? 0 <= applied.index.next else {
      let (metrics, time) = self.log.progress()
      return isConnected && time != nil && metrics.applied == applied
        ? ArchiveFailure.otherHistory : nil
    }
    var section =
      end
      ?? ArchiveSection(
        number: self.number, name: self.name, cluster: self.cluster,
        last: ArchiveMark(logID: applied))
    if let purged, end?.end ?? 0 <= purged.index {
      // What is known about the end before the gap must outlast the next file of ends.
      if let end { writer.table.sections.append(end) }
      section.last = ArchiveMark(logID: purged)
      (section.previous, section.missingBase) = (section.last, purged.index)
    }
    var obstacle: String?
    if section.start <= applied.index {
      obstacle = try await self.add(to: &section, through: applied.index, &writer)
    } else if section.last.logID != applied {
      obstacle = ArchiveFailure.otherHistory
    }
    guard section.previous != nil || !section.bytes.isEmpty else { return obstacle }
    if let completeThrough, isConnected, section.last.logID == applied {
      section.completeThrough = completeThrough
    } else if section.last.time != end?.last.time {
      section.completeThrough = .epoch
    }
    if !section.bytes.isEmpty { writer.table.sections.append(section) }
    end = section.withoutEntries
    return obstacle
  }

  private func add(
    to section: inout ArchiveSection, through last: LogIndex, _ writer: inout ArchiveWriter
  )
    async throws(StorageError) -> String?
  {
    let start = writer.byteCount
    var (next, link) = (section.start, section.previous)
    if let purged, link?.logID.index == purged.index, link.take()?.logID != purged {
      return ArchiveFailure.otherHistory
    }
    while next <= last {
      var slices: [EntrySlice]
      do {
        slices = try await self.log.entries(from: link?.logID.index ?? next, through: last)
      } catch {
        // The next round sees what was purged, and that a replica has stopped.
        return [.missing, .closed].contains(error.kind) ? nil : "\(error)"
      }
      if let link = link.take() {
        guard slices.first?.mark(at: link.logID.index).matches(link) == true else {
          return ArchiveFailure.otherHistory
        }
        slices = slices.compactMap { $0.clamped(from: next, through: last) }
        if slices.isEmpty { continue }
      }
      guard let newest = slices.last, slices[0].first == next else {
        return "the log lacks entry \(next)"
      }
      try await writer.add(slices)
      if section.firstTime == .epoch {
        section.firstTime = slices.lazy.map(\.chunk.run.timestamp).first { $0 != .epoch } ?? .epoch
      }
      section.skipped = self.skipped ?? []
      (section.last, section.bytes) = (newest.mark(at: newest.last), start..<writer.byteCount)
      next = section.end
    }
    return nil
  }
}
