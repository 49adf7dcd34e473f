import Raft
import RaftCommandLine
import RaftServing
import RaftSockets
import TestPace
import Testing

@Suite("Server processes and their clients", .realTime, .timeLimit(.minutes(5)))
struct ToolkitTests {
  @Test(
    "A taken port is retried, a restart keeps its ports, and only unexpected exits are failures")
  func process() async throws {
    let directory = try TemporaryDirectory(prefix: "server-process-")
    defer { directory.remove() }
    let location = try ServerLocation(data: "\(directory.path)/data")
    let server = ServerProcess(7, at: location) { _ in ["/bin/sh", "-c"] }
    let script = "mkdir '\(location.data)' && exit 2; echo ready; exec tail -f /dev/null"
    try await server.startOnFreePorts(with: [script])
    let api = server.api
    await server.kill()
    #expect(!server.isRunning && server.failures.isEmpty && api != location.api)
    let child = try await server.launch(with: ["exit 3"])
    #expect(await child.end(within: .generous) == .exited(3))
    await server.kill()
    try await server.start(with: [script])
    #expect(server.isRunning && server.api == api)
    await #expect(throws: Failure.self) { try await server.stop() }
    #expect(
      server.failures == ["server 7 ended by itself: exit status 3", "server 7 crashed: signal 15"])
    let error = await #expect(throws: Failure.self) {
      try await server.start(with: ["echo no >&2"])
    }
    #expect(error?.message.hasSuffix("  no\n") == true)
  }

  @Test("Backoff doubles up to its limit, and half of each delay is jitter")
  func backoff() {
    var backoff = Backoff(upTo: .milliseconds(100))
    for limit in [20, 40, 80, 100, 100] {
      let delay = backoff.nextWithJitter()
      #expect(delay >= .milliseconds(limit / 2) && delay <= .milliseconds(limit))
    }
  }
}
