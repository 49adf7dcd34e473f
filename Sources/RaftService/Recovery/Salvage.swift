public import Raft
import RaftConcurrency
import RaftFileStore
import RaftFiles

/// A copy of what is intact in a corrupt file store, from which an `UnsafeRecovery` can continue.
///
/// ```swift
/// let salvage = try await Salvage.prepare(directory: "data", node: 1)
/// let store = try await FileStore.open(directory: salvage?.directory ?? "data", node: 1)
/// // Examine the store, and perform the recovery. Then:
/// try salvage?.install()
/// ```
///
/// The copy has the newest intact snapshot, and the entries after it up to the first that cannot be
/// read, here or in the directories of other servers. It may lack entries that the server has
/// acknowledged: never install it without a recovery.
///
/// - A single corrupt record without entries, such as a vote, is skipped. Two between the entries of
///   different leaders end the copy, because they may have replaced entries.
/// - A log file with a corrupt header is lost as a whole.
/// - If a truncation and all entries after it are corrupt, the truncated entries can return. They were
///   never committed.
/// - A corrupt SQLite database is built again if the log still begins with its first entry. An intact
///   one is kept, even if it is ahead of the recovered entries.
public struct Salvage: Sendable, CustomStringConvertible {
  /// The directory of the copy, within the server's.
  public var directory: String { self.target.path + "/salvage.new" }
  /// The directory whose data was copied: the server's, or one that a ``Rebuilder`` has set aside.
  public let source: String
  /// What is corrupt, and what the copy lacks therefore.
  public private(set) var losses: [String]

  private let target: DataDirectory
  /// Keeps servers out of the directory.
  private let lock: any FileLock

  private static let files = SystemFileSystem()

  /// Copies the intact data of a server that does not run; blocks while it reads all files.
  ///
  /// If the server was being rebuilt, the data that was set aside is taken unless its own log ends
  /// later. Nothing but the copy is written.
  ///
  /// - Parameters:
  ///   - directory: The server's directory.
  ///   - node: The server's node ID.
  ///   - machine: Creates the server's state machine for a directory, if it has a database there;
  ///     of a `SessionMachine`, the machine within it.
  /// - Returns: `nil` if the directory is intact and can be recovered as it is, or has no data.
  /// - Throws: `StorageError`, also if the server runs or no state is intact.
  public static func prepare(
    directory: String, node: NodeID,
    machine: (String) throws -> (any DurableStateMachine)? = { _ in nil }
  ) async throws -> Salvage? {
    try await self.prepare(directory: directory, node: node, merging: [], machine: machine)
  }

  /// The same, with the entries that the directories of other stopped servers of its cluster supply.
  public static func prepare(
    directory: String, node: NodeID, merging others: [String],
    machine: (String) throws -> (any DurableStateMachine)? = { _ in nil }
  ) async throws -> Salvage? {
    let target = DataDirectory(path: directory)
    try Self.completeInstallation(in: target)
    guard let view = try Self.bestView(of: target) else { return nil }
    defer { view.close() }
    let source = view.log.directory
    guard view.log.node ?? node == node else {
      throw StorageError(.foreign, "\(source) is not the data of node \(node): correct the node ID")
    }
    let snapshots = try view.snapshots(.everything)
    let corruption = try view.verifyLog().damage + snapshots.compactMap(\.damage)
    if corruption.isEmpty, others.isEmpty, source == target.path,
      case .success(let kept) = try await Self.position(of: machine(source)),
      snapshots.last(where: { $0.meta != nil })?.isUsable(withDatabaseAt: kept) != false
    {
      return nil
    }
    let logs = try others.map { try Self.log(in: $0, of: view.cluster) }
    view.close()
    let lock = try target.lock()
    var salvage = Salvage(
      source: source, losses: corruption.map { "corrupt: \($0)" }, target: target, lock: lock)
    do {
      let kept = try await salvage.copyDatabase(machine)
      try await salvage.copyStore(of: node, view.skippingCorruption(), logs, snapshots, kept)
    } catch {
      salvage.discard()
      throw error
    }
    return salvage
  }

  /// Removes the copy.
  public func discard() {
    try? Self.files.removeAll(self.directory)
    self.lock.release()
  }

  /// Makes the recovered copy the server's data; the former data moves to `damaged-N` within it.
  ///
  /// After an interruption, ``prepare(directory:node:machine:)`` completes it.
  public func install() throws(StorageError) {
    defer { self.lock.release() }
    try Backup.onDisk {
      try Self.files.renameDirectory(self.directory, to: self.target.path + "/salvage.done")
      try Self.files.syncDirectory(self.target.path)
    }
    try Self.completeInstallation(in: self.target)
  }

