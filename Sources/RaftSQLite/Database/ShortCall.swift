#if SQLite
import CRaftSQLite
import RaftPlatform

/// Computes the common calls of a ``CostlyFunction`` on short texts and numbers, exactly as SQLite does.
final class ShortCall {
  private typealias Text = (start: UnsafePointer<UInt8>, count: Int)
  private enum Kind: String { case instr, replace, printf, format }

  private static let lengthMax = 1024
  private let kind: Kind
  private let output: UnsafeMutablePointer<CChar>
  /// The length of the result, which is incomplete if that exceeds the buffer.
  private var count = 0

  init?(_ name: String) {
    guard let kind = Kind(rawValue: name) else { return nil }
    (self.kind, self.output) = (kind, .allocate(capacity: Self.lengthMax))
  }

  deinit { self.output.deallocate() }

  /// Returns `false` to leave the call to SQLite.
  func compute(_ call: OpaquePointer?, _ arguments: CostlyFunction.Arguments) -> Bool {
    guard arguments.count > 1, let text = Self.text(arguments[0]) else { return false }
    self.count = 0
    switch self.kind {
    case .instr:
      guard let part = Self.text(arguments[1]), part.count > 0, part.start[0] & 0xC0 != 0x80 else {
        return false
      }
      var offset = Self.find(part, in: text, from: 0) ?? -1
      var position: Int32 = offset < 0 ? 0 : 1
      while offset > 0 {
        if text.start[offset] & 0xC0 != 0x80 { position += 1 }
        offset -= 1
      }
      sqlite3_result_int(call, position)
      return true
    case .replace:
      guard let old = Self.text(arguments[1]), old.start[0] != 0, let new = Self.text(arguments[2])
      else { return false }
      var offset = 0
      while let found = Self.find(old, in: text, from: offset) {
        self.append(text.start + offset, found - offset)
        self.append(new.start, new.count)
        offset = found + old.count
      }
      self.append(text.start + offset, text.count - offset)
    case .printf, .format:
      guard self.format(text.start, arguments), self.count > 0 else { return false }
    }
    guard self.count <= Self.lengthMax else { return false }
    sqlite3_result_text(call, self.output, Int32(self.count), raft_sqlite_transient())
    return true
  }

  /// Knows `%s`, and `%d` with a width.
  private func format(_ start: UnsafePointer<UInt8>, _ arguments: CostlyFunction.Arguments) -> Bool
  {
    var (next, index) = (start, 1)
    while next[0] != 0 {
      defer { next += 1 }
      guard next[0] == UInt8(ascii: "%") else {
        self.append(next, 1)
        continue
      }
      next += 1
      var (width, padding): (Int, UInt8) = (0, next[0] == 48 ? 48 : 32)
      while next[0] &- 48 < 10, width < 10 {
        width = 10 * width + Int(next[0] - 48)
        next += 1
      }
      guard index < arguments.count else { return false }
      let isPlain =
        next[0] == UInt8(ascii: "d")
        ? sqlite3_value_type(arguments[index]) == SQLITE_INTEGER
        : next[0] == UInt8(ascii: "s") && width == 0
      guard isPlain, let text = Self.text(arguments[index]),
        memchr(text.start, 0, text.count) == nil,
        padding == 32 || text.start[0] != UInt8(ascii: "-")
      else { return false }
      while width > text.count {
        self.append(&padding, 1)
        width -= 1
      }
      self.append(text.start, text.count)
      index += 1
    }
    return true
  }

  private func append(_ bytes: UnsafePointer<UInt8>, _ count: Int) {
    if self.count + count <= Self.lengthMax { memcpy(self.output + self.count, bytes, count) }
    self.count += count
  }

  private static func text(_ value: OpaquePointer?) -> Text? {
    guard sqlite3_value_type(value) <= SQLITE_TEXT, let start = sqlite3_value_text(value) else {
      return nil
    }
    let count = Int(sqlite3_value_bytes(value))
    return count <= Self.lengthMax ? (start, count) : nil
  }

  private static func find(_ part: Text, in text: Text, from start: Int) -> Int? {
    var offset = start
    while offset + part.count <= text.count {
      if text.start[offset] == part.start[0],
        memcmp(text.start + offset, part.start, part.count) == 0
      {
        return offset
      }
      offset += 1
    }
    return nil
  }
}
#endif
