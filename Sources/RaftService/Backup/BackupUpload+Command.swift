import RaftCluster
import RaftConcurrency
import RaftPlatform

extension BackupUpload {
  /// Creates an upload that runs a program.
  ///
  /// ```swift
  /// schedule.upload = try BackupUpload(command: ["rclone", "copyto", "%p", "backups:%f"])
  /// ```
  ///
  /// In the arguments, `%p` stands for ``File/path``, `%f` for ``File/name``, and `%%` for `%`. No
  /// shell interprets them. Exit status 0 means that the file is stored. Anything else is a
  /// failure, whose error includes the end of the program's standard error, with possible secrets
  /// from the arguments removed.
  ///
  /// A command with `%d` in place of those two stores many files in one run, which suits the backup of
  /// many groups. `%d` stands for the schedule's directory, and standard input has the ``File/name`` of
  /// each file on a line, as `rclone copy %d backups: --files-from-raw -` expects.
  ///
  /// The program gets the environment and the working directory of this process. Its
  /// standard output is discarded. It has a process group of its own, so that Ctrl-C does not reach
  /// it. That group is killed when the program ends, or when the upload is cancelled.
  ///
  /// - Parameter command: The program, which is searched in `PATH`, and its arguments.
  /// - Throws: `ClusterError` of the kind `invalid` if the command is empty, has neither `%p` nor `%d`, or has an
  ///   unknown placeholder.
  public init(command: [String]) throws(ClusterError) {
    let parsed: UploadCommand = try UploadCommand(command)
    self.init(.command(command), fileCountMax: parsed.fileCountMax) {
      try await parsed.run(for: $0)
    }
  }

  /// Creates an upload from a command that a variable or an option gives as one line.
  package init(commandLine: String) throws(ClusterError) {
    try self.init(command: CommandWords.split(commandLine))
  }
}

extension BackupUpload: CustomStringConvertible, CustomReflectable {
  /// Names the program, but not its arguments, which may hold secrets.
  public var description: String {
    switch self.identity {
    case .closure: "an upload by a closure"
    case .command(let words): "an upload by \(UploadCommand.name(ofProgram: words[0]))"
    }
  }

  /// A mirror without children, so that `dump` does not print secrets either.
  public var customMirror: Mirror { Mirror(self, children: [:]) }
}

/// A parsed upload command, whose placeholders are filled in for each file.
///
/// Arguments may hold secrets, so no error repeats one: errors name the program, and an argument by
/// its number.
private struct UploadCommand: Sendable {
  /// Why a run has not stored its file.
  struct Failure: Error, CustomStringConvertible {
    let description: String
  }

  private enum Part: Equatable {
    case text(String)
    case path
    case name
    case directory
  }

  /// So many names fit into a pipe on every system.
  private static let namesMax: Int = 100

  /// The maximum number of concurrent processes.
  ///
  /// It is reached only if processes cannot be killed, as on a volume that hangs.
  private static let processesMax: Int = 64

  /// How many files one run stores.
  let fileCountMax: Int
  private let programName: String
  private let words: [[Part]]
  /// An empty `ErrorTail` that hides the arguments, which each run copies.
  private let errors: ErrorTail
  private let processCount: Guarded<Int> = Guarded(0)

  init(_ command: [String]) throws(ClusterError) {
    guard let program: String = command.first, !program.isEmpty else {
      throw ClusterError(.invalid, "the command is empty")
    }
    var words: [[Part]] = []
    for (number, word) in command.enumerated() {
      words.append(try Self.parts(of: word, called: number == 0 ? "program" : "argument \(number)"))
    }
    guard words[0].count == 1 else {
      throw ClusterError(
        .invalid, "the command's program has a placeholder: give each argument as a word of its own"
      )
    }
    let takesList: Bool = words.joined().contains(.directory)
    guard takesList || words.joined().contains(.path) else {
      throw ClusterError(.invalid, "the command lacks %p, which stands for the path of the file")
    }
    guard !takesList || !words.joined().contains(where: { $0 == .path || $0 == .name }) else {
      throw ClusterError(
        .invalid, "a command with %d reads the names from its input, and takes neither %p nor %f")
    }
    self.fileCountMax = takesList ? Self.namesMax : 1
    self.programName = Self.name(ofProgram: program)
    self.words = words
    self.errors = ErrorTail(
      hiding: words.dropFirst().joined().compactMap { part -> String? in
        guard case .text(let text) = part else { return nil }
        return text
      })
  }

