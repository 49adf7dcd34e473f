import RaftCommandLine
import TestPace
import Testing

@Suite("Programs whose output goes nowhere", .realTime, .timeLimit(.minutes(5)))
struct OutputTests {
  private static let lines = [
    "raftctl --help", "raft-kv --help", "raft-sim --help", "raft-bench --help",
    "raft-chaos --help", "sensor-fleet --help", "raft-sim replay 2 --steps 2000 --format json",
  ]

  /// Runs a line of a shell, in which programs that are built with the tests are found by name.
  ///
  /// - Returns: The exit status, and what was written to standard error.
  private static func run(_ line: String) async throws -> (status: Int32?, errors: String) {
    let directory = try TemporaryDirectory(prefix: "output-tests-")
    defer { directory.remove() }
    let programs = try CurrentExecutable.sibling("")
    let errors = "\(directory.path)/errors"
    let shell = try await ChildProcess.start(
      "/bin/sh", ["-c", "PATH=\"$0:$PATH\"; \(line)", programs], standardError: errors)
    let ending = await shell.end(within: .generous)
    let reported = String(decoding: FileContent.bytes(of: errors) ?? [], as: UTF8.self)
    guard case .exited(let status) = ending else { return (nil, reported) }
    return (status, reported)
  }

  @Test("On a full disk they fail, and say why", .linuxOnly("/dev/full"), arguments: Self.lines)
  func full(_ line: String) async throws {
    let (status, errors) = try await Self.run("\(line) > /dev/full")
    #expect(status == 1)
    #expect(errors == "standard output cannot be written: No space left on device\n")
  }

  @Test("A reader that closes the pipe early causes no failure", arguments: Self.lines)
  func enough(_ line: String) async throws {
    // 141 is what a shell says of a program that was ended by SIGPIPE.
    let (status, errors) = try await Self.run(
      "{ \(line) || [ $? = 141 ] || echo failed >&2; } | true")
    #expect(status == 0)
    #expect(errors == "")
  }
}
