import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftPlatform
import RaftServing
import Synchronization
import TestPace
import Testing

@testable import raft_kv

@Suite("Processes that are killed", .realTime, .serialized, .timeLimit(.minutes(5)))
struct DemoTests {
  private static func writeLines(_ count: Int, to path: String) throws {
    let lines = (1...count).map { "line \($0) of \(count)\n" }
    try #require(Output.write(lines.joined(), toFile: path))
  }

  /// The numbers of the processes that the demonstration prints.
  private static func pids(in output: String) -> [pid_t] {
    output.split(separator: "process ").dropFirst().compactMap { text in
      pid_t(text.prefix { $0.isNumber })
    }
  }

  @Test(
    "The demonstration loses its leader and no line, and leaves nothing behind",
    arguments: TestDepth.cases([nil, 600], sample: [600]))
  func demo(lines: Int?) async throws {
    try await Program.withDirectory { directory in
      let (count, file) = (lines ?? DemoSubcommand.lineCount, "\(directory)/lines.txt")
      try Self.writeLines(count, to: file)
      let outcome = try await Program.run(
        ["demo"] + (lines == nil ? [] : ["--load", file]), within: .generous)
      let output = outcome.output
      #expect(outcome.ending == .exited(0), "\(output)\(outcome.errors)")
      #expect(output.contains("is killed (SIGKILL)"))
      #expect(output.contains("node 4 joined by itself"))
      #expect(output.contains("all \(count) lines are acknowledged"))
      #expect(output.contains("all \(count + 1) acknowledged writes are read back, byte for byte"))
      #expect(output.hasSuffix("nothing was lost or changed\n"))
      #expect(output.count(where: \.isNewline) <= 20)
      let pids = Self.pids(in: output)
      #expect(pids.count >= 3)
      #expect(pids.filter(Program.isRunning) == [])
      let data = try #require(output.split(separator: "their data in ").dropFirst().first)
      #expect(access(String(data.prefix { !$0.isNewline }), F_OK) != 0)
    }
  }

  @Test(
    "An interrupted demonstration ends its servers and removes their data",
    arguments: [
      SIGTERM, SIGINT, SIGKILL,
    ])
  func interrupted(signal: Int32) async throws {
    try await Program.withDirectory { directory in
      // Enough that it is still under way when the signal comes.
      try Self.writeLines(TestDepth.count(200_000, sample: 30_000), to: "\(directory)/lines.txt")
      let demo = try await Program.start(
        ["demo", "--load", "\(directory)/lines.txt"], in: directory)
      defer { demo.signal(SIGKILL) }
      #expect(try await Program.await { demo.output.contains("form a cluster") })
      let pids = Self.pids(in: demo.output)
      #expect(pids.count == 3)
      #expect(pids.filter(Program.isRunning) == pids)
      demo.signal(signal)
      let expected: ChildProcess.Termination =
        switch signal {
        case SIGTERM: .exited(143)
        case SIGINT: .exited(130)
        default: .killed(signal: SIGKILL)
        }
      #expect(await demo.end(within: .generous) == expected)
      // A killed demonstration cannot wait for its servers; the system ends them.
      #expect(try await Program.await { pids.allSatisfy { !Program.isRunning($0) } })
      let data = try #require(demo.output.split(separator: "their data in ").dropFirst().first)
      let path = String(data.prefix { !$0.isNewline })
      #expect((access(path, F_OK) == 0) == (signal == SIGKILL))
      if signal == SIGKILL { TemporaryDirectory(existing: path).remove() }
    }
  }

  @Test("What was acknowledged is there after all servers were killed at once")
  func killAll() async throws {
    try await Program.withCluster { servers, directory in
      try Self.writeLines(3000, to: "\(directory)/lines.txt")
      try await HTTPClient.with { try await Self.killAll(servers, in: directory, http: $0) }
    }
  }

  private static func killAll(
    _ servers: ServerList<NodeID>, in directory: String, http: HTTPClient
  ) async throws {
    let timeout = KVClient.Timeouts(
      total: .generous, attempt: .seconds(3).scaled, pause: .milliseconds(100))
    let client = KVClient(servers.all.map(\.api), http: http, timeout: timeout)
    let ledger = Ledger()
    let loader = Loader(
      client: client, source: try LineSource(path: "\(directory)/lines.txt"), concurrency: 32)
    let loading = Task { try await loader.run { line, receipt in ledger.note(line, receipt) } }
    #expect(await ledger.reaching(1000).value(within: .generous) != nil)
    await servers.killAll()
    loading.cancel()
    _ = await loading.result
    let acknowledged = ledger.lines
    #expect(acknowledged.count >= 1000)
    #expect(acknowledged.count < 3000)

    for server in servers.all { try await server.start() }
    var lost: [Line] = []
    for start in stride(from: 0, to: acknowledged.count, by: 100) {
      let lines = acknowledged[start...].prefix(100)
      try await withThrowingTaskGroup(of: Line?.self) { group in
        for line in lines {
          group.addTask {
            let found = try await client.read(Key(line.key))
            return found?.value.utf8.elementsEqual(line.text.utf8) == true ? nil : line
          }
        }
        for try await line in group {
          if let line { lost.append(line) }
        }
      }
    }
    #expect(lost == [])
  }
}
