import RaftCommandLine
import RaftService
import TestPace
import Testing

@testable import raftctl

@Suite("raftctl restores and replaces single groups", .realTime, .timeLimit(.minutes(5)))
struct RestoreSubcommandTests {
  private static let limit: Duration = .generous

  private static func run(_ words: String...) async throws -> Report {
    let invocation = try Invocation(["backup"] + words + ["--timeout", "120"])
    do { return try await invocation.perform() } catch {
      return Report(note: error.message, code: error.code)
    }
  }

  @Test("Only the named group is replaced or restored, and no remedy removes a group")
  func oneGroup() async throws {
    let directory = try TemporaryDirectory(prefix: "raftctl-tests-")
    defer { directory.remove() }
    let one: String = "\(directory.path)/one"
    let all: String = "\(directory.path)/all"
    try await withHosts(2) { hosts, peers, _ in
      func write(_ number: Int, to name: String) async throws -> Int {
        try await hosts[0].createGroup(name, within: Self.limit)
        let server = try await hosts[0].group(name, within: Self.limit)
        try await server.write(number, within: Self.limit)
        return try await server.read(within: Self.limit) { $0.value }
      }
      _ = try await write(1, to: "a")
      #expect(try await Self.run(one, peers[0]).code == .done)
      for name in ["a", "b", "erased"] { _ = try await write(10, to: name) }
      #expect(try await Self.run(all, peers[0]).code == .done)
      try await hosts[0].removeGroup("erased", within: Self.limit)
      _ = try await write(100, to: "b")

      let inTheWay: Report = try await Self.run("restore", all, peers[0], "--group", "a")
      #expect(inTheWay.code == .failed && inTheWay.note?.contains("--replace") == true)
      #expect(inTheWay.note?.contains("remove") == false)
      let unnamed: Report = try await Self.run("restore", all, peers[0], "--replace")
      #expect(unnamed.code == .unusable && unnamed.note?.contains("--group") == true)
      for words in [["--group", "c"], ["--group", "c", "--replace"]] {
        let invocation = try Invocation(["backup", "restore", all, peers[0]] + words)
        let failure = await #expect(throws: Failure.self) { try await invocation.perform() }
        #expect(failure?.code == .unusable && failure?.message.contains("no group 'c'") == true)
      }
      let gone: Report = try await Self.run(
        "restore", all, peers[0], "--group", "erased", "--replace")
      #expect(gone.code == .noMatch)

      let only: Report = try await Self.run("restore", one, peers[1], "--replace")
      #expect(only == Report(output: "\(one): the group 'a' is replaced\n"))
      #expect(try await write(1, to: "a") == 2)
      let named: Report = try await Self.run(
        "restore", all, peers[0], "--group", "a", "--replace", "--format", "json")
      #expect(named.output == #"{"replaced":"a"}"# + "\n")
      #expect(try await [write(1, to: "a"), write(1, to: "b")] == [12, 111])
      let again: Report = try await Self.run("restore", all, peers[0], "--group", "a")
      #expect(again.code == .failed && again.note?.contains("--replace") == true)

      try await hosts[0].removeGroup("b", within: Self.limit)
      let restored: Report = try await Self.run("restore", all, peers[0], "--group", "b")
      #expect(restored == Report(output: "\(all): the group 'b' is restored\n"))
      #expect(try await hosts[0].groupNames(within: Self.limit) == ["a", "b"])
    }
  }
}
