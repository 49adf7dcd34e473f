import RaftFiles

extension SystemFileSystem {
  /// Copies the directory of a stopped server, in place of what is at the destination.
  func copyDirectory(_ source: String, to destination: String) throws {
    try self.removeAll(destination)
    try self.createDirectory(destination)
    for name in try self.names(in: source) {
      let (from, to) = ("\(source)/\(name)", "\(destination)/\(name)")
      if try self.status(of: from)?.kind == .directory {
        try self.copyDirectory(from, to: to)
      } else {
        try self.replaceFile(at: to, with: self.readFile(at: from))
      }
    }
  }
}
