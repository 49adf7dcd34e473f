import RaftFiles
import RaftPlatform

/// A new directory for one measurement, which is removed with all that is in it.
enum BenchDirectory {
  /// Calls the body with the path of a new directory within this one.
  static func with<Value>(in parent: String, _ body: (String) async throws -> Value) async throws
    -> Value
  {
    let directory = try self.make(in: parent)
    do {
      let value = try await body(directory)
      try SystemFileSystem().removeAll(directory)
      return value
    } catch {
      try? SystemFileSystem().removeAll(directory)
      throw error
    }
  }

  /// Creates one in this directory, and returns its path.
  static func make(in directory: String) throws(BenchFailure) -> String {
    var template = Array(FilePath.joining(directory, "raft-bench.XXXXXX").utf8CString)
    let made = template.withUnsafeMutableBufferPointer { buffer in
      buffer.baseAddress.flatMap { mkdtemp($0) }.map { String(cString: $0) }
    }
    guard let made else {
      throw BenchFailure(
        "no directory can be made in '\(directory)': \(String(cString: strerror(errno)))")
    }
    return made
  }
}
