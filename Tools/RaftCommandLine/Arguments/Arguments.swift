/// The parsed arguments of a subcommand: operands, and options with and without a value.
package struct Arguments {
  /// The subcommand, whose help an error points to.
  package let subcommand: String
  /// The words without dashes.
  package private(set) var operands: [String] = []
  /// Whether the last operand comes from the environment.
  package private(set) var isLastOperandImplied = false
  private let known: [Help.Option]
  private let allowsRepeats: Bool
  private var values: [String: String] = [:]
  /// The options that environment variables have set, with the names of those.
  private var origins: [(option: String, variable: String)] = []

  /// An error lists the known options if there are at most this many.
  private static let namedMax = 12

  /// Parses the words by a subcommand's help; `nil` if they ask for help.
  ///
  /// `lastOperand` is taken if the words lack only that one.
  ///
  /// - Throws: ``UsageError`` for an unknown or repeated option, a missing value, or operands that
  ///   are missing or too many.
  package init?(
    _ words: some Sequence<String>, for subcommand: String, _ help: Help,
    allowsRepeats: Bool = false, lastOperand: String? = nil
  ) throws(UsageError) {
    self.subcommand = subcommand
    self.known = help.options
    self.allowsRepeats = allowsRepeats
    guard try self.take(words) else { return nil }
    let names: [String] = Array(help.operands.dropFirst(self.isFirstOperandReplaced ? 1 : 0))
    if let lastOperand, self.operands.count == names.count - 1 {
      self.operands.append(lastOperand)
      self.isLastOperandImplied = true
    }
    guard self.operands.count >= names.count(where: { !$0.hasPrefix("[") }) else {
      throw self.error("\(names[self.operands.count]) is missing")
    }
    guard self.operands.count <= names.count || names.last?.hasSuffix("…]") == true else {
      throw self.error("'\(self.operands[names.count])' is one word too many")
    }
  }

  /// Whether an option stands in for the first operand, which ``operands`` then lacks.
  package var isFirstOperandReplaced: Bool {
    self.known.contains { $0.replacesFirstOperand && self.has($0.name) }
  }

  /// Sets the options that the words did not set from their environment variables.
  mutating func complete(from variables: OptionVariables) throws(UsageError) {
    for option in self.known where !self.has(option.name) {
      guard let value = try variables.value(of: option) else { continue }
      self.values[option.name] = value
      self.origins.append((option.name, variables.name(for: option.name)))
    }
  }

  /// The problem, followed by the variables that have set the options that it names.
  func namingVariables(in problem: String) -> String {
    let words = problem.split { !$0.isLetter && !$0.isNumber && $0 != "-" }
    let notes = self.origins.filter { words.contains("--\($0.option)") }
      .map { "\($0.variable) sets --\($0.option)" }
    return notes.isEmpty ? problem : "\(problem) (\(notes.joined(separator: ", ")))"
  }

  /// Parses all words; `false` if one asks for help.
  private mutating func take(_ words: some Sequence<String>) throws(UsageError) -> Bool {
    var rest = Array(words)[...]
    var isBehindOptions = false
    while let word = rest.popFirst() {
      if isBehindOptions {
        self.operands.append(word)
      } else if word == "--" {
        isBehindOptions = true
      } else if word == "--help" || word == "-h" {
        return false
      } else if word.hasPrefix("--") {
        try self.takeOption(word.dropFirst(2), &rest)
      } else {
        self.operands.append(word)
      }
    }
    return true
  }

  private mutating func takeOption(
    _ text: Substring, _ rest: inout ArraySlice<String>
  ) throws(UsageError) {
    let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
    let name = String(parts[0])
    guard let option = self.known.first(where: { $0.name == name }) else {
      throw self.error("unknown option --\(name)\(self.hint(for: name))")
    }
    guard self.allowsRepeats || !self.has(name) else {
      throw self.error("--\(name) is given twice")
    }
    switch (option.value, parts.count) {
    case (nil, 1):
      self.values[name] = ""
    case (nil, _):
      throw self.error("--\(name) takes no value")
    case (_, 2):
      self.values[name] = String(parts[1])
    case (let placeholder?, _):
      guard let value = rest.popFirst() else {
        throw self.error("--\(name) needs a value: --\(name) \(placeholder)")
      }
      self.values[name] = value
    }
  }

  private func hint(for name: String) -> String {
    let names = self.known.map(\.name)
    if let meant = likelyMeant(name, among: names) { return "; did you mean --\(meant)?" }
    guard (1...Self.namedMax).contains(names.count) else { return "" }
    return "; the options are \(names.map { "--\($0)" }.joined(separator: ", "))"
  }

  /// A usage error that points to this subcommand's help.
  package func error(_ problem: String, code: ExitCode = .usage) -> UsageError {
    UsageError(problem, subcommand: self.subcommand, code: code)
  }

  /// Whether the option is given.
  package func has(_ name: String) -> Bool {
    self.values[name] != nil
  }

  /// The option's value; `nil` if it is not given.
  package func value(_ name: String) -> String? {
    self.values[name]
  }

  /// The value of a required option.
  package func required(_ name: String) throws(UsageError) -> String {
    guard let value = self.values[name] else { throw self.error("--\(name) is missing") }
    return value
  }

  /// The option's value as a number in this range; `nil` if it is not given.
  package func number<Number: FixedWidthInteger>(
    _ name: String, in range: ClosedRange<Number>
  ) throws(UsageError) -> Number? {
    guard let text = self.values[name] else { return nil }
    guard let number = Number(text), range.contains(number) else {
      let last = range.upperBound == .max ? "upwards" : "to \(range.upperBound)"
      throw self.error("--\(name) must be a number from \(range.lowerBound) \(last), not '\(text)'")
    }
    return number
  }

  /// The option's value as a number with or without a suffix, as in `20k`; `nil` if it is not
  /// given.
  package func magnitude(_ name: String, in range: ClosedRange<Int>) throws(UsageError) -> Int? {
    guard let text = self.values[name] else { return nil }
    do throws(UsageError) {
      return try Magnitude.number(text, of: "--\(name)", in: range)
    } catch {
      throw self.error(error.problem)
    }
  }

  /// The option's value as one of these words; `nil` if it is not given.
  package func choice<Choice: RawRepresentable & CaseIterable>(
    _ name: String, of type: Choice.Type = Choice.self
  ) throws(UsageError) -> Choice? where Choice.RawValue == String {
    try self.values[name].map { text throws(UsageError) in try self.choice(text, for: name) }
  }

  /// A part of the option's value as one of these words.
  package func choice<Choice: RawRepresentable & CaseIterable>(
    _ text: String, for name: String
  ) throws(UsageError) -> Choice where Choice.RawValue == String {
    guard let choice = Choice(rawValue: text) else {
      let words = Choice.allCases.map(\.rawValue).joined(separator: " or ")
      throw self.error("--\(name) must be \(words), not '\(text)'")
    }
    return choice
  }
}
