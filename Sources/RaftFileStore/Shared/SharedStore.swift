package import Raft
internal import RaftCodec
internal import RaftConcurrency
package import RaftFiles

/// The logs and snapshots of many groups in one directory, with one writer and one sync for all.
///
/// A changed byte is corrected or becomes a gap, and other corruption of a record's body costs only
/// its group. A failed write or sync is final for all.
package final class SharedStore: Sendable {
  let log: SharedLog
  private let scrubber: Scrubber?
  private let isClosed = Guarded(false)
  /// The directories of former replicas that could not be removed yet.
  private let leftovers = Guarded<Set<String>>([])

  private var directory: LockedDirectory { self.log.directory }

  init(_ directory: LockedDirectory, _ configuration: FileStoreConfiguration)
    throws(StorageError)
  {
    self.log = try SharedLog(directory, configuration: configuration)
    let (log, writer) = (self.log, self.log.writer)
    self.scrubber = try configuration.scrubRate.map { (rate) throws(StorageError) in
      try Scrubber(
        rate: rate, segmentSize: configuration.segmentSize,
        next: { number in writer.withLock { $0?.log.syncedSegment(after: number) } },
        catalogs: {
          log.state.withLock { Array($0.groups.values) }.map {
            Scrubber.Catalog(group: $0.group, catalog: $0.catalog, directory: directory)
          }
        },
        isKnown: { log.isKnown($0, in: $1) })
    }
    log.state.withLock { [scrubber] in $0.scrubber = scrubber }
    self.scrubber?.allowRepairs { subject, error, isNew in
      guard isNew else { return }
      switch subject {
      case .segment(let number): _ = try? log.submit(.examine(number))
      case .snapshot(let group, let last):
        log.state.withLock { $0.groups[group] }?.note(.snapshot(last, error))
      }
    }
  }

  /// Opens or creates a directory, and reads the whole log.
  ///
  /// - Parameter sizeMax: The log is compacted when it has more bytes, and twice what is needed of
  ///   it.
  package static func open(
    directory: String, node: NodeID, sizeMax: Int, configuration: FileStoreConfiguration,
    fileSystem: any FileSystem = SystemFileSystem(), clock: any NodeClock = SystemClock()
  ) async throws(StorageError) -> SharedStore {
    let dir = try await LockedDirectory.open(
      directory, node: node, cluster: nil, fileSystem: fileSystem, configuration: configuration,
      isShared: true)
    let store = try SharedStore(dir, configuration)
    do throws(StorageError) {
      let withFiles = try await store.log.writing.run { () throws(StorageError) in
        try store.recover(configuration, sizeMax: sizeMax, clock: clock)
        return try store.removeStrayFiles()
      }
      for log in withFiles { try await log.snapshots.prepare() }
    } catch {
      await store.close()
      throw error
    }
    return store
  }

  /// The incarnation of the directory.
  package var incarnation: Incarnation { self.directory.identity.incarnation }

  /// The path of the directory.
  package var path: String { self.directory.layout.root }

  /// The logs of all groups.
  package var groups: [GroupLog] {
    self.log.state.withLock { Array($0.groups.values) }.sorted { $0.group < $1.group }
  }

  package var disk: DiskLedger { self.log.disk }

  /// Why no group should take more data now.
  package var shortage: StorageError? { self.log.shortage }

  /// A file of the log that the last ``probe()`` or a write did not find.
  package var missingFile: String? {
    self.log.state.withLock { $0.missingFile }
      ?? (self.log.failure.current?.kind == .missing ? self.directory.layout.log : nil)
  }

  package var hasFailed: Bool { self.log.failure.current != nil }

  /// Waits for a failure of the disk; `nil` if the task is cancelled.
  package func failure() async -> StorageError? { await self.log.failure.value() }

  /// Sets the functions that ask a group to shorten its log, and that report corruption which
  /// scrubbing finds or which belongs to no group.
  package func observe(
    requests: @escaping @Sendable (UInt64, LogRequest) -> Void,
    corruption: @escaping @Sendable (StorageError) -> Void
  ) {
    let earlier: [StorageError] = self.log.state.withLock { state in
      (state.ask, state.report) = (requests, corruption)
      return exchange(&state.findings, with: [])
    }
    for error in earlier { corruption(error) }
    self.scrubber?.report(to: corruption)
  }

  /// Adds an empty replica, durably; the group is above 0, and has none here.
  package func create(_ group: UInt64, named name: String, incarnation: Incarnation)
    async throws(StorageError) -> GroupLog
  {
    let state = ReplicaState(name: name, incarnation: incarnation)
    var index = GroupIndex()
    index.apply(.replica(state), at: .init(segment: 0, offset: 0, size: 0))
    let log = GroupLog(group, index, in: self.log)
    try await self.log.perform(.create(log, state))
    return log
  }

  /// Removes a replica with its files, durably.
  ///
  /// Later probes remove its bytes from the log; see `Erasure`.
  package func remove(_ log: GroupLog) async throws(StorageError) {
    await log.close()
    try await self.log.perform(.remove(log))
    log.snapshots.rejectWrites()
    await self.removeFiles(at: log.directory)
  }

  /// Whether files of former replicas could not be removed yet.
  package var hasLeftovers: Bool { self.leftovers.withLock { !$0.isEmpty } }

  /// Tries again to remove the files of former replicas; so does the next start.
  package func removeLeftovers() async {
    for path in self.leftovers.withLock({ $0 }) { await self.removeFiles(at: path) }
  }

  private func removeFiles(at path: String) async {
    do {
      try await self.directory.thread.run { () throws(StorageError) in try self.removeAll(path) }
      self.leftovers.withLock { _ = $0.remove(path) }
    } catch {
      self.leftovers.withLock { _ = $0.insert(path) }
    }
  }

  /// Writes the waiting commit marks and syncs; returns when the disk has shown that it works.
  ///
  /// Call it regularly: it also measures the disk, frees space, and ends a ``shortage``.
  package func probe() async throws(StorageError) { try await self.log.perform(.probe) }

  /// Writes the rest, ends the threads, and releases the directory.
  package func close() async {
    guard !self.isClosed.withLock({ exchange(&$0, with: true) }) else { return }
    await self.scrubber?.stop()
    await self.log.close()
    await self.directory.close()
  }

  // MARK: Starting

  private func recover(_ configuration: FileStoreConfiguration, sizeMax: Int, clock: any NodeClock)
    throws(StorageError)
  {
    let corrections = Guarded<[(UInt64, StorageError)]>([])
    let report: SegmentSurvey.Report = { group, error in
      corrections.withLock { $0.append((group, error)) }
    }
    self.directory.corrections.allow { [weak log] in log?.noteCorrection(0, $0) }
    var recovered = try self.directory.recoverLog(configuration, correcting: report)
    // Unlike that of a single group, this log frees one segment for each that it needs.
    recovered.directory.spareLimit = 2
    let files = recovered.segments.map(\.file)
    var indexes: [UInt64: GroupIndex] = [:]
    var hasRemoval = false
    for (position, file) in files.enumerated() {
      let isLast = position + 1 == files.count
      let end = isLast ? recovered.encoder.position : files[position + 1].header.previousEnd
      let survey = SegmentSurvey(segment: file, end: end, report: report)
      if try Self.replay(survey, into: &indexes) { hasRemoval = true }
      if !isLast { file.release() }
    }
    // They may have bytes of a replica whose record of removal is gone.
    try onDisk { () throws(FileError) in try recovered.directory.removeSurplus() }
    let writer = try LogWriter(
      recovered, segmentSize: configuration.segmentSize,
      reserve: self.directory.reserve)
    self.log.state.withLock { state in
      for file in files { state.segments[file.header.number] = file }
      for case (let group, var index) in indexes {
        index.check(in: self.directory.layout.log)
        state.groups[group] = GroupLog(group, index, in: self.log)
      }
    }
    for (group, error) in corrections.withLock({ $0 }) { self.log.noteCorrection(group, error) }
    // Through the last segment, since an earlier release may have reused spares after the removal.
    let erasure = Erasure(through: hasRemoval ? files[files.count - 1].header.number : 0)
    let compaction = Compaction(sizeMax: sizeMax, erasure: erasure, clock: clock)
    self.log.writer.withLock { $0 = (writer, compaction) }
  }

  /// Applies the records of a segment; returns whether one of them removes a replica.
  private static func replay(
    _ survey: SegmentSurvey, into indexes: inout [UInt64: GroupIndex]
  ) throws(StorageError) -> Bool {
    let (path, number) = (survey.segment.path, survey.segment.header.number)
    var hasRemoval = false
    try survey.run { (item) throws(CodecError) in
      switch item {
      case .hole(let hole):
        guard let header = hole.header, header.group != 0 else {
          throw GapReplay.unknown(at: hole.range.lowerBound)
        }
        let location = GroupIndex.Location(header, in: number)
        var index = indexes.removeValue(forKey: header.group) ?? GroupIndex()
        if let gap = hole.entries, hole.isVerified || index.state.expects(gap) {
          index.add(gap, at: location, .unreadable(path, at: [header.offset]))
        } else {
          index.markRecordLost(
            .corrupt(path, "the record at byte \(header.offset) cannot be read"), at: location)
        }
        indexes[header.group] = index
      case .record(let scanned):
        if try Self.apply(scanned, in: number, to: &indexes) { hasRemoval = true }
      }
    }
    return hasRemoval
  }

  /// Applies a record of a segment; returns whether it removes a replica.
  static func apply(
    _ scanned: ScannedRecord, in segment: UInt64, to indexes: inout [UInt64: GroupIndex]
  ) throws(CodecError) -> Bool {
    let (group, location) = (scanned.header.group, GroupIndex.Location(scanned.header, in: segment))
    guard group != 0 else { return false }
    guard scanned.kind != .entries else {
      indexes[group, default: GroupIndex()].add(try scanned.entryRun(), at: location)
      return false
    }
    let record = try scanned.record()
    indexes[group, default: GroupIndex()].apply(record, at: location)
    if record == .replica(nil) { indexes[group] = nil }
    return indexes[group] == nil
  }

  /// Removes the directories of former replicas; returns the groups that have one.
  private func removeStrayFiles() throws(StorageError) -> [GroupLog] {
    let (root, logs) = (self.directory.layout.snapshots, self.groups)
    let owners = Dictionary(uniqueKeysWithValues: logs.map { ($0.directory, $0) })
    var withFiles: [GroupLog] = []
    for name in try onDisk({ () throws(FileError) in try self.directory.fileSystem.names(in: root) }
    ) {
      let path = FilePath.joining(root, name)
      if let log = owners[path] {
        withFiles.append(log)
      } else if !logs.contains(where: { name.hasPrefix("\($0.group)-") && $0.identity == nil }) {
        try self.removeAll(path)
      }
    }
    return withFiles
  }

  private func removeAll(_ path: String) throws(StorageError) {
    let files = self.directory.fileSystem
    try onDisk { () throws(FileError) in
      guard try files.status(of: path) != nil else { return }
      try files.removeAll(path)
      // A registry that has lost history may give another replica the same directory.
      try files.syncDirectory(FilePath.parent(of: path))
    }
  }
}
