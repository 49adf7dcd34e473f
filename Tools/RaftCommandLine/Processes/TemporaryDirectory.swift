import RaftPlatform

/// A directory in the system's directory for temporary files.
package struct TemporaryDirectory: Sendable {
  /// The directory's path.
  package let path: String

  /// Creates a directory with a unique name, in another parent if one is given.
  package init(prefix: String, in parent: String? = nil) throws(Failure) {
    let parent = parent ?? getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
    var template = Array("\(parent)/\(prefix)XXXXXX".utf8CString)
    // On macOS, TMPDIR ends with a slash and leads through a link.
    guard mkdtemp(&template) != nil, let resolved = realpath(template, nil) else {
      throw Failure(
        .unusable, "cannot create a temporary directory in \(parent): \(systemMessage(errno))")
    }
    defer { free(resolved) }
    self.path = String(cString: resolved)
  }

  /// Refers to an existing directory.
  package init(existing path: String) {
    self.path = path
  }

  /// Removes the directory with its content.
  package func remove() {
    Self.remove(self.path)
  }

  private static func remove(_ path: String) {
    var status = stat()
    guard lstat(path, &status) == 0 else { return }
    guard status.st_mode & S_IFMT == S_IFDIR else {
      unlink(path)
      return
    }
    if let stream = opendir(path) {
      var names: [String] = []
      while let entry = readdir(stream) {
        let name = withUnsafePointer(to: &entry.pointee.d_name) { characters in
          characters.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
        }
        if name != ".", name != ".." { names.append(name) }
      }
      closedir(stream)
      for name in names { Self.remove("\(path)/\(name)") }
    }
    rmdir(path)
  }
}
