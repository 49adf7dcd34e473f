import Raft
import RaftFiles

/// The parsed name of a scheduled backup, `NUMBER-TIME-nodeID.backup`.
struct ScheduledBackup: Hashable, Comparable, Sendable {
  /// A sequence number that orders backups independently of clocks.
  ///
  /// It counts within one directory or, with an upload, within the whole cluster.
  let number: Int
  /// When it began, in seconds since 1970.
  let time: Int
  let node: NodeID
  /// Whether no group is missing; only the backup of a host can be incomplete.
  var isComplete = true

  static func < (left: Self, right: Self) -> Bool {
    (left.number, left.time, left.node) < (right.number, right.time, right.node)
  }

  var incomplete: Self {
    Self(number: self.number, time: self.time, node: self.node, isComplete: false)
  }

  /// Formats a backup number with at least six digits.
  static func padded(_ number: Int) -> String {
    String(repeating: "0", count: max(0, 6 - "\(number)".count)) + "\(number)"
  }

  var name: String {
    "\(Self.padded(self.number))-\(self.time)-node\(self.node.rawValue)."
      + (self.isComplete ? "backup" : "incomplete")
  }

  /// The finished backups in a cluster's directory, oldest first.
  static func all(in directory: String, _ files: any FileSystem) throws -> [ScheduledBackup] {
    guard try files.status(of: directory) != nil else { return [] }
    return try files.names(in: directory).compactMap(Self.init).sorted()
  }

  /// Removes the unfinished backups of one server, or of all.
  static func removeDrafts(of node: NodeID?, in directory: String, _ files: any FileSystem) throws {
    guard try files.status(of: directory) != nil else { return }
    for name in try files.names(in: directory) where name.hasSuffix(".partial") {
      let parts = name.split(separator: ".")
      guard parts.count == 4, parts[3] == "partial", UInt32(parts[2], radix: 16) != nil,
        let backup = Self("\(parts[0]).\(parts[1])"), node ?? backup.node == backup.node
      else { continue }
      try backup.remove(named: name, in: directory, files)
    }
  }

  /// Deletes this backup, or its draft, which has the given name.
  ///
  /// A host's backup is a directory. It is renamed to a draft first, so that a half-deleted backup
  /// never has a valid name.
  func remove(named name: String, in directory: String, _ files: any FileSystem) throws {
    let path = FilePath.joining(directory, name)
    guard try files.status(of: path)?.kind == .directory else { return try files.remove(path) }
    let draft = Backup.draft(of: FilePath.joining(directory, self.name))
    try files.renameDirectory(path, to: draft)
    try files.syncDirectory(directory)
    try files.removeAll(draft)
  }
}

extension ScheduledBackup {
  /// Parses a name, or returns `nil` unless it is exactly one that a schedule would produce.
  init?(_ name: String) {
    let parts = name.split { !$0.isNumber }.compactMap { UInt64($0) }
    guard parts.count == 3, parts[0] < 1 << 60, parts[1] < 1 << 60 else { return nil }
    self.init(number: Int(parts[0]), time: Int(parts[1]), node: NodeID(parts[2]))
    self.isComplete = name.hasSuffix(".backup")
    guard self.name == name else { return nil }
  }
}
