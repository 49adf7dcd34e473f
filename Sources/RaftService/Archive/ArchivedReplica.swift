import Raft
import RaftCluster

/// A replica whose log is archived, as it was at the beginning of a round.
struct ArchivedReplica: Sendable {
  /// The result of reading entries.
  enum Reading {
    /// Some entries, from the first that was asked for on.
    case entries([EntrySlice])
    /// They are purged, or the replica has stopped; the next round sees that.
    case unavailable
    case obstacle(String)
  }

  /// Reads entries from an index on, after checking the entry before them if that is given.
  typealias Source = (_ first: LogIndex, _ previous: ArchiveMark?) async -> Reading

  let number: UInt64
  let name: String
  let cluster: ClusterID
  let log: ArchivedLog
  let isLeader: Bool
  let backUp: @Sendable (_ path: String, BackupVolume) async throws -> BackupInfo
  private let applied: LogID?
  private let purged: LogID?
  private let membership: Membership?
  private let completeThrough: Timestamp?

  /// `nil` for a witness, and for a replica that has no cluster yet or has stopped.
  init?(
    _ server: RaftServer<some StateMachine>, number: UInt64 = 0, name: String = "",
    isEnding: Bool = false
  ) {
    self.number = number
    self.name = name
    self.log = server.node.archivedLog
    let (metrics, time) = self.log.progress(isEnding: isEnding)
    guard let cluster = metrics.cluster, metrics.role == .replica, metrics.failure == nil else {
      return nil
    }
    self.cluster = cluster
    self.isLeader = metrics.state == .leader && metrics.effectiveMembership.membership != nil
    self.completeThrough = self.isLeader ? time : nil
    self.applied = metrics.applied
    self.purged = metrics.purged
    self.membership = metrics.effectiveMembership.membership
    self.backUp = { try await server.backUp(to: $0, on: $1) }
  }

  /// The name of its group; `nil` for a server, and for the registry of a host.
  var group: String? { self.number == 0 ? nil : self.name }

  /// Whether its own log continues the archive by at least one applied entry.
  func continues(_ end: ArchiveSection?) -> Bool {
    let next: LogIndex = end?.end ?? 0
    return self.purged.nextIndex <= next && next < self.applied.nextIndex
  }

  /// Adds the applied entries after the archive's end to a file, and moves that end.
  ///
  /// - Parameters:
  ///   - isConnected: Whether the server has just reached a majority of its cluster.
  ///   - peers: Has the entries that this replica lacks, as after it was filled from a snapshot.
  ///   - skipsEntries: Whether to leave a gap instead, since the entries do not fit the volume.
  /// - Returns: Why some entries are left for now.
  /// - Throws: If the file cannot be written.
  func archive(
    after end: inout ArchiveSection?, to writer: inout ArchiveWriter, isConnected: Bool,
    peers: PeerLogs, skipsEntries: Bool
  ) async throws(StorageError) -> String? {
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
    let lastMissing: LogID? = skipsEntries ? applied : self.purged
    if let lastMissing, !skipsEntries, section.start <= lastMissing.index {
      try await self.add(to: &section, through: lastMissing.index, from: peers, &writer)
    }
    if let lastMissing, section.next <= lastMissing.index {
      // What is known about the end before the gap must outlast the next file of ends.
      if end != nil || !section.bytes.isEmpty { writer.table.sections.append(section) }
      section.last = ArchiveMark(logID: lastMissing)
      section = section.withoutEntries
      section.missingBase = lastMissing.index
    }
    var obstacle: String?
    if section.next <= applied.index {
      obstacle = try await self.add(to: &section, through: applied.index, &writer) {
        await self.entries(from: $0, after: $1, through: applied.index)
      }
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

  /// The first of the entries that a peer asks for; `nil` unless they are applied here, and of the same history.
  func entries(for wanted: ArchiveCall.Entries) async -> [EntrySlice]? {
    guard wanted.log == self.cluster, let applied, wanted.first >= self.purged.nextIndex,
      wanted.first <= min(wanted.last, applied.index),
      wanted.previous.map({ $0.index == wanted.first.previous }) ?? true
    else { return nil }
    let previous = wanted.previous.map { ArchiveMark(logID: $0, time: wanted.previousTime) }
    let reading: Reading = await self.entries(
      from: wanted.first, after: previous, through: min(wanted.last, applied.index))
    guard case .entries(let slices) = reading else { return nil }
    return slices
  }

  private func entries(from first: LogIndex, after previous: ArchiveMark?, through last: LogIndex)
    async -> Reading
  {
    var link: ArchiveMark? = previous
    if let purged, link?.logID.index == purged.index, link.take()?.logID != purged {
      return .obstacle(ArchiveFailure.otherHistory)
    }
    var slices: [EntrySlice]
    do {
      slices = try await self.log.entries(from: link?.logID.index ?? first, through: last)
    } catch {
      return [.missing, .closed].contains(error.kind) ? .unavailable : .obstacle("\(error)")
    }
    if let link {
      guard slices.first?.mark(at: link.logID.index).matches(link) == true else {
        return .obstacle(ArchiveFailure.otherHistory)
      }
      slices = slices.compactMap { $0.clamped(from: first, through: last) }
      if slices.isEmpty { return await self.entries(from: first, after: nil, through: last) }
    }
    return slices.first?.first == first
      ? .entries(slices) : .obstacle("the log lacks entry \(first)")
  }

  /// Adds as many of the entries as the other replicas have.
  private func add(
    to section: inout ArchiveSection, through last: LogIndex, from peers: PeerLogs,
    _ writer: inout ArchiveWriter
  ) async throws(StorageError) {
    for peer in self.membership?.members ?? [] where section.next <= last {
      _ = try await self.add(to: &section, through: last, &writer) { first, previous in
        let wanted = ArchiveCall.Entries(
          group: self.number, log: self.cluster, first: first, last: last,
          previous: previous?.logID, previousTime: previous?.time ?? .epoch)
        return await peers.entries(wanted, of: peer.id).map(Reading.entries) ?? .unavailable
      }
    }
  }

  /// Continues a section, and returns why it ends before the last entry.
  private func add(
    to section: inout ArchiveSection, through last: LogIndex, _ writer: inout ArchiveWriter,
    from source: Source
  ) async throws(StorageError) -> String? {
    let start: Int = section.bytes.isEmpty ? writer.byteCount : section.bytes.lowerBound
    var link: ArchiveMark? = section.bytes.isEmpty ? section.previous : section.last
    while section.next <= last {
      let slices: [EntrySlice]
      switch await source(section.next, link.take()) {
      case .entries(let entries): slices = entries
      case .unavailable: return nil
      case .obstacle(let reason): return reason
      }
      guard let newest = slices.last else { return nil }
      try await writer.add(slices)
      if section.firstTime == .epoch {
        section.firstTime = slices.lazy.map(\.chunk.run.timestamp).first { $0 != .epoch } ?? .epoch
      }
      section.skipped = self.membership?.skippedEntries.filter(\.value).keys.sorted() ?? []
      section.last = newest.mark(at: newest.last)
      section.bytes = start..<writer.byteCount
    }
    return nil
  }
}

extension ArchiveSection {
  /// The index of the next entry of a section that is being written.
  fileprivate var next: LogIndex { self.bytes.isEmpty ? self.start : self.end }
}
