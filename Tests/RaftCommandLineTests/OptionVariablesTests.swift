import RaftCommandLine
import RaftPlatform
import TestPace
import Testing

/// A program whose only subcommand describes the options that it got.
private struct Paint: Command {
  let options: String

  static let program = "wall-paint"
  static let formats: [FormatVersion] = [("recipe", 3)]
  static let help = Help(summary: "Paints walls.", examples: [])
  static let known =
    [Help.Option("coats", "N", ""), .init("coats-max", "N", ""), .init("wet", nil, "")]
    + Help.Option.group("Other", [.init("port", "N", ""), .init("yes", nil, "").commandLineOnly])
  static let subcommands: [Subcommand<Self>] = [
    .init("it", Help(summary: "", options: known, examples: [])) { arguments in
      _ = try arguments.number("coats-max", in: 1...9)
      let given = known.compactMap { option in
        arguments.value(option.name).map { "\(option.name)=\($0)" }
      }
      return Paint(options: given.joined(separator: " "))
    }
  ]
}

@Suite("Options from environment variables")
struct OptionVariablesTests {
  private static func variables(_ entries: String) -> OptionVariables {
    OptionVariables(
      of: Paint.program, in: entries.split(separator: " ").map { Array("WALL_PAINT_\($0)".utf8) })
  }

  private static func options(_ entries: String, _ line: String = "") throws -> String {
    try Paint("it \(line)".split(separator: " ").map(String.init), self.variables(entries)).options
  }

  @Test(
    "A variable sets the option that the command line leaves out",
    arguments: [
      ("COATS=2 COATS_MAX=3", "", "coats=2 coats-max=3"), ("COATS=2", "--coats 4", "coats=4"),
      ("COATS_MAX=x WET=x", "--coats-max 4 --wet", "coats-max=4 wet="),
      ("COATS=a=b", "", "coats=a=b"), ("COATS=", "", "coats="), ("COATS", "", ""),
      ("WET=True", "", "wet="), ("WET=1", "", "wet="), ("WET=false", "", ""), ("WET=0", "", ""),
      ("WET=false", "--wet", "wet="), ("YES=true", "", ""), ("PORT=tcp://10.0.0.1:80", "", ""),
    ])
  func values(entries: String, line: String, expected: String) throws {
    #expect(try Self.options(entries, line) == expected)
  }

  @Test(
    "An error names the variable that caused it, and no other",
    arguments: [
      ("WET=", "", "WALL_PAINT_WET must be true, false, 1 or 0, not ''"),
      ("COATS_MAX=2", "--coats-max 0", "--coats-max must be a number from 1 to 9, not '0'"),
      (
        "COATS=2 COATS_MAX=0", "",
        "--coats-max must be a number from 1 to 9, not '0' (WALL_PAINT_COATS_MAX sets --coats-max)"
      ),
    ])
  func errors(entries: String, line: String, problem: String) {
    #expect(throws: UsageError(problem, subcommand: "it")) { try Self.options(entries, line) }
  }

  @Test("A directory in quotes is rejected, and other values in quotes cause a warning")
  func quotes() throws {
    let shed: Help.Option = Help.Option("shed", "DIR", "")
    for quote in ["\"", "'"] {
      let value: String = "\(quote)/data\(quote)"
      let problem: String =
        "WALL_PAINT_SHED must be a path without quotes around it or a comment behind it, not '\(value)'"
      #expect(throws: UsageError(problem)) { try Self.variables("SHED=\(value)").value(of: shed) }
      #expect(try Self.options("COATS=\(value)") == "coats=\(value)")
      #expect(
        Self.variables("COATS=\(value) SHED=/o'clock").warnings(for: Paint.known + [shed])
          == ["the quotes in WALL_PAINT_COATS are part of its value"])
    }
  }

  @Test("A value that is not UTF-8 is rejected, but does not prevent help or the version")
  func invalidBytes() {
    let variables = OptionVariables(of: Paint.program, in: ["WALL_PAINT_COATS=".utf8 + [0xFF]])
    #expect(throws: UsageError("WALL_PAINT_COATS is not valid UTF-8", subcommand: "it")) {
      try Paint(["it"], variables)
    }
    #expect(throws: HelpRequest("it")) { try Paint(["it", "--help"], variables) }
    #expect(throws: VersionRequest()) { try Paint(["--version"], variables) }
  }

  @Test("Variables without an effect are reported, except those that Kubernetes sets")
  func warnings() {
    let variables = Self.variables(
      "COAT=1 WET=1 YES=1 PORT=a SERVICE_HOST=a API_SERVICE_PORT_HTTP=1 PORT_80_TCP_ADDR=a")
    #expect(
      variables.warnings(for: Paint.known) == [
        "WALL_PAINT_COAT is ignored: there is no such option; did you mean WALL_PAINT_COATS?",
        "WALL_PAINT_YES is ignored: --yes works only on the command line",
      ])
  }

  @Test("A child process inherits the environment without any program's options", .exitsProcess)
  func children() async {
    await #expect(processExitsWith: .success) {
      for name in ["RAFT_KV_PEERS", "RAFTCTL_TLS", "RAFT_KV"] { setenv(name, "set", 1) }
      let script = "printf \"$RAFT_KV_PEERS,$RAFTCTL_TLS,$RAFT_KV\""
      let process = try PipedProcess("/bin/sh", ["-c", script], .shared)
      guard process.readAll() == Array(",,set".utf8) else { exit(1) }
    }
  }
}
