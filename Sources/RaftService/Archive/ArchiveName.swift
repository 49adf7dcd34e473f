import Raft
import RaftFiles

/// The name of a file in the directory `log` of a cluster's backups.
struct ArchiveName: Hashable, Sendable {
  enum Kind: String {
    /// Entries; these files are in a directory for each number.
    case log
    /// The backup of one log, after a gap.
    case base
    /// Where the logs of one server end; later ones replace it.
    case end
  }

  /// Whether a host's archive is complete, which the tag of its files of ends says.
  enum HostState: CaseIterable {
    /// It stops in order, and the archive has all that it has applied.
    case stopping
    /// It may apply more entries.
    case running

    var tags: Range<UInt32> { self == .stopping ? 0..<1 << 16 : 1 << 16..<1 << 22 }
  }

  /// That of the newest scheduled backup when the file's entries had been applied.
  let number: Int
  /// In seconds since 1970.
  let time: Int
  let node: NodeID
  /// A random number, which keeps the names of one second apart; see ``hostState``.
  var tag = UInt32.random(in: HostState.running.tags.upperBound ... .max)
  var kind: Kind

  /// What the host was doing that wrote this file of ends; `nil` if the name does not say, as in 0.7.0.
  var hostState: HostState? {
    self.kind == .end ? HostState.allCases.first { $0.tags.contains(self.tag) } : nil
  }

  private var subdirectory: String { ScheduledBackup.padded(self.number) }

  var text: String {
    "\(self.subdirectory)-\(self.time)-node\(self.node.rawValue)-\(self.tag).\(self.kind.rawValue)"
  }

  static func directory(beside backups: String) -> String { FilePath.joining(backups, "log") }

  /// The path below the directory `log`.
  var relativePath: String { self.kind == .log ? "\(self.subdirectory)/\(self.text)" : self.text }

  func path(in directory: String) -> String { FilePath.joining(directory, self.relativePath) }

  /// The earlier files of ends that this server no longer needs.
  ///
  /// The first of each ten minutes stays through the next ten, so that a slow mirror gets one.
  func supersededEnds(among names: some Sequence<ArchiveName>) -> [ArchiveName] {
    let own = names.filter { $0.node == self.node }.sorted { ($0.time, $0.tag) < ($1.time, $1.tag) }
    let kept = [0, 1].map { age in own.first { $0.time / 600 == self.time / 600 - age } }
    return own.filter { !kept.contains($0) }
  }

  /// The names of the directory's entries; none if it is missing.
  static func names(in directory: String, _ files: any FileSystem) throws -> [String] {
    try files.status(of: directory)?.kind == .directory ? files.names(in: directory).sorted() : []
  }
}

extension ArchiveName {
  /// `nil` unless the name is exactly one that an archiver gives.
  init?(_ name: String) {
    let parts = name.split { !$0.isNumber }.compactMap { UInt64($0) }
    guard parts.count == 4, parts[0] < 1 << 60, parts[1] < 1 << 60,
      let kind = name.split(separator: ".").last.flatMap({ Kind(rawValue: String($0)) })
    else { return nil }
    self.init(
      number: Int(parts[0]), time: Int(parts[1]), node: NodeID(parts[2]),
      tag: UInt32(truncatingIfNeeded: parts[3]), kind: kind)
    guard self.text == name else { return nil }
  }

  /// The name that an unfinished file would have got.
  init?(draft: String) {
    let parts = draft.split(separator: ".")
    guard parts.count == 4, parts[3] == "partial" else { return nil }
    self.init("\(parts[0]).\(parts[1])")
  }
}

extension FileSystem {
  /// Lets the body read a file of the archive.
  func reading<Value>(_ path: String, _ body: (_ size: Int, ArchiveTable.Read) throws -> Value)
    throws
    -> Value
  {
    let file = try self.open(path, .readOnly)
    defer { file.close() }
    return try body(file.size()) { try file.read(exactly: $0, at: $1) }
  }

  func archiveTable(at path: String) throws -> ArchiveTable {
    try self.reading(path) { try ArchiveTable(of: path, size: $0, read: $1) }
  }
}
