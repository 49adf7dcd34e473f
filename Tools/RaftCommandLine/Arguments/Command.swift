import RaftPlatform

/// The parsed command line of a program with subcommands.
package protocol Command: SendableMetatype {
  /// The name of the program.
  static var program: String { get }
  /// The help of the whole program, apart from the list of subcommands.
  static var help: Help { get }
  /// The subcommands, in the order of the help.
  static var subcommands: [Subcommand<Self>] { get }
  /// The formats that the program reads and writes, for `--version`.
  static var formats: [FormatVersion] { get }
  /// Whether an option may be repeated, so that its last value applies; `false` by default.
  static var allowsRepeatedOptions: Bool { get }
  /// The last operands that the variable `PROGRAM_ADDR` supplies if they are missing; none by default.
  static var addressOperands: [String] { get }
}

/// A subcommand: its name, its help, and how its arguments are read.
package struct Subcommand<Parsed>: Sendable {
  /// One or several words, such as `serve` or `log dump`.
  package let name: String
  /// The arguments that it accepts, and its help.
  package let help: Help
  fileprivate let parse: @Sendable (Arguments) throws -> Parsed

  /// Creates a subcommand; an error of `parse` is reported as a usage error.
  package init(
    _ name: String, _ help: Help, _ parse: @escaping @Sendable (Arguments) throws -> Parsed
  ) {
    self.name = name
    self.help = help
    self.parse = parse
  }

  var words: [String] { self.name.split(separator: " ").map(String.init) }
}

/// A command line that asks for help.
package struct HelpRequest: Error, Equatable {
  /// The name of a subcommand; `nil` for the whole program.
  package let topic: String?

  /// Creates a request.
  package init(_ topic: String?) { self.topic = topic }
}

extension Command {
  package static var allowsRepeatedOptions: Bool { false }
  package static var addressOperands: [String] { [] }

  /// Stands for the variable of ``addressOperands``.
  private static var addressOption: Help.Option { Help.Option("addr", "ADDR", "") }

  /// Parses the words after the program's name; the variables supply the options that they lack.
  ///
  /// - Throws: ``HelpRequest`` or ``VersionRequest`` if the words ask for that, or ``UsageError``
  ///   if they or the variables are not valid.
  package init(_ words: [String], _ variables: OptionVariables? = nil) throws {
    guard words.first != "--version" else { throw VersionRequest() }
    guard let subcommand = Self.subcommands.first(where: { words.starts(with: $0.words) }) else {
      throw Self.error(withoutSubcommand: words)
    }
    let takesAddress = subcommand.help.operands.last.map(Self.addressOperands.contains) == true
    let arguments = try Arguments(
      words.dropFirst(subcommand.words.count), for: subcommand.name, subcommand.help,
      allowsRepeats: Self.allowsRepeatedOptions,
      lastOperand: takesAddress ? variables?.value(of: Self.addressOption) : nil)
    guard var arguments else { throw HelpRequest(subcommand.name) }
    do {
      if let variables { try arguments.complete(from: variables) }
      self = try subcommand.parse(arguments)
    } catch let error as UsageError {
      throw arguments.error(arguments.namingVariables(in: error.problem), code: error.code)
    }
  }

  private static func error(withoutSubcommand words: [String]) -> any Error {
    // In `log dump`, the first word only names a group.
    let count = self.subcommands.first { $0.words.first == words.first }?.words.count ?? 1
    guard words.count >= count, !["help", "--help", "-h"].contains(words[count - 1]) else {
      return HelpRequest(self.subcommands.first { words.dropFirst().starts(with: $0.words) }?.name)
    }
    let name = words.prefix(count).joined(separator: " ")
    guard !name.hasPrefix("-") else { return UsageError("unknown option '\(name)'") }
    let names = self.subcommands.map(\.name)
    let hint = likelyMeant(name, among: names).map { "did you mean '\($0)'?" }
    return UsageError(
      "unknown subcommand '\(name)'; \(hint ?? "there are \(names.joined(separator: ", "))")")
  }

  /// The help of a subcommand, or of the whole program.
  package static func help(on topic: String? = nil) -> String {
    guard let subcommand = self.subcommands.first(where: { $0.name == topic }) else {
      return self.help.overview(of: self.program, self.subcommands.map { ($0.name, $0.help) })
    }
    return subcommand.help.help(for: subcommand.name, of: self.program)
  }

  /// Parses the arguments and the environment of this process; prints help, the version or a usage
  /// error, and exits, if they name nothing to run.
  package static func parseOrExit() -> Self {
    assert(OptionVariables.programs.contains(self.program), "children would inherit its options")
    let run = ProgramRun(self.program)
    // The runtime on Linux then reports no arguments, which would mean help and success.
    if CommandLine.arguments.isEmpty {
      run.reject(UsageError("the arguments cannot be read: is /proc mounted?", code: .unusable))
    }
    let variables = OptionVariables(of: self.program, in: OptionVariables.environment)
    let address = self.addressOperands.isEmpty ? [] : [self.addressOption]
    for warning in variables.warnings(for: self.subcommands.flatMap(\.help.options) + address) {
      run.printError(warning)
    }
    let text: String
    do {
      return try Self(Array(CommandLine.arguments.dropFirst()), variables)
    } catch let request as HelpRequest {
      text = self.help(on: request.topic)
    } catch is VersionRequest {
      text = self.versionText
    } catch {
      run.reject(error as? UsageError ?? UsageError("\(error)"))
    }
    signal(SIGPIPE, SIG_IGN)
    Output.write(text)
    exit(ExitCode.done.rawValue)
  }
}
