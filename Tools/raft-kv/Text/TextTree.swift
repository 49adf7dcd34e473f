import RaftCommandLine
import RaftPlatform

/// The text files under a path.
enum TextTree {
  /// The paths of all regular files under a path, sorted, without hidden files and links.
  ///
  /// - Throws: ``Failure`` if the path itself cannot be read. Directories below it that cannot be
  ///   read are skipped.
  static func files(under path: String) throws(Failure) -> [String] {
    var status = stat()
    guard stat(path, &status) == 0 else {
      throw Failure(.unusable, "\(path) cannot be read: \(systemMessage(errno))")
    }
    guard status.st_mode & S_IFMT == S_IFDIR else { return [path] }
    guard let names = self.names(in: path) else {
      throw Failure(.unusable, "the directory \(path) cannot be read: \(systemMessage(errno))")
    }
    var files: [String] = []
    var rest = names.map { self.joining(path, $0) }
    while let next = rest.popLast() {
      guard lstat(next, &status) == 0 else {
        // Such as a name that is not UTF-8: it is counted among the files that cannot be read.
        files.append(next)
        continue
      }
      switch status.st_mode & S_IFMT {
      case S_IFREG: files.append(next)
      case S_IFDIR: rest += (self.names(in: next) ?? []).map { self.joining(next, $0) }
      default: continue
      }
    }
    return files.sorted()
  }

  /// The name of a file in keys: its path from the last part of `path` on.
  static func label(of file: String, under path: String) -> String {
    var root = path[...]
    while root.count > 1, root.hasSuffix("/") { root = root.dropLast() }
    guard file != root else { return String(file.split(separator: "/").last ?? "") }
    let rest = file.dropFirst(root.count).drop { $0 == "/" }
    let name = root.split(separator: "/").last ?? ""
    return [".", "..", ""].contains(name) ? String(rest) : "\(name)/\(rest)"
  }

  private static func joining(_ directory: String, _ name: String) -> String {
    directory.hasSuffix("/") ? directory + name : "\(directory)/\(name)"
  }

  /// The names in a directory, without hidden ones; `nil` if the directory cannot be read.
  private static func names(in directory: String) -> [String]? {
    guard let stream = opendir(directory) else { return nil }
    defer { closedir(stream) }
    var names: [String] = []
    while let entry = readdir(stream) {
      let name = withUnsafePointer(to: &entry.pointee.d_name) { characters in
        characters.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
      }
      if !name.hasPrefix(".") { names.append(name) }
    }
    return names
  }
}
