import RaftCommandLine
import TestPace
import Testing

@Suite("The help of all programs", .realTime, .timeLimit(.minutes(5)))
struct HelpTests {
  private static func help(_ program: String, _ subcommand: Substring = "") async throws -> String {
    let words = subcommand.split(separator: " ").map(String.init) + ["--help"]
    let child = try await ChildProcess.start(
      OwnProgram.sibling(program), words, standardError: "/dev/null")
    #expect(await child.end(within: .seconds(60).patient) == .exited(0))
    for line in child.output.split(separator: "\n") { #expect(line.count <= 100, "\(line)") }
    return child.output
  }

  @Test(
    "Every subcommand is listed with its summary, and has --help with usage and an example",
    arguments: [
      "raft-kv": 20, "sensor-fleet": 13, "raftctl": 10, "raft-sim": 7, "raft-bench": 6,
      "raft-chaos": 2,
    ])
  func subcommands(program: String, count: Int) async throws {
    let list = try await Self.help(program).split(separator: "\n\n")[2]
    let rows = list.split(separator: "\n").dropFirst().map { $0.split(separator: "  ") }
    try #require(rows.count == count)
    for row in rows {
      let help = try await Self.help(program, row[0])
      #expect(help.hasPrefix("\(row[1].trimmingPrefix(" "))\n\nUsage: \(program) \(row[0]) "))
      #expect(help.contains("\nExamples:\n  \(program) \(row[0])"))
    }
  }
}