  /// The source and the losses, in some lines for people.
  public var description: String {
    (["the intact data of \(self.source) is used"] + self.losses).joined(separator: "\n")
  }

  // MARK: Reading

  private static func bestView(of target: DataDirectory) throws(StorageError) -> FileStoreView? {
    func open(_ path: String) throws(StorageError) -> FileStoreView? {
      do { return try FileStoreView.open(directory: path) } catch {
        guard error.kind == .missing else { throw error }
        return nil
      }
    }
    var best = try open(target.path)
    // What a completed rebuild has left may be of a cluster that ended long ago.
    guard target.condition == .rebuilding else { return best }
    for path in target.setAsidePaths.reversed() {
      guard let view = try open(path), view.membership != nil else { continue }
      // Older data may be of a former cluster, whose positions say nothing here.
      let (own, other) = (try best?.end(), try view.end())
      let isLater = view.log.cluster == best?.log.cluster && !own.isAtLeast(other)
      if best?.membership == nil || isLater { best = view }
    }
    return best
  }

  private static func log(in directory: String, of cluster: ClusterID?) throws -> IntactLog {
    guard let view = try Self.bestView(of: DataDirectory(path: directory)),
      view.cluster == cluster
    else { throw StorageError(.foreign, "\(directory) has no data of this cluster: omit it") }
    defer { view.close() }
    return IntactLog(try view.skippingCorruption())
  }

  /// The last entry whose effect the machine's database has, or its corruption.
  static func position(of machine: (any DurableStateMachine)?) async throws
    -> Result<LogID?, StorageError>
  {
    var machine = machine
    defer { machine?.durableStore?.close() }
    do {
      guard let position = try await machine?.recover() else { return .success(nil) }
      // Opening reads only a few pages, and this may become the only copy.
      try await machine?.freeze().verify()
      return .success(position)
    } catch let error as StorageError where error.kind == .corrupted {
      return .failure(error)
    }
  }

  // MARK: Copying

  /// Copies the files that are no part of the store, unless the database among them is corrupt.
  private mutating func copyDatabase(_ machine: (String) throws -> (any DurableStateMachine)?)
    async throws -> LogID?
  {
    try Backup.onDisk {
      try Self.files.removeAll(self.directory)
      try Self.files.createDirectoryDurably(self.directory)
      for name in DataDirectory.order(try Self.files.names(in: self.source))
      where !["log", "snapshots", "IDENTITY", "RESERVE", "SYNCED", "CORRUPT"].contains(name) {
        try Self.files.copy("\(self.source)/\(name)", to: "\(self.directory)/\(name)")
      }
    }
    switch try await Self.position(of: machine(self.directory)) {
    case .success(let kept): return kept
    case .failure(let error):
      self.losses.append("corrupt: the database, which is built again from the log: \(error)")
      try Backup.onDisk { try Self.files.removeAll(self.directory) }
      return nil
    }
  }

  private mutating func copyStore(
    of node: NodeID, _ view: FileStoreView, _ others: [IntactLog],
    _ snapshots: [SnapshotInspection],
    _ kept: LogID?
  ) async throws {
    let snapshot = snapshots.last { $0.isUsable(withDatabaseAt: kept) }
    try Backup.onDisk {
      try Self.files.createDirectoryDurably(self.directory + "/snapshots")
      guard let path = snapshot?.path, let name = path.split(separator: "/").last else { return }
      try Self.files.copy(path, to: "\(self.directory)/snapshots/\(name)")
    }
    var configuration = FileStoreConfiguration(scrubRate: nil)
    configuration.newIncarnation = view.log.incarnation ?? view.membership?.incarnation(of: node)
    let store = try await FileStore.open(
      directory: self.directory, node: node, configuration: configuration)
    do {
      try await self.copyLog(
        of: view, others, to: store.log, after: snapshot?.meta?.lastLogID, kept)
    } catch {
      await store.close()
      throw error
    }
    await store.close()
  }

