/// The operands and options of a subcommand, and the text of its help.
package struct Help: Sendable {
  /// An option: `--name` alone, or followed by a value.
  package struct Option: Sendable {
    /// The name without the dashes.
    package let name: String
    /// The placeholder of the value in the help; `nil` if the option has none.
    package let value: String?
    /// What it does and its default.
    package let text: String
    /// The heading under which the help lists it; `nil` for the first ones, which have none.
    package private(set) var group: String?
    /// Whether an environment variable can set it.
    private(set) var hasVariable = true
    /// Whether a command line that has it leaves out the first operand.
    private(set) var replacesFirstOperand: Bool = false

    /// Creates an option.
    package init(_ name: String, _ value: String?, _ text: String, group: String? = nil) {
      self.name = name
      self.value = value
      self.text = text
      self.group = group
    }

    /// The options under a heading.
    package static func group(_ heading: String, _ options: [Option]) -> [Option] {
      options.map { option in
        var option = option
        option.group = heading
        return option
      }
    }

    /// The option without an environment variable, for what must be decided anew in each call.
    package var commandLineOnly: Option {
      var option = self
      option.hasVariable = false
      return option
    }

    /// The option as one that is given instead of the first operand, and so only on the command line.
    package var insteadOfFirstOperand: Option {
      var option: Option = self.commandLineOnly
      option.replacesFirstOperand = true
      return option
    }
  }

  /// The purpose of the subcommand, in one line.
  package let summary: String
  /// The words without dashes, in order.
  ///
  /// One such as `[NAME]` may be missing, and the last one may come any number of times: `[NAME…]`.
  package let operands: [String]
  /// The options, in the order in which the help lists them.
  package let options: [Option]
  /// Further paragraphs; the help wraps them, except for indented lines.
  package let text: String
  /// Command lines to try.
  package let examples: [String]

  /// Creates the help of a program or subcommand.
  package init(
    summary: String, operands: [String] = [], options: [Option] = [], text: String = "",
    examples: [String]
  ) {
    self.summary = summary
    self.operands = operands
    self.options = options
    self.text = text
    self.examples = examples
  }
}

extension Help {
  private static let lineWidth = 100
  /// A longer option gets a line of its own.
  private static let columnWidthMax = 32

  /// The complete help of a subcommand of this program.
  package func help(for subcommand: String, of program: String) -> String {
    let options = self.options + [Option("help", nil, "This text.")]
    let rows = options.map { option in
      Row(
        option.group ?? "Options", "--\(option.name)" + (option.value.map { " \($0)" } ?? ""),
        option.text + (option.hasVariable ? "" : " Command line only."))
    }
    return self.page(usage: [program, subcommand] + self.operands, rows, text: self.text)
  }

  /// The help of a whole program.
  func overview(of program: String, _ subcommands: [(name: String, help: Help)]) -> String {
    self.page(
      usage: [program, "SUBCOMMAND"] + self.operands,
      subcommands.map { Row("Subcommands", $0.name, $0.help.summary) },
      text: """
        '\(program) SUBCOMMAND --help' shows options and examples, and '\(program) --version' the
        version, traits and formats.

        An option --some-name that is not on the command line is read from the environment variable
        \(OptionVariables.prefix(of: program))SOME_NAME; for an option without a value, set it to
        true or false.

        \(self.text)
        """)
  }

  private typealias Row = (heading: String, term: String, text: String)

  private func page(usage: [String], _ rows: [Row], text: String) -> String {
    var parts = [Self.wrapped(self.summary), "Usage: \(usage.joined(separator: " ")) [options]"]
    let width = rows.map(\.term.count).filter { $0 <= Self.columnWidthMax }.max() ?? 0
    var headings: Set<String> = []
    for heading in rows.map(\.heading) where headings.insert(heading).inserted {
      let lines = rows.filter { $0.heading == heading }.map { row in
        let gap =
          row.term.count > width
          ? "\n" + Self.spaces(width + 4) : Self.spaces(width + 2 - row.term.count)
        return "\n  \(row.term)\(gap)\(Self.wrapped(row.text, indent: width + 4))"
      }
      parts.append("\(heading):" + lines.joined())
    }
    parts += text.split(separator: "\n\n").map { Self.wrapped(String($0)) }
    parts.append("Examples:" + self.examples.map { "\n  \($0)" }.joined())
    return parts.joined(separator: "\n\n") + "\n"
  }

  /// Fills lines with the words of a paragraph that starts at column `indent`; keeps indented lines.
  private static func wrapped(_ paragraph: String, indent: Int = 0) -> String {
    var lines: [Substring] = []
    for line in paragraph.split(separator: "\n") {
      guard !line.hasPrefix(" ") else {
        lines.append(line)
        continue
      }
      var words = line.split(separator: " ")[...]
      while var word = words.popFirst() {
        if word == "Default:", let value = words.popFirst() { word += " \(value)" }
        if let last = lines.last, !last.hasPrefix(" "),
          indent + last.count + word.count < self.lineWidth
        {
          lines[lines.count - 1] += " \(word)"
        } else {
          lines.append(word)
        }
      }
    }
    return lines.joined(separator: "\n" + self.spaces(indent))
  }

  private static func spaces(_ count: Int) -> String { String(repeating: " ", count: count) }
}
