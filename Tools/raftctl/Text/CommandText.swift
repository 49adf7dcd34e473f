import Raft
import RaftCluster

/// Shows commands in the library's own layouts, which FORMATS.md describes, as text.
enum CommandText {
  private static let sessionMagic = [0xF5] + Array("SESSION".utf8)

  /// The text of a `Codable`, session or forwarded command; `nil` for other bytes.
  ///
  /// `other` shows a command of another layout inside the latter two.
  static func of(
    _ payload: ArraySlice<UInt8>, byteLimit: Int, other: (ArraySlice<UInt8>) -> String
  ) -> String? {
    var wrapper = PayloadReader(payload)
    if wrapper.isEnvelope, ChangeEntry.isNext(in: wrapper) {
      return Self.change(&wrapper, other)
    }
    if wrapper.isEnvelope, let envelope = try? WriteEnvelope(from: &wrapper) {
      switch envelope.body {
      case .comparison(.request): return "request for a digest"
      case .comparison(.digest(let digest)):
        return "digest \(String(digest.value, radix: 16)) of the state at entry \(digest.index)"
      case .undoNotice: return "notice of an undo"
      case .keyEviction: return "eviction of old keys"
      default: break
      }
      // Envelopes are not nested, however the command begins.
      let command = payload.suffix(wrapper.count)
      let text = Self.unwrapped(command, byteLimit, other) ?? other(command)
      let kind =
        switch envelope.body {
        case .coordination, .leaseExtension: "coordination"
        case .command, .timer, .report, .application, .comparison, .undoNotice, .keyEviction:
          "forwarded"
        }
      let parts = [
        kind,
        envelope.key.map { "key \(other(Array($0.text.utf8)[...]))" },
        envelope.fence.map { "lock \(other(Array($0.name.utf8)[...])), token \($0.token)" },
      ]
      return "\(parts.compactMap { $0 }.joined(separator: ", ")): \(text)"
    }
    return Self.unwrapped(payload, byteLimit, other)
  }

  private static func change(_ reader: inout PayloadReader, _ other: (ArraySlice<UInt8>) -> String)
    -> String?
  {
    guard let entry = try? ChangeEntry(from: &reader) else {
      return reader.isAtEnd ? "placeholder of a write in the next effect" : nil
    }
    let keys = entry.writes.compactMap(\.envelope.key).map {
      ", key \(other(Array($0.text.utf8)[...]))"
    }
    return "effect of \(entry.writes.count) writes, \(entry.part.count) bytes"
      + keys.prefix(3).joined()
  }

  private static func unwrapped(
    _ payload: ArraySlice<UInt8>, _ byteLimit: Int, _ other: (ArraySlice<UInt8>) -> String
  ) -> String? {
    guard payload.starts(with: Self.sessionMagic) else { return Self.value(payload, byteLimit) }
    var reader = PayloadReader(payload.dropFirst(Self.sessionMagic.count))
    guard let head = try? Self.sessionHead(&reader) else { return nil }
    let command = payload.suffix(reader.count)
    return command.isEmpty ? head : "\(head): \(Self.value(command, byteLimit) ?? other(command))"
  }

  private static func value(_ payload: ArraySlice<UInt8>, _ byteLimit: Int) -> String? {
    var reader = PayloadReader(payload)
    let text = try? reader.describeValue(byteLimit: byteLimit)
    return reader.isAtEnd ? text : nil
  }

  private static func sessionHead(_ reader: inout PayloadReader) throws -> String? {
    func number() throws -> UInt64 { try reader.read() }
    func index() throws -> String {
      try "session \(number()), serial \(number()), settled \(number())"
    }
    switch try reader.read(UInt8.self) {
    case 1: return "open a session for \(Duration.nanoseconds(try number()))"
    case 2: return try index()
    case 3:
      let session = try number()
      return session == .max && !reader.isAtEnd
        ? "look up \(try index())" : "close session \(session)"
    default: return nil
    }
  }
}
