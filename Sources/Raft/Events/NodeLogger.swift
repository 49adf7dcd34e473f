import RaftPlatform

/// The destination of a server's messages for operators.
///
/// ```swift
/// let logger = NodeLogger.standardError(level: .info, format: .json)
/// logger.log(.warning, "disk is full", ["directory": "data"])
/// ```
public struct NodeLogger: Sendable {
  /// How much a message matters.
  public enum Level: String, CaseIterable, Comparable, Sendable {
    /// A single step of the protocol.
    case debug
    /// Normal operation.
    case info
    /// A change of the leader or the members, or the end of a fault.
    case notice
    /// A fault that the cluster tolerates for now.
    case warning
    /// A fault that needs an operator.
    case error

    /// Whether the first level matters less.
    public static func < (left: Level, right: Level) -> Bool {
      left != right && Self.allCases.first { $0 == left || $0 == right } == left
    }
  }

  /// How a record is written as a line.
  public enum Format: String, CaseIterable, Sendable {
    /// `2026-01-31T10:00:00.123Z notice leader changed leader=2 node=1 term=3`
    case text
    /// An object with the strings `time`, `level`, `message`, and one for each field.
    case json
  }

  /// One message.
  public struct Record: Hashable, Sendable {
    /// When it was logged.
    public var time: Timestamp
    /// How much it matters.
    public var level: Level
    /// A short fixed phrase.
    public var message: String
    /// The values that it is about.
    public var fields: [String: String]
  }

  /// The lowest level that is logged.
  public var level: Level { didSet { self.isProvisional = false } }
  /// The fields that are added to every record.
  public var fields: [String: String] = [:] { didSet { self.isProvisional = false } }
  /// Whether a state machine uses this logger only until its node has one; any change makes it the application's.
  package var isProvisional: Bool = false
  private let handler: @Sendable (Record) -> Void

  /// Creates a logger that passes its records to a function.
  ///
  /// The function is called on any thread, and must neither block nor call the node.
  public init(level: Level = .info, handler: @escaping @Sendable (Record) -> Void) {
    self.level = level
    self.handler = handler
  }

  /// A logger that writes one line to standard error for each record.
  ///
  /// A thread does the writing. While its reader is 1 MiB behind, records are dropped; the next one
  /// has their number in the field `dropped_before`.
  public static func standardError(level: Level = .info, format: Format = .text) -> NodeLogger {
    NodeLogger(level: level) { LineWriter.standardError.add($0, as: format) }
  }

  /// Logs a message with the descriptions of these values, unless its level is too low.
  public func log(_ level: Level, _ message: String, _ fields: [String: Any] = [:]) {
    guard level >= self.level else { return }
    let fields = self.fields.merging(fields.mapValues { "\($0)" }) { $1 }
    self.handler(
      Record(time: SystemClock().timestamp(), level: level, message: message, fields: fields))
  }

  /// This logger with the field `node`.
  package func of(_ node: NodeID) -> NodeLogger {
    var logger = self
    logger.fields["node"] = "\(node)"
    return logger
  }
}

extension NodeLogger.Record: CustomStringConvertible {
  /// The message and its fields, sorted by name.
  public var description: String {
    func word(_ text: String) -> String {
      let escaped = Self.escaped(text)
      let isPlain =
        escaped == text && !text.isEmpty && !text.utf8.contains(where: " =".utf8.contains)
      return isPlain ? text : "\"\(escaped)\""
    }
    return Self.escaped(self.message)
      + self.fields.sorted(by: <).map { " \(word($0))=\(word($1))" }.joined()
  }

  /// The record as one line without control characters, with its time in UTC.
  ///
  /// In JSON, a field named `time`, `level` or `message` gets the prefix `fields.`.
  public func line(_ format: NodeLogger.Format) -> String {
    guard format == .json else { return "\(self.date) \(self.level.rawValue) \(self)" }
    let head = [("time", self.date), ("level", self.level.rawValue), ("message", self.message)]
    let fields = self.fields.sorted(by: <).map { name, value in
      (head.contains { $0.0 == name } || name.hasPrefix("fields.") ? "fields.\(name)" : name, value)
    }
    let members = (head + fields).map { "\"\(Self.escaped($0))\":\"\(Self.escaped($1))\"" }
    return "{\(members.joined(separator: ","))}"
  }

  private var date: String { self.time.millisecondText }

  /// The content of a JSON string, in which all that terminals interpret is escaped too.
  private static func escaped(_ text: String) -> String {
    text.unicodeScalars.reduce(into: "") { result, scalar in
      switch scalar {
      case "\"", "\\": result += "\\\(scalar)"
      case "\n": result += "\\n"
      case "\0"..."\u{1F}", "\u{7F}"..."\u{9F}", "\u{2028}"..."\u{202E}":
        result += "\\u\(String(0x10000 + scalar.value, radix: 16).dropFirst())"
      default: result.unicodeScalars.append(scalar)
      }
    }
  }
}

extension Timestamp {
  /// The millisecond in UTC, in the form of RFC 3339.
  package var millisecondText: String {
    let milliseconds = String(1000 + self.nanoseconds / 1_000_000 % 1000).dropFirst()
    return "\(self.dateText.dropLast()).\(milliseconds)Z"
  }

  /// The second in UTC, in the form of RFC 3339.
  package var dateText: String {
    var (seconds, parts) = (time_t(self.nanoseconds / 1_000_000_000), tm())
    gmtime_r(&seconds, &parts)
    var text = [UInt8](repeating: 0, count: 32)
    let count = strftime(&text, 32, "%Y-%m-%dT%H:%M:%SZ", &parts)
    return String(decoding: text.prefix(count), as: UTF8.self)
  }
}
