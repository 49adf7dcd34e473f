package import Raft
internal import RaftCodec
internal import RaftConcurrency
package import RaftFiles

/// The logs and snapshots of many groups in one directory, with one writer and one sync for all.
///
/// Corruption of a record's body costs only its group. A failed write or sync is final for all.
package final class SharedStore: Sendable {
  private let log: SharedLog
  private let scrubber: Scrubber?
  private let isClosed = Guarded(false)
  /// The directories of former replicas that could not be removed yet.
  private let leftovers = Guarded<[String]>([])

  private var directory: LockedDirectory { self.log.directory }

  private init(_ directory: LockedDirectory, _ configuration: FileStoreConfiguration)
    throws(StorageError)
  {
    self.log = try SharedLog(directory, configuration: configuration)
    let writer = self.log.writer
    self.scrubber = try configuration.scrubRate.map { (rate) throws(StorageError) in
      try Scrubber(
        rate: rate, next: { number in writer.withLock { $0?.log.completeSegment(after: number) } },
        snapshot: { nil })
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

  /// The logs of all groups.
  package var groups: [GroupLog] {
    self.log.state.withLock { Array($0.groups.values) }.sorted { $0.group < $1.group }
  }

  /// Why no group should take commands now.
  package var shortage: StorageError? { self.log.shortage }

  package var hasFailed: Bool { self.log.failure.current != nil }

  /// Waits for a failure of the disk; `nil` if the task is cancelled.
  package func failure() async -> StorageError? { await self.log.failure.value() }

  /// Sets the functions that ask a group to shorten its log, and that report corruption which
  /// scrubbing finds.
  package func observe(
    requests: @escaping @Sendable (UInt64, LogRequest) -> Void,
    corruption: @escaping @Sendable (StorageError) -> Void
  ) {
    self.log.state.withLock { $0.ask = requests }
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

  /// Tries again to remove the files of former replicas; so does the next start.
  package func removeLeftovers() async {
    for path in self.leftovers.withLock({ exchange(&$0, with: []) }) {
      await self.removeFiles(at: path)
    }
  }

  private func removeFiles(at path: String) async {
    do {
      try await self.directory.thread.run { () throws(StorageError) in try self.removeAll(path) }
    } catch {
      self.leftovers.withLock { $0.append(path) }
    }
  }

  /// Writes the waiting commit marks and syncs; returns when the disk has shown that it works.
  ///
  /// Call it regularly: it also frees space, and ends a ``shortage``.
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
    var recovered = try self.directory.recoverLog(configuration)
    // Unlike that of a single group, this log frees one segment for each that it needs.
    recovered.directory.spareLimit = 2
    let files = recovered.segments.map(\.file)
    let first = recovered.state.committed?.index.rawValue ?? 1
    guard files[0].header.number <= first else {
      throw .corrupt(
        self.directory.layout.log, "its file \(self.directory.layout.segment(first)) is missing")
    }
    var indexes: [UInt64: GroupIndex] = [:]
    var hasRemoval = false
    for (position, file) in files.enumerated() {
      let isLast = position + 1 == files.count
      let end = isLast ? recovered.encoder.position : files[position + 1].header.previousEnd
      if try Self.replay(file, through: end, into: &indexes) { hasRemoval = true }
      if !isLast { file.release() }
    }
    // They may have bytes of a replica whose record of removal is gone.
    try onDisk { () throws(FileError) in try recovered.directory.removeSurplus() }
    let writer = try LogWriter(
      recovered, segmentSize: configuration.segmentSize,
      reserve: self.directory.reserve(configuration),
      freeSpace: self.log.freeSpace)
    self.log.state.withLock { state in
      for file in files { state.segments[file.header.number] = file }
      for case (let group, var index) in indexes {
        index.check(in: self.directory.layout.log)
        state.groups[group] = GroupLog(group, index, in: self.log)
      }
    }
    // Through the last segment, since an earlier release may have reused spares after the removal.
    let erasure = Erasure(through: hasRemoval ? files[files.count - 1].header.number : 0)
    let compaction = Compaction(sizeMax: sizeMax, erasure: erasure, clock: clock)
    self.log.writer.withLock { $0 = (writer, compaction) }
  }

  /// Applies the records of a segment; returns whether one of them removes a replica.
  private static func replay(
    _ file: SegmentFile, through end: SegmentPosition?, into indexes: inout [UInt64: GroupIndex]
  ) throws(StorageError) -> Bool {
    func index(_ header: RecordHeader) -> GroupIndex.Location {
      .init(segment: file.header.number, offset: header.offset, size: header.recordLength)
    }
    let found = Guarded(exchange(&indexes, with: [:]))
    let hasRemoval = Guarded(false)
    defer { indexes = found.withLock { $0 } }
    let verdict = try SegmentScan.run(file, through: end) { header in
      let error = StorageError.corrupt(
        file.path, "the record at byte \(header.offset) cannot be read")
      found.withLock {
        $0[header.group, default: GroupIndex()].markRecordLost(error, at: index(header))
      }
      return header.group != 0
    } _: { (scanned) throws(CodecError) in
      let (group, index) = (scanned.header.group, index(scanned.header))
      guard group != 0 else { return }
      guard scanned.kind != .entries else {
        let run = try scanned.entryRun()
        return found.withLock { $0[group, default: GroupIndex()].add(run, at: index) }
      }
      let record = try scanned.record()
      guard record != .replica(nil) else {
        hasRemoval.withLock { $0 = true }
        return found.withLock { $0[group] = nil }
      }
      found.withLock { $0[group, default: GroupIndex()].apply(record, at: index) }
    }
    _ = try SegmentScan.end(of: file, verdict, after: nil)
    return hasRemoval.withLock { $0 }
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
    try onDisk { () throws(FileError) in try self.directory.fileSystem.removeAll(path) }
  }
}
