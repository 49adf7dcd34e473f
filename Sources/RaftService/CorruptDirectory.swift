import Raft
import RaftFiles
import RaftPlatform

/// The data directory of a server whose data is corrupt.
///
/// The corrupt data is kept as evidence, and an empty directory takes its place. The directory is renamed
/// to `DIR.damaged-1`. A mount point cannot be renamed, nor one in a parent without write
/// permission: there the data moves into `DIR/damaged-1`.
struct CorruptDirectory: Sendable {
  /// The directory, without a slash at its end.
  let path: String

  init(path: String) {
    var path = path
    while path.count > 1, path.hasSuffix("/") { path.removeLast() }
    self.path = path
  }

  /// The marker files, beside the directory and in it: one exists until the server has rejoined.
  private var marks: [String] { [self.path + ".rebuilding", self.path + "/rebuilding"] }

  /// Whether the server still has to rejoin the cluster.
  var isBeingRebuilt: Bool { self.marker != nil }

  /// The path of the marker file, if there is one.
  var marker: String? { self.marks.first { access($0, F_OK) == 0 } }

  /// Whether a marker lies beside a directory that was deleted or emptied.
  var hasStaleMarker: Bool {
    access(self.marks[0], F_OK) == 0 && access(self.marks[1], F_OK) != 0
      && access(self.path + "/IDENTITY", F_OK) != 0 && access(self.path + "/log", F_OK) != 0
  }

  /// The directories that were set aside, beside this one and in it; each kind from old to new.
  var setAsidePaths: [String] {
    [self.realPath + ".damaged-", self.path + "/damaged-"].flatMap { start in
      let parent = FilePath.parent(of: start)
      let prefix = start.split(separator: "/").last ?? ""
      return ((try? SystemFileSystem().names(in: parent)) ?? []).filter { $0.hasPrefix(prefix) }
        .compactMap { Int($0.dropFirst(prefix.count)) }.sorted().map { "\(start)\($0)" }
    }
  }

  /// Keeps servers and other recoveries out of the directory, which is created if it is missing.
  func lock() throws(StorageError) -> any FileLock {
    do throws(FileError) {
      try SystemFileSystem().createDirectoryDurably(self.path)
      return try SystemFileSystem().lock(self.path + "/LOCK")
    } catch {
      if case .locked = error.code { throw StorageError(.locked, "\(error)") }
      throw StorageError(.io, "\(error)")
    }
  }

  /// Records corruption that opening the store may not find.
  func note(_ error: StorageError) {
    try? SystemFileSystem().replaceFile(at: self.path + "/CORRUPT", with: Array(error.message.utf8))
  }

  /// Removes and returns the recorded corruption.
  func takeNote() -> StorageError? {
    guard let text = try? SystemFileSystem().readFile(at: self.path + "/CORRUPT") else {
      return nil
    }
    try? SystemFileSystem().remove(self.path + "/CORRUPT")
    return StorageError(.corrupted, String(decoding: text, as: UTF8.self))
  }

  /// Records that the server has rejoined the cluster.
  func endRebuilding() {
    for mark in self.marks where access(mark, F_OK) == 0 {
      try? SystemFileSystem().remove(mark)
    }
  }

  /// Moves the corrupt data aside, durably; returns its new path.
  ///
  /// After an interruption the directory is still rejected as corrupt, and the next call continues.
  func setAside() throws(StorageError) -> String {
    // All of it may be what is missing.
    try Self.durably { files throws(FileError) in try files.createDirectory(self.path) }
    let location = self.realPath
    if !Self.holdsWorkingDirectory(location), let renamed = try self.renameAside(location) {
      return renamed
    }
    return try self.moveContentsAside()
  }

  // MARK: Renaming

  /// Renames the directory and creates an empty one in its place; `nil` if it cannot be renamed.
  private func renameAside(_ path: String) throws(StorageError) -> String? {
    guard (try? SystemFileSystem().replaceFile(at: self.marks[0], with: [])) != nil else {
      return nil
    }
    let evidence = Self.freeName(path + ".damaged-")
    guard rename(path, evidence) == 0 else {
      let problem = errno
      guard [EBUSY, EXDEV, EACCES, EPERM, EROFS].contains(problem) else {
        throw Self.failure(path, evidence, problem)
      }
      return nil
    }
    var link = stat()
    let isReachedByLink = lstat(self.path, &link) == 0
    try Self.durably { files throws(FileError) in
      // The symbolic link must not dangle.
      if isReachedByLink { try files.createDirectory(path) }
      try files.syncDirectory(FilePath.parent(of: path))
    }
    return evidence
  }

  // MARK: Emptying

  /// Moves the contents of the directory into a new subdirectory.
  func moveContentsAside() throws(StorageError) -> String {
    let evidence = Self.freeName(self.path + "/damaged-")
    try Self.durably { files throws(FileError) in
      try files.replaceFile(at: self.marks[1], with: [])
      try files.createDirectoryDurably(evidence)
    }
    var names: [String] = []
    try Self.durably { files throws(FileError) in names = try files.names(in: self.path) }
    for name in Self.order(names) {
      let from = FilePath.joining(self.path, name)
      let to = FilePath.joining(evidence, name)
      guard rename(from, to) == 0 else { throw Self.failure(from, to, errno) }
      // The renames become durable in this order, so that a power failure leaves a rejected directory.
      try Self.durably { files throws(FileError) in
        try files.syncDirectory(evidence)
        try files.syncDirectory(self.path)
      }
    }
    try? SystemFileSystem().remove(self.marks[0])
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

  // MARK: Paths

  /// The path of the directory, with symbolic links resolved.
  private var realPath: String {
    guard let resolved = realpath(self.path, nil) else { return self.path }
    defer { free(resolved) }
    return String(cString: resolved)
  }

  /// Whether the working directory of this process is in the directory: after a rename, relative paths
  /// would still lead to the old data.
  private static func holdsWorkingDirectory(_ location: String) -> Bool {
    guard let current = getcwd(nil, 0) else { return false }
    defer { free(current) }
    return "\(String(cString: current))/".hasPrefix("\(location)/")
  }

  private static func freeName(_ start: String) -> String {
    var number = 1
    while access("\(start)\(number)", F_OK) == 0 { number += 1 }
    return "\(start)\(number)"
  }

  // MARK: Failures

  private static func durably(
    _ body: (SystemFileSystem) throws(FileError) -> Void
  ) throws(StorageError) {
    do throws(FileError) {
      try body(SystemFileSystem())
    } catch {
      throw StorageError(.io, "the corrupt data cannot be moved aside: \(error)")
    }
  }

  private static func failure(_ from: String, _ to: String, _ problem: Int32) -> StorageError {
    StorageError(
      .io,
      "the corrupt data in \(from) cannot be renamed to \(to): \(String(cString: strerror(problem)))"
    )
  }
}
