internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Locks a directory, then creates the store in it or checks the existing one; blocks.
struct DirectoryOpening: Sendable {
  /// The result.
  struct Opened: Sendable {
    let lock: (any FileLock)?
    let identity: DirectoryIdentity
    var isCorrected = false
  }

  let layout: DirectoryLayout
  let fileSystem: any FileSystem
  let node: NodeID
  let cluster: ClusterID?
  let configuration: FileStoreConfiguration
  let reserve: DiskReserve
  var isShared = false

  /// Locks the directory, and creates the store if there is none or it is incomplete.
  func open() throws(StorageError) -> Opened {
    let lock = try onDisk { () throws(FileError) in
      try self.fileSystem.createDirectoryDurably(self.layout.root)
      return try self.fileSystem.lock(self.layout.lock)
    }
    let isCorrected = try self.correctIdentity()
    let found = try DirectoryIdentity.read(
      in: self.layout, self.fileSystem, isShared: self.isShared)
    if found == nil { try self.expectNoLog() }
    if let found { try self.check(found) }
    guard let found, found.stage == .ready else {
      return Opened(lock: lock, identity: try self.make(found?.incarnation))
    }
    // An earlier process may have failed to sync this file. All later writes rely on it, so write
    // it again.
    try self.write(found)
    // Some programs copy no empty directories.
    if self.fileSystem.lacks(self.layout.snapshots) {
      try onDisk { () throws(FileError) in
        try self.fileSystem.createDirectoryDurably(self.layout.snapshots)
      }
    }
    return Opened(lock: lock, identity: found, isCorrected: isCorrected)
  }

  /// Whether corrupt files are restored from what else is on the disk.
  var corrects: Bool { self.isShared || self.configuration.correctsIdentity }

  /// Restores the identity file by its checksum, or else from the header of the newest segment.
  private func correctIdentity() throws(StorageError) -> Bool {
    guard self.corrects else { return false }
    func read() throws(StorageError) -> [UInt8]? {
      do { return try self.fileSystem.readFile(at: self.layout.identity) } catch {
        guard error.code == .notFound || error.code == .ioError else { throw StorageError(error) }
        return nil
      }
    }
    var found = try read() ?? []
    if found.isEmpty { found = try read() ?? [] }
    do {
      _ = try DirectoryIdentity(decoding: found)
      return false
    } catch {
      if let identity = try? DirectoryIdentity(decoding: ChangedByte.undone(in: found)) {
        try self.write(identity)
        return true
      }
      guard !error.isFromNewerFormat else { return false }
    }
    guard
      let number = SegmentNames((try? self.fileSystem.names(in: self.layout.log)) ?? [])
        .consecutive.last,
      let header = try? SegmentChain.open(number, .readOnly, in: self.layout, self.fileSystem, nil)
        .header,
      header.node == self.node
    else { return false }
    try self.write(
      DirectoryIdentity(
        node: header.node, incarnation: header.incarnation, cluster: header.cluster, stage: .ready,
        newestSegment: number, isShared: self.isShared))
    return true
  }

  /// Throws if neither cluster admits the other one.
  static func check(
    _ found: ClusterID, isAdmittedTo cluster: ClusterID, in layout: DirectoryLayout
  ) throws(StorageError) {
    // Either may have gone through a recovery that the other one does not know.
    guard !cluster.admits(found), !found.admits(cluster) else { return }
    throw StorageError(
      .foreign,
      "\(layout.root) holds data of cluster \(found), not of \(cluster): correct the directory or "
        + "the cluster, or give the node a new directory")
  }

  private func check(_ found: DirectoryIdentity) throws(StorageError) {
    guard found.node == self.node else {
      throw StorageError(
        .foreign,
        "\(self.layout.root) holds the data of node \(found.node), not of node \(self.node): "
          + "correct the directory or the node ID")
    }
    guard let cluster = self.cluster, let own = found.cluster else { return }
    try Self.check(own, isAdmittedTo: cluster, in: self.layout)
  }

  /// Rejects a log without an identity file: it must not get a new incarnation.
  private func expectNoLog() throws(StorageError) {
    let names = try onDisk { () throws(FileError) in
      try self.fileSystem.status(of: self.layout.log) == nil
        ? [] : try self.fileSystem.names(in: self.layout.log)
    }
    guard names.contains(where: { DirectoryLayout.segmentNumber($0) != nil }) else { return }
    throw .corrupt(self.layout.root, Self.isWithoutIdentity)
  }

  /// The corruption error for a log without an identity file.
  static let isWithoutIdentity = "the file IDENTITY is missing, though there is a log"

  /// Creates the parts of the store; writes the identity file first, and again when all parts
  /// exist.
  private func make(_ begun: Incarnation?) throws(StorageError) -> DirectoryIdentity {
    let incarnation =
      begun ?? self.configuration.newIncarnation ?? Incarnation(.random(in: .min ... .max))
    var identity = DirectoryIdentity(
      node: self.node, incarnation: incarnation, cluster: nil, stage: .making,
      isShared: self.isShared)
    var segments = SegmentDirectory(
      layout: self.layout, fileSystem: self.fileSystem, node: self.node, incarnation: incarnation,
      allocation: self.configuration.segmentAllocation, segmentSize: self.configuration.segmentSize)
    try self.write(identity)
    try onDisk { () throws(FileError) in
      try self.fileSystem.createDirectoryDurably(self.layout.snapshots)
      try self.fileSystem.createDirectoryDurably(self.layout.log)
      let first = try segments.make(
        1, state: LogState(), previousEnd: nil, previousIndexOffset: nil)
      first.file.release()
    }
    identity.stage = .ready
    identity.newestSegment = 1
    try self.write(identity)
    return identity
  }

  private func write(_ identity: DirectoryIdentity) throws(StorageError) {
    try onDisk { () throws(FileError) in
      try self.reserve.retryingIfFull { () throws(FileError) in
        try self.fileSystem.replaceFile(at: self.layout.identity, with: identity.encoded)
      }
    }
  }
}
