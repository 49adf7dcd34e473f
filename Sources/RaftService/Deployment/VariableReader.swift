import Raft
import RaftCluster
import RaftPlatform
import RaftSockets

/// Parses the environment variables that have a prefix, and tracks which of them were read.
///
/// Whatever is left unread at the end is probably misspelled, and can be reported.
struct VariableReader {
  /// A description of the valid values for error messages, and a parser that returns `nil` for any
  /// other.
  typealias Syntax<Value> = (name: String, read: @Sendable (String) -> Value?)

  static let text: Syntax<String> = ("text", { $0 })
  /// A path, which may be in quotes or end with a comment only if it exists under that name.
  ///
  /// A file of variables can leave both in a value. Such a path would be created beside its volume.
  static let directory: Syntax<String> = (
    "a path without quotes around it or a comment behind it",
    { (Self.isQuoted($0) || Self.hasComment($0)) && access($0, F_OK) != 0 ? nil : $0 }
  )
  static let number: Syntax<UInt64> = ("a number", { UInt64($0) })
  static let count: Syntax<Int> = ("a number from 1 on", { Int($0).flatMap { $0 > 0 ? $0 : nil } })
  static let size: Syntax<Int> = ("a size such as 512MiB or 2GB", { Self.byteCount(spelled: $0) })
  static let duration: Syntax<Duration> = ("a time such as 30s or 2h", { Duration(spelled: $0) })
  static let period: Syntax<Duration> = ("a time such as 7d or 4w", Self.duration.read)
  static let flag: Syntax<Bool> = (
    "true or false",
    {
      ["true": true, "1": true, "yes": true, "false": false, "0": false, "no": false][
        $0.lowercased()]
    }
  )
  static let address: Syntax<String> = (
    "HOST:PORT", { (try? SocketAddress(parsing: $0)) == nil ? nil : $0 }
  )
  static let list: Syntax<[String]> = (
    "a list with commas", { $0.split { $0 == "," || $0.isWhitespace }.map(String.init) }
  )
  static let addresses: Syntax<[String]> = (
    "a list of HOST:PORT with commas",
    { Self.list.read($0).flatMap { $0.allSatisfy { Self.address.read($0) != nil } ? $0 : nil } }
  )

  private let prefix: String
  private var unread: [String: String] = [:]
  /// The variables that were accepted with quotes around their value.
  private(set) var quotedNames: [String] = []

  init(_ prefix: String, _ variables: [String: String]?) {
    self.prefix = prefix
    self.unread = (variables ?? Self.processVariables).filter { $0.key.hasPrefix(prefix) }
  }

  /// Returns whether a value is in quotes, which a shell would remove but `docker run --env-file`
  /// keeps.
  private static func isQuoted(_ text: String) -> Bool {
    text.count > 1 && text.first == text.last && (text.first == "\"" || text.first == "'")
  }

  private static func hasComment(_ text: String) -> Bool {
    zip(text, text.dropFirst()).contains { $0.isWhitespace && $1 == "#" }
  }

  /// Parses a size with an optional unit.
  ///
  /// `k`, `M`, `G` and `T` are powers of 1000, and `Ki`, `Mi`, `Gi` and `Ti` are powers of 1024.
  private static func byteCount(spelled text: String) -> Int? {
    let number: Substring = text.prefix { "0123456789.".contains($0) }
    var unit: Substring = text.dropFirst(number.count).lowercased().drop(while: \.isWhitespace)
    if unit.last == "b" { unit.removeLast() }
    let factors: [Substring: Double] = [
      "": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12, "ki": 0x1p10, "mi": 0x1p20, "gi": 0x1p30,
      "ti": 0x1p40,
    ]
    guard let count = Double(number), let factor = factors[unit],
      let byteCount = Int(exactly: (count * factor).rounded()), byteCount > 0
    else { return nil }
    return byteCount
  }

  private static var processVariables: [String: String] {
    var variables: [String: String] = [:]
    var index: Int = 0
    while let entry = environ[index] {
      let parts = String(cString: entry).split(
        separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      if parts.count == 2 { variables[String(parts[0])] = String(parts[1]) }
      index += 1
    }
    return variables
  }

  /// The names of the variables that have not been read yet.
  var unreadNames: [String] { Array(self.unread.keys) }

  /// The names of the unread variables, except those that Kubernetes sets for a service.
  var unknownNames: [String] {
    self.unread.keys.filter {
      !self.prefix.isEmpty && !$0.hasSuffix("_SERVICE_HOST")
        && !$0.split(separator: "_").contains("PORT")
    }.sorted()
  }

  func error(_ name: String, _ problem: String) -> ClusterError {
    ClusterError(.invalid, "\(self.prefix)\(name) \(problem)")
  }

  /// Reads and parses a variable, or returns `nil` if it is not set.
  mutating func value<Value>(_ name: String, _ syntax: Syntax<Value>) throws(ClusterError) -> Value?
  {
    guard
      var text = self.unread.removeValue(forKey: self.prefix + name)?.drop(while: \.isWhitespace)
    else { return nil }
    // A file from Windows leaves a carriage return.
    while text.last?.isWhitespace == true { text.removeLast() }
    guard !text.isEmpty else { throw self.error(name, "is empty: give it a value, or unset it") }
    guard let value = syntax.read(String(text)) else {
      throw self.error(name, "must be \(syntax.name), not '\(text.prefix(200))'")
    }
    if Self.isQuoted(String(text)) { self.quotedNames.append(self.prefix + name) }
    return value
  }

  /// Reads an upload command, without quoting it in any error, since it may hold secrets.
  mutating func upload(_ name: String) throws(ClusterError) -> BackupUpload? {
    guard let line: String = try self.value(name, Self.text) else { return nil }
    // The quotes of a command only group its words.
    self.quotedNames.removeAll { [prefix] in $0 == prefix + name }
    do {
      return try BackupUpload(commandLine: line)
    } catch {
      throw self.error(name, "cannot be used: \(error.message)")
    }
  }

  mutating func required<Value>(_ name: String, _ syntax: Syntax<Value>) throws(ClusterError)
    -> Value
  {
    guard let value = try self.value(name, syntax) else { throw self.error(name, "is not set") }
    return value
  }

  mutating func choice<Choice: RawRepresentable<String> & CaseIterable & SendableMetatype>(
    _ name: String
  )
    throws(ClusterError) -> Choice?
  {
    let words = Choice.allCases.map(\.rawValue).joined(separator: " or ")
    return try self.value(name, (words, { Choice(rawValue: $0.lowercased()) }))
  }
}
