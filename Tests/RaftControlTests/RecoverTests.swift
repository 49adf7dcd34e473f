import RaftCommandLine
import RaftConcurrency
import RaftService
import RaftServing
import TestPace
import Testing

@testable import raftctl

@Suite("raftctl recovers a group", .realTime, .timeLimit(.minutes(5)))
struct RecoverTests {
  private struct Sum: SynchronousStateMachine, Codable {
    var value = 0

    mutating func apply(_ number: Int, in context: ApplyContext) { self.value += number }
  }

  private static let limit = Duration.seconds(30).patient

  /// Repeats a command until its output or its error has this text.
  @discardableResult
  private static func run(_ words: [String], until text: String) async throws -> String {
    let (deadline, invocation) = (ContinuousClock.now + Self.limit, try Invocation(words))
    while true {
      let output: String
      do { output = try await invocation.perform().output } catch { output = error.message }
      if output.contains(text) { return output }
      try #require(ContinuousClock.now < deadline, "\(output)")
      _ = await Promise<Void>().value(within: .milliseconds(50))
    }
  }

  @Test("It needs a confirmation, prints the command, and the lost server can then be removed")
  func recover() async throws {
    let directory = try TemporaryFolder(prefix: "raftctl-tests-")
    defer { directory.remove() }
    let peers = try (0..<3).map { _ in "\(try ServerPlace(data: "").raft)" }
    try await withThrowingTaskGroup(of: Void.self) { group in
      var hosts: [RaftHost<Sum>] = []
      for address in peers {
        let host = try await RaftHost(at: address, in: "\(directory.path)/\(address)", peers: peers)
        {
          _ in
          Sum()
        } configure: {
          ($0.server.allowsOperators, $0.server.logger) = (true, NodeLogger { _ in })
        }
        hosts.append(host)
        group.addTask { try await host.run() }
      }
      for host in hosts { try await host.waitUntilReady(within: Self.limit) }
      try await hosts[0].createGroup("a", on: [1, 2], within: Self.limit)
      try await hosts[0].group("a", within: Self.limit).write(7, within: Self.limit)
      let look = ["recover", "a", peers[2], "--lost", "2"]
      #expect(throws: UsageError.self) { try Invocation(look + ["--last", "T1-N1.1"]) }
      #expect(throws: UsageError.self) { try Invocation(look + ["--unsafe"]) }
      try await Self.run(look, until: "has a majority")
      await hosts[1].shutdown()
      try await Self.run(["recover", "a", peers[2]], until: "declare it lost")
      try await Self.run(look + ["--format", "json"], until: #""survivor":1,"#)
      try await Self.run(look + ["--unsafe", "--last", "1", "--reason", "x"], until: "log ends at")
      let output = try await Self.run(look, until: "Nothing was changed")
      let command = try #require(output.split(separator: "raftctl ").last)
        .split(separator: " ").prefix(9).map { $0.filter { $0 != "'" } }
      try await Self.run(command + ["Ann", "--timeout", "60"], until: "It is recovered")
      try await hosts[0].drainServer(2, within: Self.limit)
      try await Self.run(["remove", "2", peers[0]], until: "is removed")
      let server = try await hosts[2].group("a", within: Self.limit)
      #expect(try await server.read(within: Self.limit) { $0.value } == 7)
      group.cancelAll()
      try await group.waitForAll()
    }
  }
}