  private mutating func copyLog(
    of view: FileStoreView, _ others: [IntactLog], to log: FileLogStore, after snapshot: LogID?,
    _ kept: LogID?
  ) async throws {
    var (last, sequence) = (snapshot, UInt64(0))
    func write(_ operation: (IOCompletion) -> Durability) async throws {
      let end = Promise<StorageError?>()
      sequence += 1
      let io = IOID(sequence: sequence, vote: .initial, logID: last)
      guard operation(IOCompletion(io: io) { end.fulfill($1) }) == .pending else { return }
      if let error = await end.wait() { throw error }
    }
    _ = try await log.load()
    if let snapshot { log.purge(through: snapshot) }
    var time = Timestamp.epoch
    let parts = IntactLog.merge([IntactLog(view)] + others, after: snapshot, through: kept)
    while let part = parts.first(where: { $0.entries.last >= last.nextIndex }),
      case let slices = try await part.log.read(last.nextIndex, part.entries.last),
      let end = slices.last
    {
      (last, time) = (end.lastLogID, end.run.timestamp)
      for slice in slices.dropLast() {
        sequence += 1
        let io = IOID(sequence: sequence, vote: .initial, logID: slice.lastLogID)
        _ = log.append(slice, completion: IOCompletion(io: io) { _, _ in })
      }
      try await write { log.append(end, completion: $0) }
    }
    guard var end = last, let cluster = view.cluster else {
      let reasons = self.losses.joined(separator: "; ")
      throw StorageError(
        .corrupted, "no state is intact: recover another server, or restore a backup; \(reasons)")
    }
    if let kept, kept.index > end.index {
      self.losses.append(
        "lost: the keys, locks and sessions of entries \(end.index.next) to \(kept.index); the "
          + "database has their other effects")
      let blanks = EntrySlice(blanksFrom: end.index.next, through: kept, at: time)
      (last, end) = (kept, kept)
      try await write { log.append(blanks, completion: $0) }
    }
    if !view.log.damage.isEmpty || view.log.last.nextIndex > end.index.next {
      self.losses.append("lost: any entries that this server had after \(end)")
    }
    if let committed = view.log.committed, committed.index >= snapshot.nextIndex {
      log.note(committed: committed.index < end.index ? committed : end)
    }
    let vote = Vote(
      leader: max(view.log.vote?.leader ?? end.leader, end.leader), isCommitted: false)
    try await write { log.adopt(cluster, completion: $0) }
    try await write { log.save(vote, completion: $0) }
  }

  // MARK: Installing

  /// Moves a recovered copy into its directory, in an order in which no part passes for a store.
  private static func completeInstallation(in target: DataDirectory) throws(StorageError) {
    let copy = target.path + "/salvage.done"
    guard let names = try? Self.files.names(in: copy) else { return }
    // Release 0.4.0 moves the log first.
    if names.contains("IDENTITY"), names.contains("log") { _ = try target.moveContentsAside() }
    try Backup.onDisk {
      let moved = DataDirectory.order(names)
      for name in moved.filter({ $0 == "IDENTITY" }) + moved.filter({ $0 != "IDENTITY" }) {
        try Self.files.renameDirectory("\(copy)/\(name)", to: "\(target.path)/\(name)")
        try Self.files.syncDirectory(target.path)
      }
      target.endRebuilding()
      try Self.files.removeAll(copy)
      try Self.files.syncDirectory(target.path)
    }
  }
}

extension SnapshotInspection {
  /// The snapshot of a durable machine only refers to its database.
  func isUsable(withDatabaseAt kept: LogID?) -> Bool {
    guard self.damage == nil, let meta else { return false }
    return meta.form != .handle || kept.nextIndex > meta.lastLogID.index
  }
}

extension FileStoreView {
  /// Where the log ends, with the entries that can be salvaged after a corrupt record.
  fileprivate func end() throws(StorageError) -> LogID? {
    guard !self.log.damage.isEmpty else { return self.log.last }
    let view = try self.skippingCorruption()
    let snapshot = try self.snapshots(.everything).last { $0.damage == nil && $0.meta != nil }?
      .meta?.lastLogID
    let last =
      IntactLog.merge([IntactLog(view)], after: snapshot).last?.entries.lastLogID ?? snapshot
    return last.isAtLeast(self.log.last) ? last : self.log.last
  }

  fileprivate var cluster: ClusterID? { self.log.cluster ?? self.membership?.terms.cluster }
}

extension FileSystem {
  /// Copies a file or a directory, durably.
  func copy(_ path: String, to copy: String) throws(FileError) {
    switch try self.status(of: path)?.kind {
    case .directory:
      try self.createDirectoryDurably(copy)
      for name in try self.names(in: path) {
        try self.copy("\(path)/\(name)", to: "\(copy)/\(name)")
      }
    case .file:
      let (from, to) = try (self.open(path, .readOnly), self.open(copy, .createNew))
      defer { for file in [from, to] { file.close() } }
      var offset = 0
      while case let bytes = try from.read(upTo: 1 << 20, at: offset), !bytes.isEmpty {
        try to.write(bytes, at: offset)
        offset += bytes.count
      }
      try to.sync()
      try self.syncDirectory(FilePath.parent(of: copy))
    default: break
    }
  }
}
