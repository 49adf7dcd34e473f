import Raft
import RaftCommandLine
import Testing

@testable import raftctl

@Suite("raftctl parses its arguments, or reports what is wrong with them")
struct InvocationTests {
  @Test("Each subcommand takes a directory, and a format")
  func takesDirectories() throws {
    #expect(
      try Invocation(["log", "inspect", "n1"]) == .inspectLog(DirectoryOptions(directory: "n1")))
    #expect(
      try Invocation(["log", "verify", "n1", "--format", "json"])
        == .verifyLog(DirectoryOptions(directory: "n1", format: .json)))
    #expect(
      try Invocation(["snapshot", "inspect", "n1", "--content"])
        == .inspectSnapshots(DirectoryOptions(directory: "n1"), content: .checked))
  }

  @Test(
    "RAFTCTL_ADDR supplies a missing address, and times have units",
    arguments: [
      ("status", "status a:1,b:1"), ("status c:1", "status c:1"), ("remove 3", "remove 3 a:1,b:1"),
      ("state", "state a:1,b:1"), ("recover acme", "recover acme a:1,b:1"),
      ("recover --id 1 --data n1", "recover --id 1 --data n1"),
      ("backup file --timeout 2m", "backup file a:1,b:1 --timeout 120"),
      ("timers cancel x --timeout 5S", "timers cancel x a:1,b:1 --timeout 5"),
    ])
  func address(line: String, meaning: String) throws {
    let variables = OptionVariables(of: "raftctl", in: [Array("RAFTCTL_ADDR=a:1,b:1".utf8)])
    #expect(
      try Invocation(line.split(separator: " ").map(String.init), variables)
        == Invocation(meaning.split(separator: " ").map(String.init)))
  }

  @Test("A dump has bounds in a table, and none in JSON unless they are asked for")
  func bindsDumps() throws {
    guard case .dumpLog(let table) = try Invocation(["log", "dump", "n1"]),
      case .dumpLog(let json) = try Invocation([
        "log", "dump", "n1", "--format=json", "--from=3", "--through=9", "--bytes", "1k",
      ])
    else {
      Issue.record("not understood")
      return
    }
    #expect(table.limit == 1000 && table.byteLimit == 48 && table.from == nil)
    #expect(json.limit == .max && json.byteLimit == 1000)
    #expect(json.from == 3 && json.through == 9)
  }

  @Test(
    "What cannot be understood is reported, with the subcommand that was meant",
    arguments: [
      (["log", "inpect", "n1"], "did you mean 'log inspect'"),
      (["log", "verify"], "DIR is missing"),
      (["log", "verify", "a", "b"], "'b' is one word too many"),
      (["logs"], "unknown subcommand 'logs'"),
      (["log", "dump", "n1", "--from", "9", "--through", "3"], "--from 9 is after --through 3"),
      (["log", "dump", "n1", "--frm", "3"], "did you mean --from"),
      (["log", "inspect", "n1", "--format", "text"], "must be table or json"),
      (["remove", "127.0.0.1:1", "2"], "is not a node ID"),
      (["backup", "file"], "ADDR is missing"),
      (["backup", "replay", "dir", "file", "--until", "2027-01-02 09:30"], "has no time zone"),
      (["backup", "file", "127.0.0.1:1,127.0.0.1:2", "--local"], "one server"),
      (["status", "a:1", "--timeout", "5m"], "from 100ms to 4m"),
      (["backup", "extract", "file", "-"], "not a pipe"),
      (["backup", "replay", "dir", "-"], "not a pipe"),
      (["completion", "fish"], "bash or zsh"),
      (["status", ","], "names no server"),
      (["timers", "cancel", "127.0.0.1:1"], "ADDR is missing"),
      (["effects", "127.0.0.1:1", "--limit", "1001"], "--limit must be"),
      (["effects", "retry", "1-1", "127.0.0.1:1", "--local"], "unknown option --local"),
      (["effects", "remove", "a:1"], "ADDR is missing"),
      (["effects", "remove", "1-1", "a:1", "--queue", "q"], "one word too many"),
      (["effects", "remove", "a:1", "--all-groups"], "with --all, --queue or --name"),
      (["effects", "retry", "a:1", "--all", "--all-groups", "--group", "a"], "exclude each other"),
      (["effects", "a:1", "--all-groups", "--local"], "exclude each other"),
    ])
  func explains(_ words: [String], _ expected: String) {
    let error = #expect(throws: UsageError.self) { try Invocation(words) }
    #expect(error?.problem.contains(expected) == true && error?.code == .usage)
  }

  @Test(
    "Help is there for the program and for each subcommand",
    arguments: Invocation.subcommands.map(\.name)
  )
  func helps(_ subcommand: String) {
    let words = subcommand.split(separator: " ").map(String.init)
    #expect(throws: HelpRequest(subcommand)) { try Invocation(words + ["--help"]) }
    #expect(throws: HelpRequest(subcommand)) { try Invocation(["help"] + words) }
    if !Invocation.subcommands.contains(where: { $0.name == words[0] }) {
      #expect(throws: HelpRequest(nil)) { try Invocation(Array(words.prefix(1))) }
    }
    let operand =
      [
        "dashboard": "ADDRS", "status": "ADDRS", "groups": words.count == 1 ? "ADDRS" : "NAME ADDR",
        "drain": "ID ADDR", "resume": "ID ADDR", "completion": "SHELL", "transfer": "ADDR",
        "remove": "ID ADDR",
        "backup": ["replay": "DIR OUTPUT", "writes": "DIR"][words.last ?? ""] ?? "FILE",
        "can-stop": "ID ADDR", "top": "ADDRS",
        "recover": "[GROUP] [ADDR]", "promote": "ID ADDR",
        "demote": "ID ADDR", "rebalance": "ADDR", "state": "SOURCE", "skip": "ITEM ADDR",
        "timers": words.count == 1 ? "ADDR" : "ID ADDR", "query": "SQL ADDR",
        "effects": ["retry", "remove"].contains(words.last) ? "ID ADDR" : "ADDR",
        "migrate": "ADDR",
      ][words[0]]
    #expect(
      Invocation.help(on: subcommand).contains("Usage: raftctl \(subcommand) \(operand ?? "DIR")"))
    #expect(Invocation.help().contains(subcommand))
  }
}
