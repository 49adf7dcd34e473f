internal import Raft

/// What one build of a state machine did; applications keep its bytes, as FORMATS.md describes them.
struct MachineRecording: Codable, Sendable {
  /// A position in the log, and the rules in force there.
  struct Position: Codable {
    var logID: String
    var time: UInt64
    var version: Int
    var checksFields: Bool

    init(_ logID: LogID, _ timestamp: Timestamp, _ terms: Membership.Terms) {
      self.logID = logID.description
      self.time = timestamp.nanoseconds
      self.version = terms.machineVersion
      self.checksFields = terms.checksFields
    }

    func context() throws -> ApplyContext {
      guard let logID = LogID(self.logID) else {
        throw ExpectationFailure(expected: "a log position in the recording", found: self.logID)
      }
      return ApplyContext(
        logID: logID, timestamp: Timestamp(nanoseconds: self.time), version: self.version)
    }
  }

  struct Snapshot: Codable {
    var position: Position
    var form: UInt8
    var content: [UInt8]
  }

  enum Step: Codable {
    /// The machine is restored.
    case restore(snapshot: Snapshot)
    /// The machine applies a command.
    case apply(position: Position, command: [UInt8], response: String)
    /// The machine has this state.
    case compare(snapshot: Snapshot)
  }

  var format = 1
  /// Each history begins with a new machine.
  var histories: [[Step]]

  init(histories: [[Step]]) { self.histories = histories }

  init(bytes: [UInt8]) throws {
    var reader = PayloadReader(bytes)
    self = try reader.decode()
    try expect(self.format, is: 1, "format of the recording")
  }

  func bytes() throws -> [UInt8] {
    var writer = PayloadWriter()
    writer.encode(self)
    return try writer.checked()
  }

  /// A response as text that is the same in each process and has no names of types.
  static func text(of value: Any, inside objects: Set<ObjectIdentifier> = []) -> String {
    if let value = value as? any Encodable {
      var writer = PayloadWriter()
      writer.isCanonical = true
      writer.encode(value)
      var reader = PayloadReader(writer.bytes)
      if let text = try? reader.describeValue(byteLimit: .max) { return text }
    }
    let mirror = Mirror(reflecting: value)
    var objects = objects
    if mirror.displayStyle == .class, !objects.insert(ObjectIdentifier(value as AnyObject)).inserted
    {
      return "…"
    }
    var parts = sequence(first: mirror, next: \.superclassMirror).flatMap(\.children).map {
      ($0.label.map { "\($0): " } ?? "") + Self.text(of: $0.value, inside: objects)
    }
    if parts.isEmpty, [nil, .enum, .optional].contains(mirror.displayStyle) { return "\(value)" }
    if [.set, .dictionary].contains(mirror.displayStyle) { parts.sort() }
    return "(\(parts.joined(separator: ", ")))"
  }
}
