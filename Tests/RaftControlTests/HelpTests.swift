import RaftCommandLine
import TestPace
import Testing

@Suite("The help of all programs", .realTime, .timeLimit(.minutes(5)))
struct HelpTests {
  private static func help(_ program: String, _ subcommand: Substring = "") async throws -> String {
    let words = subcommand.split(separator: " ").map(String.init) + ["--help"]
    let child = try await ChildProcess.start(
      CurrentExecutable.sibling(program), words, standardError: "/dev/null")
    #expect(await child.end(within: .generous) == .exited(0))
    for line in child.output.split(separator: "\n") { #expect(line.count <= 100, "\(line)") }
    return child.output
  }

  @Test(
    "Every subcommand is listed with its summary, and has --help with usage and an example",
    arguments: [
      "raft-kv": 21, "sensor-fleet": 14, "raftctl": 38, "raft-sim": 9, "raft-bench": 16,
      "raft-chaos": 5, "raft-endurance": 2,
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

  private static let completions = [
    ("dr", "drain"), ("backup ''", "extract replay restore verify writes"),
    ("backup verify ''", ""),
    ("groups remove a --d", "--delete-data"), ("status a:1 --format j", "json"),
    ("--v", "--version"),
  ]

  /// The words that a shell offers after the script of `raftctl completion` and this one.
  private static func offers(in shell: String, _ script: String) async throws -> String {
    let child = try await ChildProcess.start(
      "/usr/bin/env",
      [shell, "-c", #"compdef() { :; }; eval "$("$0" completion \#(shell))"; "# + script]
        + [CurrentExecutable.sibling("raftctl")], standardError: "/dev/null")
    #expect(await child.end(within: .generous) == .exited(0))
    return child.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
  }

  @Test("raftctl completes in bash", .needsPrograms("bash"), arguments: Self.completions)
  func bash(line: String, expected: String) async throws {
    let words = "COMP_WORDS=(raftctl \(line)); COMP_CWORD=$((${#COMP_WORDS[@]} - 1))"
    #expect(
      try await Self.offers(in: "bash", "\(words); _raftctl; echo ${COMPREPLY[*]}") == expected)
  }

  @Test("raftctl completes in zsh", .needsPrograms("zsh"), arguments: Self.completions)
  func zsh(line: String, expected: String) async throws {
    let words =
      "words=(raftctl \(line)); CURRENT=$#words; compadd() { echo ${(M)@[2,-1]:#$words[-1]*}; }"
    #expect(try await Self.offers(in: "zsh", "\(words); _raftctl") == expected)
  }

  @Test("--version names the program, its traits and formats", arguments: OptionVariables.programs)
  func version(program: String) throws {
    let process = try PipedProcess(CurrentExecutable.sibling(program), ["--version"], .shared)
    let lines = String(decoding: process.readAll(), as: UTF8.self).split(separator: "\n")
    #expect(process.reap() == .exited(0))
    try #require(lines.count > 3)
    #expect(lines[0].hasPrefix("\(program) ") && lines[1].hasPrefix("traits: "))
    #if TLS
    #expect(lines[1].contains("TLS"))
    #else
    #expect(!lines[1].contains("TLS"))
    #endif
    #if SQLite
    #expect(lines[1].contains("SQLite"))
    #endif
    #expect(lines.contains("  protocol: 1") && lines.contains("  flight recording: 2"))
    #expect(lines.contains("  log segment: 2") == (program != "raft-sim"))
  }

  @Test(
    "Programs read options from the environment, except those that are decided in each call",
    arguments: [
      ("RAFT_KV_ID=x raft-kv serve", "not 'x' (RAFT_KV_ID sets --id)"),
      ("RAFTCTL_FORMAT=x raftctl log dump a", "not 'x' (RAFTCTL_FORMAT sets --format)"),
      ("RAFT_KV_UNSAFE=1 raft-kv recover", "RAFT_KV_UNSAFE is ignored"),
      ("SENSOR_FLEET_YES=1 sensor-fleet keep", "SENSOR_FLEET_YES is ignored"),
      ("RAFT_KV_ROLE=x raft-kv join 1 127.0.0.1:1 127.0.0.1:2 --timeout x", "--timeout must be"),
    ])
  func environment(line: String, expected: String) throws {
    let script = "PATH=\"$0:$PATH\"; \(line) 2>&1"
    let process = try PipedProcess(
      "/bin/sh", ["-c", script, CurrentExecutable.sibling("")], .shared)
    let output = String(decoding: process.readAll(), as: UTF8.self)
    #expect(process.reap() == .exited(ExitCode.usage.rawValue))
    #expect(output.contains(expected), "\(output)")
  }
}
