package import RaftFiles

extension FileSystem {
  /// Leaves a segment or snapshot as release 0.4.0 writes it, so that only a peer can repair it.
  package func removeParity(of path: String) throws {
    if !self.lacks(path + ".parity") { try self.remove(path + ".parity") }
    let (bytes, file) = try (self.readFile(at: path), self.open(path, .readWrite))
    defer { file.close() }
    // The stripes behind the records.
    for offset in stride(from: 0, to: bytes.count, by: 4096)
    where bytes[offset...].starts(with: [0xF5] + "PAR".utf8) {
      try file.write([0], at: offset)
    }
  }
}
