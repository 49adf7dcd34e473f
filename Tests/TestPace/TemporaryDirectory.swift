internal import RaftPlatform

/// Creates a directory with a unique name in the system's directory for temporary files.
package func makeTemporaryDirectory() -> String {
  let parent = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
  var template = Array("\(parent)\(parent.hasSuffix("/") ? "" : "/")raft-tests-XXXXXX".utf8CString)
  return template.withUnsafeMutableBufferPointer { buffer in
    guard let path = buffer.baseAddress.flatMap({ mkdtemp($0) }) else {
      preconditionFailure("cannot create a directory in \(parent): errno \(errno)")
    }
    return String(cString: path)
  }
}
