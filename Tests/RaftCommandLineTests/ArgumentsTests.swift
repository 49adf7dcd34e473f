import RaftCommandLine
import Testing

@Suite("The words of a command line")
struct ArgumentsTests {
  private static let help = Help(
    summary: "Paints a wall.", operands: ["WALL"],
    options: [
      Help.Option("colour", "NAME", "What to paint it with."),
      Help.Option("coats", "N", "How often. Default: 1."),
      Help.Option("wet", nil, "Do not wait until it is dry.", group: "Haste"),
    ],
    text: "Walls stay where they are.", examples: ["paint it north --coats 2"])

  private func arguments(_ line: String) throws -> Arguments? {
    try Arguments(line.split(separator: " ").map(String.init), for: "it", Self.help)
  }

  @Test("Options, flags and operands may come in any order")
  func anyOrder() throws {
    let arguments = try #require(try self.arguments("--coats=3 north --wet --colour red"))
    #expect(arguments.operands == ["north"])
    #expect(arguments.value("colour") == "red")
    #expect(try arguments.number("coats", in: 1...9) == 3)
    #expect(arguments.has("wet"))
    #expect(!arguments.has("primer"))
  }

  @Test("Behind two dashes everything is an operand, and help is none of it")
  func operands() throws {
    #expect(try self.arguments("-- --help")?.operands == ["--help"])
    #expect(try self.arguments("--help") == nil)
    #expect(try self.arguments("north -h") == nil)
  }

  @Test("Operands in brackets may be missing, and with three dots they may be many")
  func optionalOperands() throws {
    func arguments(_ names: [String], _ words: [String]) throws -> [String]? {
      let help = Help(summary: "", operands: names, options: [], text: "", examples: [])
      return try Arguments(words, for: "it", help)?.operands
    }
    #expect(try arguments(["[WALL]"], []) == [])
    #expect(try arguments(["[WALL]"], ["a"]) == ["a"])
    #expect(throws: UsageError("'b' is one word too many", subcommand: "it")) {
      try arguments(["[WALL]"], ["a", "b"])
    }
    #expect(try arguments(["ROOM", "[WALL…]"], ["a", "b", "c"]) == ["a", "b", "c"])
    #expect(throws: UsageError("ROOM is missing", subcommand: "it")) {
      try arguments(["ROOM", "[WALL…]"], [])
    }
  }

  @Test(
    "What cannot be understood is rejected with what was expected",
    arguments: [
      ("", "WALL is missing"),
      ("a b", "'b' is one word too many"),
      ("a --color red", "unknown option --color; did you mean --colour?"),
      ("a --xyz", "unknown option --xyz; the options are --colour, --coats, --wet"),
      ("a --colour", "--colour needs a value: --colour NAME"),
      ("a --wet=yes", "--wet takes no value"),
      ("a --wet --wet", "--wet is given twice"),
    ])
  func rejections(line: String, problem: String) {
    #expect(throws: UsageError(problem, subcommand: "it")) { try self.arguments(line) }
  }

  @Test("A number out of its range is rejected with the range")
  func numbers() throws {
    let arguments = try #require(try self.arguments("a --coats -1"))
    #expect(
      throws: UsageError("--coats must be a number from 0 upwards, not '-1'", subcommand: "it")
    ) {
      try arguments.number("coats", in: 0...Int.max)
    }
    #expect(throws: UsageError("--coats must be a number from 1 to 9, not '-1'", subcommand: "it"))
    {
      try arguments.number("coats", in: 1...9)
    }
    #expect(try arguments.number("colour", in: 1...9) == nil)
  }

  @Test("Where options may be repeated, the last value applies")
  func repeats() throws {
    let words = ["a", "--coats", "1", "--coats=2"]
    #expect(try Arguments(words, for: "it", Self.help, allowsRepeats: true)?.value("coats") == "2")
  }

  @Test(
    "Numbers may have a suffix",
    arguments: [("4096", 4096), ("20k", 20_000), ("3M", 3_000_000), ("1g", 1_000_000_000)])
  func magnitudes(text: String, number: Int) throws {
    #expect(try Magnitude.number(text, of: "--n", in: 1...Int.max) == number)
  }

  @Test(
    "What is no number or too large a one is rejected", arguments: ["", "k", "12q", "99999999999g"])
  func noMagnitudes(text: String) {
    #expect(throws: UsageError.self) { try Magnitude.number(text, of: "--n", in: 1...Int.max) }
  }

  @Test("A mistake names the help that explains it; a value that cannot be used does not")
  func texts() {
    #expect(UsageError("no", subcommand: "it").text(of: "paint") == "no\nTry 'paint it --help'.")
    #expect(UsageError("no").text(of: "paint") == "no\nTry 'paint --help'.")
    #expect(UsageError("no", code: .unusable).text(of: "paint") == "no")
  }

  @Test("The help names everything, in groups")
  func help() {
    #expect(
      Self.help.help(for: "it", of: "paint") == """
        Paints a wall.

        Usage: paint it WALL [options]

        Options:
          --colour NAME  What to paint it with.
          --coats N      How often. Default: 1.
          --help         This text.

        Haste:
          --wet          Do not wait until it is dry.

        Walls stay where they are.

        Examples:
          paint it north --coats 2

        """)
  }

  @Test("Help fills its lines regardless of the breaks in the source, and keeps indented lines")
  func wrapping() {
    func words(_ count: Int) -> String {
      repeatElement("word", count: count).joined(separator: " ")
    }
    let text = "\(words(21))\n\(words(2))\n  a  table\nend"
    let options = [Help.Option("long", words(8), text)]
    let help = Help(summary: "", options: options, text: text, examples: []).help(for: "", of: "")
    #expect(help.contains("\n\n\(words(20))\n\(words(3))\n  a  table\nend\n\n"))
    #expect(help.contains("--long \(words(8))\n          \(words(18))\n          \(words(5))\n"))
  }
}
