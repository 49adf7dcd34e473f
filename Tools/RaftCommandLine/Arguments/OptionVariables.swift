import RaftPlatform

/// The environment variables that set the options of a program: `RAFT_KV_API_ADDR` for
/// `raft-kv --api-addr`.
package struct OptionVariables: Sendable {
  /// The programs that read such variables.
  package static let programs = [
    "raft-kv", "raftctl", "sensor-fleet", "raft-sim", "raft-bench", "raft-chaos", "raft-endurance",
  ]

  private let prefix: String
  private var values: [String: [UInt8]] = [:]

  /// Takes the variables of a program from entries of the form `NAME=value`.
  package init(of program: String, in environment: [[UInt8]]) {
    self.prefix = Self.prefix(of: program)
    for entry in environment where entry.starts(with: self.prefix.utf8) {
      guard let sign = entry.firstIndex(of: UInt8(ascii: "=")) else { continue }
      let name = String(decoding: entry[..<sign], as: UTF8.self)
      guard !Self.isServiceLink(name), self.values[name] == nil else { continue }
      self.values[name] = Array(entry[(sign + 1)...])
    }
  }

  /// The environment of this process.
  static var environment: [[UInt8]] {
    self.entries.map { Array(UnsafeRawBufferPointer(start: $0, count: strlen($0))) }
  }

  /// The environment for a child process, ending with `nil`: without the options of any program.
  ///
  /// Otherwise the servers of a demo would use the peers and directories of a real cluster.
  static var childEnvironment: [UnsafeMutablePointer<CChar>?] {
    let prefixes = self.programs.map(self.prefix)
    return self.entries.filter { entry in
      !prefixes.contains { strncmp(entry, $0, $0.utf8.count) == 0 }
    } + [nil]
  }

  /// The name of an option's variable.
  func name(for option: String) -> String {
    self.prefix + Self.spelled(option)
  }

  /// The value that the option's variable gives it; `nil` if that leaves the option unset.
  ///
  /// An empty variable is an empty value, not a missing one: a mistake in a template must not start
  /// a server without its directory or its certificates. A directory in quotes, or with a comment behind
  /// it, would be created beside its volume, so it is rejected unless it exists under that name.
  package func value(of option: Help.Option) throws(UsageError) -> String? {
    let name = self.name(for: option.name)
    guard option.hasVariable, let bytes = self.values[name] else { return nil }
    guard let text = String(validating: bytes, as: UTF8.self) else {
      throw UsageError("\(name) is not valid UTF-8")
    }
    let hasComment: Bool = zip(text, text.dropFirst()).contains { $0.isWhitespace && $1 == "#" }
    if option.value == "DIR", Self.isQuoted(bytes) || hasComment, access(text, F_OK) != 0 {
      throw UsageError(
        "\(name) must be a path without quotes around it or a comment behind it, not '\(text)'")
    }
    guard option.value == nil else { return text }
    switch text.lowercased() {
    case "true", "1": return ""
    case "false", "0": return nil
    default: throw UsageError("\(name) must be true, false, 1 or 0, not '\(text)'")
    }
  }

  /// A warning for each variable that sets none of these options, or has quotes around its value.
  package func warnings(for options: [Help.Option]) -> [String] {
    let known = options.filter(\.hasVariable).map { Self.spelled($0.name) }
    // The quotes of a command only group its words.
    let commands: [String] = options.filter { $0.value == "COMMAND" }.map { Self.spelled($0.name) }
    return self.values.keys.sorted().compactMap { name in
      let word = String(name.dropFirst(self.prefix.count))
      guard !known.contains(word) else {
        return Self.isQuoted(self.values[name] ?? []) && !commands.contains(word)
          ? "the quotes in \(name) are part of its value" : nil
      }
      if let option = options.first(where: { Self.spelled($0.name) == word }) {
        return "\(name) is ignored: --\(option.name) works only on the command line"
      }
      let hint = likelyMeant(word, among: known).map { "; did you mean \(self.prefix)\($0)?" }
      return "\(name) is ignored: there is no such option\(hint ?? "")"
    }
  }

  static func prefix(of program: String) -> String { self.spelled(program) + "_" }

  /// Whether a value has the quotes that a shell would have removed, and that `docker run --env-file` keeps.
  private static func isQuoted(_ bytes: [UInt8]) -> Bool {
    bytes.count > 1 && bytes.first == bytes.last && "\"'".utf8.contains(bytes[0])
  }

  private static func spelled(_ name: String) -> String {
    String(name.uppercased().map { $0 == "-" ? "_" : $0 })
  }

  /// Whether Kubernetes sets this variable for a service that is named after the program, such as
  /// `RAFT_KV_PORT` or `RAFT_KV_API_SERVICE_HOST`.
  private static func isServiceLink(_ name: String) -> Bool {
    name.hasSuffix("_SERVICE_HOST") || name.split(separator: "_").contains("PORT")
  }

  private static var entries: [UnsafeMutablePointer<CChar>] {
    var entries: [UnsafeMutablePointer<CChar>] = []
    while let entry = environ[entries.count] { entries.append(entry) }
    return entries
  }
}
