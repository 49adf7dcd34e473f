import RaftCommandLine
import RaftPlatform
import TestPace
import Testing

@testable import raft_kv

@Suite("The example script", .realTime, .timeLimit(.minutes(5)))
struct ScriptTests {
  @Test(
    "It forms a cluster with curl alone, and every response is right",
    .needsPrograms("curl"))
  func script() async throws {
    let root = "/" + #filePath.split(separator: "/").dropLast(3).joined(separator: "/")
    try await Program.withDirectory { directory in
      let script = try await ChildProcess.start(
        "/usr/bin/env",
        [
          "RAFT_KV=\(Program.path)", "API_BASE=0", "RAFT_BASE=0", "TMPDIR=\(directory)", "/bin/sh",
          "\(root)/Examples/test-cluster.sh",
        ], standardError: "\(directory)/errors")
      let ending = await script.end(within: .generous)
      if ending == nil { script.signal(SIGTERM) }
      #expect(ending == .exited(0), "\(Program.errors(in: directory))")
      #expect(script.output.hasSuffix("Every response was right.\n"))
    }
  }
}
