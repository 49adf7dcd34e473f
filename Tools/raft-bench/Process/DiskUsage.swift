import RaftFiles

/// The sizes of the files under a path, in bytes.
struct DiskUsage {
  private(set) var all = 0.0
  /// Of the SQLite databases, without their write-ahead logs.
  private(set) var databases = 0.0

  init(of path: String) { self.add(path) }

  private mutating func add(_ path: String) {
    let files = SystemFileSystem()
    guard let status = try? files.status(of: path) else { return }
    self.all += Double(status.size)
    if path.hasSuffix("/state.sqlite") { self.databases += Double(status.size) }
    guard status.kind == .directory else { return }
    for name in (try? files.names(in: path)) ?? [] { self.add("\(path)/\(name)") }
  }
}
