import RaftFiles

/// The number and the sizes of the files under a path.
package struct DiskUsage: Sendable {
  /// The bytes of all files and directories.
  package private(set) var all = 0.0
  /// The bytes of the SQLite databases, without their write-ahead logs.
  package private(set) var databases = 0.0
  /// The bytes of those write-ahead logs.
  package private(set) var writeAheadLogs = 0.0
  /// The number of files and directories, with the path itself.
  package private(set) var fileCount = 0

  /// Measures the path; what vanishes meanwhile is left out.
  package init(of path: String) { self.add(path) }

  private mutating func add(_ path: String) {
    let files = SystemFileSystem()
    guard let status = try? files.status(of: path) else { return }
    self.all += Double(status.size)
    self.fileCount += 1
    if path.hasSuffix("/state.sqlite") { self.databases += Double(status.size) }
    if path.hasSuffix("/state.sqlite-wal") { self.writeAheadLogs += Double(status.size) }
    guard status.kind == .directory else { return }
    for name in (try? files.names(in: path)) ?? [] { self.add("\(path)/\(name)") }
  }
}
