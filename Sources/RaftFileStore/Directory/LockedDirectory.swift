internal import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

/// The open and locked directory of a file store.
final class LockedDirectory: Sendable {
  let layout: DirectoryLayout
  let fileSystem: any FileSystem
  /// The content of the identity file when the directory was opened.
  let identity: DirectoryIdentity
  /// The thread that opens the directory and later serves the snapshots.
  let thread: WorkerThread
  let corrections: Corrections
  let reserve: DiskReserve
  /// After how many more calls ``measureDataIfDue()`` does so.
  private let dataPause = Guarded(0)
  private let lock: (any FileLock)?
  private let expectedCluster: ClusterID?

  /// The directory of the log's segments, with these settings.
  func segments(_ configuration: FileStoreConfiguration) -> SegmentDirectory {
    SegmentDirectory(
      layout: self.layout, fileSystem: self.fileSystem, node: self.identity.node,
      incarnation: self.identity.incarnation, allocation: configuration.segmentAllocation,
      segmentSize: configuration.segmentSize)
  }

  private init(
    _ opened: DirectoryOpening.Opened, layout: DirectoryLayout, fileSystem: any FileSystem,
    cluster: ClusterID?, thread: WorkerThread, corrections: Corrections, reserve: DiskReserve
  ) {
    self.reserve = reserve
    self.layout = layout
    self.fileSystem = fileSystem
    self.identity = opened.identity
    self.corrections = corrections
    self.lock = opened.lock
    self.expectedCluster = cluster
    self.thread = thread
  }

  /// Takes a directory that is only read.
  convenience init(
    viewing layout: DirectoryLayout, _ fileSystem: any FileSystem, _ identity: DirectoryIdentity,
    _ lock: (any FileLock)?
  ) throws(StorageError) {
    self.init(
      .init(lock: lock, identity: identity), layout: layout, fileSystem: fileSystem, cluster: nil,
      thread: try WorkerThread(name: "raft-snapshots"),
      corrections: Corrections(on: fileSystem, areAllowed: false),
      reserve: DiskReserve(layout, fileSystem, size: 0))
  }

  /// Opens or creates the directory.
  static func open(
    _ directory: String, node: NodeID, cluster: ClusterID?, fileSystem: any FileSystem,
    configuration: FileStoreConfiguration, isShared: Bool = false
  ) async throws(StorageError) -> LockedDirectory {
    let (layout, fileSystem) = (
      DirectoryLayout(root: directory), fileSystem.waitingForDescriptors(true)
    )
    let reserve = DiskReserve(layout, fileSystem, size: configuration.reserveSize)
    let opening = DirectoryOpening(
      layout: layout, fileSystem: fileSystem, node: node, cluster: cluster,
      configuration: configuration, reserve: reserve, isShared: isShared)
    let thread = try WorkerThread(name: "raft-snapshots")
    let opened = try await thread.run { () throws(StorageError) in try opening.open() }
    let corrections = Corrections(on: fileSystem, areAllowed: opening.corrects)
    if opened.isCorrected {
      corrections.note(.restored("\(layout.identity) was corrupt or missing"))
    }
    return LockedDirectory(
      opened, layout: layout, fileSystem: fileSystem, cluster: cluster, thread: thread,
      corrections: corrections, reserve: reserve)
  }

  /// Reads the log; blocks.
  func recoverLog(
    _ configuration: FileStoreConfiguration, correcting report: SegmentSurvey.Report?
  ) throws(StorageError) -> RecoveredLog {
    let recovery = LogRecovery(
      directory: self.segments(configuration), identity: self.identity,
      reserve: self.reserve, report: report)
    var recovered = try recovery.run()
    let own = recovered.state.cluster
    if let cluster = self.identity.cluster {
      guard let own, cluster.admits(own) else {
        throw .corrupt(
          self.layout.log,
          "it belongs to \(own.map { "cluster \($0)" } ?? "no cluster"), the node to \(cluster)")
      }
    }
    if let cluster = self.expectedCluster, let own {
      try DirectoryOpening.check(own, isAdmittedTo: cluster, in: self.layout)
    }
    // The log is synced before the identity file, so it may name a cluster that the file does not.
    if own != self.identity.cluster {
      recovered.identity.cluster = own
      try onDisk { () throws(FileError) in
        try self.reserve.retryingIfFull { () throws(FileError) in
          try self.fileSystem.replaceFile(
            at: self.layout.identity, with: recovered.identity.encoded)
        }
      }
    }
    return recovered
  }

  /// Adds up the sizes of all files on the snapshots' thread; the more there are, the more calls it skips.
  func measureDataIfDue() {
    let isDue = self.dataPause.withLock { pause in
      pause = pause == 0 ? .max : pause - 1
      return pause == .max
    }
    guard isDue else { return }
    _ = self.thread.submit {
      let usage = self.fileSystem.waitingForDescriptors(false).usage(of: self.layout.root)
      self.reserve.ledger.update { $0.dataSize = usage.byteCount }
      self.dataPause.withLock { $0 = max(4, usage.fileCount / 100) }
    }
  }

  /// Finishes the work on snapshots and releases the directory.
  func close() async {
    await self.thread.stop()
    self.lock?.release()
  }
}
