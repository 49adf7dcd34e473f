import RaftCommandLine
import RaftPlatform

/// A run of the program `raft-sim` that was built with these tests.
enum SimulatorProcess {
  struct Result {
    let output: String
    let errors: String
    let status: Int32
  }

  /// Runs it to its end, on one core, or on as many as there are.
  static func run(_ line: String, cores: String? = nil) throws -> Result {
    var words = ["-u", "SWIFT_DETERMINISTIC_HASHING"]
    if let cores, access("/usr/bin/taskset", X_OK) == 0 {
      words += ["/usr/bin/taskset", "-c", cores]
    }
    words +=
      [try CurrentExecutable.sibling("raft-sim")] + line.split(separator: " ").map(String.init)
    let directory = try TemporaryDirectory(prefix: "raft-sim-tests-")
    defer { directory.remove() }
    let errors = "\(directory.path)/errors"
    let process = try PipedProcess("/usr/bin/env", words, .apart(standardError: errors))
    let output = String(decoding: process.readAll(), as: UTF8.self)
    let status =
      switch process.reap() {
      case .exited(let status): status
      case .killed(let signal): 128 + signal
      }
    return Result(
      output: output, errors: String(decoding: FileContent.bytes(of: errors) ?? [], as: UTF8.self),
      status: status)
  }
}
