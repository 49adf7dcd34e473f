import RaftPlatform

/// The program that this process runs.
package enum OwnProgram {
  /// The path of the program, so that it can be started again.
  ///
  /// - Throws: ``Failure`` if the file no longer exists or cannot be run.
  package static func path() throws(Failure) -> String {
    var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
    let count = readlink("/proc/self/exe", &buffer, buffer.count)
    let path = String(
      decoding: buffer.prefix(max(count, 0)).map(UInt8.init(bitPattern:)), as: UTF8.self)
    guard count > 0, access(path, X_OK) == 0 else {
      throw Failure(.failed, "the file of this program cannot be found: \(systemMessage(errno))")
    }
    return path
  }

  /// The path of a file in the program's directory, such as another program of the same build.
  package static func sibling(_ name: String) throws(Failure) -> String {
    try self.path().split(separator: "/").dropLast().map { "/\($0)" }.joined() + "/\(name)"
  }
}
