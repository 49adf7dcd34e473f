package import Raft
package import RaftFiles
import RaftPlatform

/// The directory of a store, which gives way to an empty one if its data is corrupt.
///
/// The corrupt data is kept as evidence. The directory is renamed to `DIR.damaged-1`. A mount point cannot
/// be renamed, nor one in a parent without write permission: there the data moves into `DIR/damaged-1`.
@usableFromInline
package struct DataDirectory: Sendable {
  enum Condition {
    case intact
    /// Its data was moved aside, and its server has not rejoined the cluster since.
    case rebuilding
  }

  /// The directory, without a slash at its end.
  let path: String
  let files: any FileSystem
  let clock: any NodeClock

  package init(
    path: String, files: any FileSystem = SystemFileSystem(), clock: any NodeClock = SystemClock()
  ) {
    var path = path
    while path.count > 1, path.hasSuffix("/") { path.removeLast() }
    (self.path, self.files, self.clock) = (path, files, clock)
  }

  private var location: String { self.files.resolve(self.path) ?? self.path }

  /// The marker files, beside the directory and in it: one exists until the server has rejoined.
  private var marks: [String] { [self.path + ".rebuilding", self.path + "/rebuilding"] }

  /// The path of the marker file, if there is one.
  var marker: String? { self.marks.first(where: self.exists) }

  var condition: Condition { self.marker == nil ? .intact : .rebuilding }

  /// Whether a marker lies beside a directory that was deleted or emptied.
  var hasStaleMarker: Bool {
    self.exists(self.marks[0])
      && ![self.marks[1], self.path + "/IDENTITY", self.path + "/log"].contains(where: self.exists)
  }

  /// The directories that were set aside, beside this one and in it; each kind from old to new.
  package var setAsidePaths: [String] {
    [self.location + ".damaged-", self.path + "/damaged-"].flatMap { start in
      let parent = FilePath.parent(of: start)
      let prefix = start.split(separator: "/").last ?? ""
      return ((try? self.files.names(in: parent)) ?? []).filter { $0.hasPrefix(prefix) }
        .compactMap { Int($0.dropFirst(prefix.count)) }.sorted().map { "\(start)\($0)" }
    }
  }

  /// Keeps servers and other recoveries out of the directory, which is created if it is missing.
  func lock() throws(StorageError) -> any FileLock {
    do throws(FileError) {
      try self.files.createDirectoryDurably(self.path)
      return try self.files.lock(self.path + "/LOCK")
    } catch {
      if case .locked = error.code { throw StorageError(.locked, "\(error)") }
      throw StorageError(.io, "\(error)")
    }
  }

  // MARK: Opening

  /// Opens the store; if it is corrupt and the other voters are a working majority, an empty one.
  ///
  /// Without a majority, corruption that the former process has noted is given another chance of a repair.
  func open<Store>(
    logger: NodeLogger, confirmingMajority: () async throws -> Bool,
    by open: () async throws -> Store, closing close: (Store) async -> Void
  ) async throws -> (store: Store, condition: Condition) {
    func replace(after cause: StorageError) async throws -> Bool {
      // A bad disk must not fill up with copies.
      if case let copies = self.setAsidePaths, copies.count >= 3 {
        let reason =
          "three copies of corrupt data exist: check the disk, and delete them to allow a rebuild"
        logger.log(.error, "corrupt data stays", ["reason": reason, "copy": copies[0]])
        return false
      }
      logger.log(.error, "rebuilding after corruption", ["reason": cause])
      guard try await confirmingMajority() else { return false }
      try self.setAside(logger: logger)
      return true
    }
    // Only a server without peers needs such a marker in order to rejoin.
    if self.hasStaleMarker { self.endRebuilding() }
    do {
      let store = try await open()
      guard let cause = self.takeNote() else { return (store, self.condition) }
      await close(store)
      _ = try await replace(after: cause)
    } catch let error as StorageError where error.kind == .corrupted {
      guard try await replace(after: error) else { throw error }
    }
    return (try await open(), self.condition)
  }

  /// Lets the next start replace the data if corruption has stopped the server.
  ///
  /// Opening the store may not find that corruption. A start mends that of a database by itself.
  func note(_ failure: NodeFailure) {
    guard case .storage(let error) = failure, error.kind == .corrupted, !error.isOfDatabase else {
      return
    }
    try? self.files.replaceFile(at: self.path + "/CORRUPT", with: Array(error.message.utf8))
  }

  /// Removes and returns the recorded corruption.
  private func takeNote() -> StorageError? {
    guard let text = try? self.files.readFile(at: self.path + "/CORRUPT") else { return nil }
    try? self.files.remove(self.path + "/CORRUPT")
    return StorageError(.corrupted, String(decoding: text, as: UTF8.self))
  }

  // MARK: Rejoining

  /// While the directory is being rebuilt, retries `join` every second until the task is cancelled.
  func rejoin(logger: NodeLogger, by join: () async throws -> Void) async {
    var reason = ""
    while self.condition == .rebuilding, !Task.isCancelled {
      do {
        try await join()
        self.endRebuilding()
        return logger.log(.notice, "rebuilt, and a voter again")
      } catch {
        if "\(error)" != reason, !Task.isCancelled {
          reason = "\(error)"
          logger.log(.warning, "rejoining failed", ["reason": reason])
        }
      }
      await self.clock.sleep(for: .seconds(1))
    }
  }

  /// Records that the server has rejoined the cluster.
  func endRebuilding() {
    for mark in self.marks where self.exists(mark) { try? self.files.remove(mark) }
  }

  // MARK: Moving aside

  /// Moves the corrupt data aside, durably; returns its new path.
  ///
  /// After an interruption the directory is still rejected as corrupt, and the next call continues.
  @discardableResult
  func setAside(logger: NodeLogger? = nil) throws(StorageError) -> String {
    // All of it may be what is missing.
    try self.moving { () throws(FileError) in try self.files.createDirectory(self.path) }
    let location = self.location
    // After a rename of the working directory, relative paths would still lead to the old data.
    let holdsWorkingDirectory = "\(self.files.resolve(".") ?? "")/".hasPrefix("\(location)/")
    let renamed = holdsWorkingDirectory ? nil : try self.renameAside(location)
    let path = if let renamed { renamed } else { try self.moveContentsAside() }
    logger?.log(.warning, "corrupt data moved aside", ["directory": path])
    return path
  }

  /// Renames the directory; `nil` if it cannot be renamed.
  private func renameAside(_ path: String) throws(StorageError) -> String? {
    guard (try? self.files.replaceFile(at: self.marks[0], with: [])) != nil else { return nil }
    let evidence = self.freeName(path + ".damaged-")
    do throws(FileError) { try self.files.renameDirectory(path, to: evidence) } catch {
      let refusals = [EBUSY, EXDEV, EACCES, EROFS].map(FileError.Code.init(errno:))
      guard refusals.contains(error.code) else { throw Self.failure(error) }
      return nil
    }
    try self.moving { () throws(FileError) in
      // The symbolic link must not dangle.
      if self.files.isLink(self.path) { try self.files.createDirectory(path) }
      try self.files.syncDirectory(FilePath.parent(of: path))
    }
    return evidence
  }

  /// Moves the contents of the directory into a new subdirectory.
  func moveContentsAside() throws(StorageError) -> String {
    let (files, evidence) = (self.files, self.freeName(self.path + "/damaged-"))
    try self.moving { () throws(FileError) in
      try files.replaceFile(at: self.marks[1], with: [])
      try files.createDirectoryDurably(evidence)
      for name in Self.order(try files.names(in: self.path)) {
        let (from, to) = (FilePath.joining(self.path, name), FilePath.joining(evidence, name))
        if !files.isLink(from), try files.status(of: from)?.kind == .directory {
          try files.renameDirectory(from, to: to)
        } else {
          try files.rename(from, to: to)
        }
        // The renames become durable in this order, so that a power failure leaves a rejected directory.
        try files.syncDirectory(evidence)
        try files.syncDirectory(self.path)
      }
    }
    try? files.remove(self.marks[0])
    return evidence
  }

  /// The names of the corrupt data, in an order in which no remainder looks like a valid store.
  ///
  /// A new store would adopt snapshots that lie there alone. An identity without its log is
  /// rejected, so these two move last.
  static func order(_ names: [String]) -> [String] {
    let last = ["log", "IDENTITY"]
    let staying = ["LOCK", "lost+found", "rebuilding", "salvage.new", "salvage.done"]
    let others = names.filter { name in
      !last.contains(name) && !staying.contains(name) && !name.hasPrefix("damaged-")
    }
    return others + last.filter(names.contains)
  }

  private func exists(_ path: String) -> Bool { (try? self.files.status(of: path)) != nil }

  private func freeName(_ start: String) -> String {
    var number = 1
    while self.exists("\(start)\(number)") { number += 1 }
    return "\(start)\(number)"
  }

  private func moving(_ body: () throws(FileError) -> Void) throws(StorageError) {
    do { try body() } catch { throw Self.failure(error) }
  }

  private static func failure(_ error: FileError) -> StorageError {
    StorageError(.io, "the corrupt data cannot be moved aside: \(error)")
  }
}
