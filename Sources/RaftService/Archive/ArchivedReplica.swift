import Raft
import RaftCluster

/// A view of one replica for the archiver, with its positions as of the start of a round.
///
/// It erases the type of the state machine, so that a server, a registry and a host's groups are
/// archived alike. Only applied entries are archived. Before it continues an archive, the replica
/// checks that the last archived entry matches its own log, so that the entries of a diverged copy
/// are never appended to it.
struct ArchivedReplica: Sendable {
  /// The result of reading entries.
  enum Reading {
    /// A prefix of the requested entries.
    case entries([EntrySlice])
    /// The entries were purged or the replica has stopped, which the next round handles.
    case unavailable
    /// The entries cannot be archived, for a reason to report.
    case obstacle(String)
  }

  /// A function that reads entries from `first` on, after checking that the log matches `previous`,
  /// if that is given.
  typealias Source = (_ first: LogIndex, _ previous: ArchiveMark?) async -> Reading

  /// The group's number, or 0 for a standalone server or a registry.
  let number: UInt64
  let name: String
  let cluster: ClusterID
  let log: ArchivedLog
  let isLeader: Bool
  let backUp: @Sendable (_ path: String, BackupVolume) async throws -> BackupInfo
  private let applied: LogID?
  private let purged: LogID?
  private let membership: Membership?
  /// On a leader, a time that no command after `applied` will have or precede.
  private let completeThrough: Timestamp?

  /// Captures the current positions of a replica.
  ///
  /// Returns `nil` for a witness, and for a replica that has no cluster yet or has failed.
  ///
  /// - Parameter isEnding: Whether the group is being removed, so that its log is complete through
  ///   the present.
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

  /// The name of the group, or `nil` for a standalone server or a registry.
  var group: String? { self.number == 0 ? nil : self.name }

  /// Returns whether the local log has the entry that follows `end`, and has applied it.
  func continues(_ end: ArchiveSection?) -> Bool {
    let next: LogIndex = end?.end ?? 0
    return self.purged.nextIndex <= next && next < self.applied.nextIndex
  }

  /// Writes the applied entries after `end` to an archive file, and advances `end`.
  ///
  /// Entries that were purged here are fetched from peers. If no peer has them, the log gets a gap
  /// and is marked as needing a base.
  ///
  /// - Parameters:
  ///   - isConnected: Whether the server has just reached a majority of its cluster.
  ///   - peers: The source for entries that this replica lacks, as after it installed a snapshot.
  ///   - skipsEntries: Whether to leave a gap instead, since the entries do not fit the volume.
  /// - Returns: The reason to report if some entries cannot be archived, or else `nil`.
  /// - Throws: `StorageError` if the file cannot be written.
  func archive(
    after end: inout ArchiveSection?, to writer: inout ArchiveWriter, isConnected: Bool,
    peers: PeerLogs, skipsEntries: Bool
  ) async throws(StorageError) -> String? {
    guard let applied, applied.index.next >= self.purged.nextIndex else { return nil }
    // The archive may be ahead of a new leader that has not applied its whole log yet. Only for a
    // leader that has caught up does this show a diverged history.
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
      // The next file of ends will forget the end before the gap, so keep it in this file.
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

  /// Returns a prefix of the entries that a peer asks for.
  ///
  /// Returns `nil` unless they are applied here and the preceding entry matches the peer's.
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

  /// Reads a prefix of the entries from `first` through `last`, after checking `previous` against
  /// the local log.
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

  /// Extends a section through `last` with as many entries as the other replicas have.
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

  /// Extends a section through `last` with entries from `source`, and returns any obstacle that
  /// stopped it.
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