  /// Returns the quoted program name for messages.
  ///
  /// It is cut at the first space or `=`, in case arguments or secrets were put into the same word
  /// by mistake.
  static func name(ofProgram program: String) -> String {
    let name: Substring = program.prefix { $0 != "=" && !$0.isWhitespace }
    return "'\(TerminalText.printable(name))\(name.endIndex == program.endIndex ? "" : "…")'"
  }

  /// Splits a word into text and placeholders; `label` identifies the word in errors.
  private static func parts(of word: String, called label: String) throws(ClusterError) -> [Part] {
    guard !word.utf8.contains(0) else {
      throw ClusterError(.invalid, "the command's \(label) has a NUL character")
    }
    var parts: [Part] = []
    var text: String = ""
    var rest: Substring.UnicodeScalarView = word[...].unicodeScalars
    while let scalar: Unicode.Scalar = rest.popFirst() {
      guard scalar == "%" else {
        text.unicodeScalars.append(scalar)
        continue
      }
      switch rest.popFirst() {
      case "%": text += "%"
      case "p": parts += [.text(exchange(&text, with: "")), .path]
      case "f": parts += [.text(exchange(&text, with: "")), .name]
      case "d": parts += [.text(exchange(&text, with: "")), .directory]
      default:
        throw ClusterError(
          .invalid,
          "the command's \(label) has an unknown placeholder: write %p for the path, %f for the name, "
            + "%d for the directory, or %% for a percent sign")
      }
    }
    return parts + [.text(text)]
  }

  private func arguments(for file: BackupUpload.File) -> [String] {
    // A program could take a relative path for an option, or for a remote one as in `host:path`.
    let path: String = file.path.hasPrefix("/") ? file.path : "./" + file.path
    return self.words.map { parts in
      parts.reduce(into: "") { word, part in
        switch part {
        case .text(let text): word += text
        case .path: word += path
        case .name: word += file.name
        case .directory: word += path.dropLast(file.name.count)
        }
      }
    }
  }

  /// Runs the command for at least one file, and throws unless it exits with status 0.
  func run(for files: [BackupUpload.File]) async throws {
    try Task.checkCancellation()
    let count: Int = self.processCount.withLock { count in
      defer { count = min(count + 1, Self.processesMax) }
      return count
    }
    guard count < Self.processesMax else {
      throw self.failure("was not started, since \(count) earlier runs have not ended")
    }
    let outcome: CommandRun.Outcome = try await CommandRun.run(
      self.arguments(for: files[0]),
      input: self.fileCountMax > 1 ? files.map { "\($0.name)\n" }.joined() : "", errors: self.errors
    ) { [processCount] in
      processCount.withLock { $0 -= 1 }
    }
    switch outcome {
    case .exited(status: 0, _): return
    case .exited(let status, let errors):
      throw self.failure("exited with status \(status)", errors)
    case .killed(let signal, let errors):
      throw self.failure("was ended by signal \(signal)", errors)
    case .notStarted(code: ENOENT):
      throw self.failure("was not found: install it, and check the server's PATH")
    case .notStarted(let code):
      throw self.failure("cannot be started: \(String(cString: strerror(code)))")
    case .statusLost:
      throw self.failure("left no exit status: this process must not ignore SIGCHLD, or reap it")
    }
  }

  private func failure(_ problem: String, _ errors: ErrorTail? = nil) -> Failure {
    let text: String = errors?.text ?? ""
    return Failure(description: "\(self.programName) \(problem)\(text.isEmpty ? "" : ": ")\(text)")
  }
}
