import RaftPlatform

/// The program that this process runs.
package enum CurrentExecutable {
  /// The path of the program, so that it can be started again.
  ///
  /// - Throws: ``Failure`` if the file no longer exists or cannot be run.
  package static func path() throws(Failure) -> String {
    var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
    let isFound = raft_own_path(&buffer) == 0
    let path = String(
      decoding: buffer.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
    guard isFound, access(path, X_OK) == 0 else {
      throw Failure(.failed, "the file of this program cannot be found: \(systemMessage(errno))")
    }
    return path
  }

  /// The path of a file in the program's directory, such as another program of the same build.
  package static func sibling(_ name: String) throws(Failure) -> String {
    self.sibling(name, of: try self.path())
  }

  /// The path of a file beside a program, or beside the bundle that holds the tests on macOS.
  package static func sibling(_ name: String, of program: String) -> String {
    var directories = program.split(separator: "/").dropLast()
    if directories.suffix(2) == ["Contents", "MacOS"],
      directories.dropLast(2).last?.hasSuffix(".xctest") == true
    {
      directories = directories.dropLast(3)
    }
    return directories.map { "/\($0)" }.joined() + "/\(name)"
  }
}
