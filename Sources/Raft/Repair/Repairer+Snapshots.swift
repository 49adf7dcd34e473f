import RaftConcurrency

// Checks the node's own snapshot, and fetches that of a peer.
extension Repairer {
  /// The newest snapshot that is not known to be corrupt.
  func latestSnapshot() async throws(StorageError) -> (any StoredSnapshot)? {
    do { return try await self.core.snapshotStore.latest() } catch {
      guard error.kind == .corrupted, self.store != nil else { throw error }
      if self.state.withLock({ $0.corruptSnapshot }) == nil {
        self.note(.snapshot(self.store?.bounds.purged ?? LogID(term: 0, node: 0, index: 0), error))
      }
      return nil
    }
  }

  /// Reads the newest snapshots until one is intact.
  func intactSnapshot() async throws(StorageError) -> (any StoredSnapshot)? {
    // A store need not set snapshots aside.
    for _ in 0..<16 {
      guard let snapshot = try await self.latestSnapshot() else { return nil }
      guard try await self.core.isCorrupt(snapshot) else { return snapshot }
      await self.setAside(snapshot)
    }
    throw self.failure(toRepair: "a snapshot")
  }

  func setAside(_ snapshot: any StoredSnapshot) async {
    self.state.withLock {
      $0.setAsideMembership = $0.setAsideMembership ?? snapshot.meta.membership.membership
    }
    await self.core.snapshotStore.setAside(snapshot)
  }

  /// Stores a peer's snapshot; returns what the peers said if none has one with this index.
  func fetchSnapshot(including index: LogIndex, from peers: [RepairOptions.Peer])
    async throws(StorageError) -> GapSurvey?
  {
    try await self.survey(
      peers, for: .snapshot(including: index, offset: 0),
      within: self.core.configuration.snapshotPauseMax
    ) { (response, peer) throws(StorageError) in
      guard let (meta, piece) = response.snapshot, meta.lastLogID.index >= index else {
        return false
      }
      // Otherwise the node could follow an earlier leader, whose entries contradict the snapshot.
      let rule = meta.membership.membership?.terms.leadershipRule ?? .manyPerTerm
      try await self.adopt(Vote(leader: meta.lastLogID.leader, isCommitted: true), by: rule)
      try await self.adopt(response.vote, by: rule)
      guard try await self.receive(meta, beginningWith: piece, from: peer) != nil else {
        return false
      }
      self.state.withLock {
        if $0.corruptSnapshot.nextIndex <= meta.lastLogID.index.next { $0.corruptSnapshot = nil }
      }
      self.didRepair(
        "the snapshot through entry \(meta.lastLogID)", by: "fetched from node \(response.node)",
        byteCount: Int(clamping: meta.byteCount))
      return true
    }
  }

  /// Fetches the rest of a peer's snapshot, and stores it; `nil` if the transfer fails.
  func receive(_ meta: SnapshotMeta, beginningWith piece: [UInt8], from peer: RepairOptions.Peer)
    async throws(StorageError) -> (any StoredSnapshot)?
  {
    let writer = try await self.core.beginSnapshot(announcedAs: meta)
    do throws(StorageError) {
      try await self.copy(meta, beginningWith: piece, from: peer, to: writer)
      return try await writer.commit()
    } catch {
      await writer.abandon()
      guard error.kind == .corrupted || error.kind == .missing else { throw error }
      return nil
    }
  }

  private func copy(
    _ meta: SnapshotMeta, beginningWith first: [UInt8], from peer: RepairOptions.Peer,
    to writer: any SnapshotWriter
  ) async throws(StorageError) {
    var offset = UInt64(first.count)
    if offset > 0 { try await writer.write(first) }
    while offset < meta.byteCount {
      let response = try? await self.ask(
        peer, for: .snapshot(including: meta.lastLogID.index, offset: offset),
        within: self.core.configuration.snapshotPauseMax)
      guard let (sent, piece) = response?.snapshot, sent == meta, !piece.isEmpty else {
        throw StorageError(.missing, "the transfer was interrupted")
      }
      try await writer.write(piece)
      offset += UInt64(piece.count)
    }
  }

  /// Stores a vote if it is later than the node's.
  private func adopt(_ vote: Vote, by rule: LeadershipRule) async throws(StorageError) {
    let own = self.state.withLock { $0.stored?.vote } ?? .initial
    guard vote != own, rule.allows(vote, after: own) else {
      return
    }
    try await self.core.logStore.saveDurably(vote)
    self.state.withLock { $0.stored?.vote = vote }
  }
}

extension RaftCore {
  /// Reads a whole snapshot.
  func isCorrupt(_ snapshot: any StoredSnapshot) async throws(StorageError) -> Bool {
    do {
      let reader = try await self.read(snapshot)
      while try await reader.next() != nil {}
      return false
    } catch {
      guard error.kind == .corrupted else { throw error }
      return true
    }
  }

  /// Opens a snapshot; a stored one is replaced if the reader finds it corrupt.
  func read(_ snapshot: any StoredSnapshot) async throws(StorageError) -> any SnapshotReader {
    let (reader, logID) = (try await snapshot.read(), snapshot.meta.lastLogID)
    guard let repairer, !(snapshot is FrozenSnapshot) else { return reader }
    return ReportingReader(reader) { [weak repairer] in repairer?.note(.snapshot(logID, $0)) }
  }
}

/// Reports the corruption that another reader finds.
private final class ReportingReader: SnapshotReader {
  private let base: any SnapshotReader
  private let report: @Sendable (StorageError) -> Void

  init(_ base: any SnapshotReader, report: @escaping @Sendable (StorageError) -> Void) {
    (self.base, self.report) = (base, report)
  }

  func next() async throws(StorageError) -> [UInt8]? {
    do { return try await self.base.next() } catch {
      if error.kind == .corrupted { self.report(error) }
      throw error
    }
  }
}
