import RaftCommandLine
import RaftJSON

/// Cuts a JSON text of any length into values that are read one by one.
///
/// These are the elements of an array, or values that follow each other, as one in each line. An
/// object that is too long to be read at once is entered: its arrays are series.
struct JSONPieces {
  /// A part of the text.
  enum Piece {
    /// A value, and the name of the array that has it, if that is the member of an object.
    case value([UInt8], in: String?)
    /// A member beside such arrays.
    case member
    /// Text that is no value.
    case broken(String)
  }

  /// An array or object that was entered.
  private enum Container: Equatable {
    case array(String?)
    case object
  }

  /// The longest value, in bytes.
  static let bytesMax = 1 << 20

  private let text: TextPieces
  private var bytes: [UInt8] = []
  private var index = 0
  private var containers: [Container] = []

  init(_ text: TextPieces) {
    self.text = text
  }

  /// The next piece; `nil` at the end.
  ///
  /// - Throws: ``Failure`` if a value is too long to be read at once.
  mutating func next() throws(Failure) -> Piece? {
    var name: String?
    while let byte = try self.byte(0) {
      let container = self.containers.last
      switch (UnicodeScalar(byte), container) {
      case (",", _), (" ", _), ("\n", _), ("\r", _), ("\t", _), (":", .object?): break
      case ("[", nil), ("[", .object?): self.containers.append(.array(name))
      case ("]", .array?), ("}", .object?): self.containers.removeLast()
      default:
        guard let length = try self.length() else { return try self.skipLine() }
        if length > Self.bytesMax {
          guard byte == UInt8(ascii: "{"), self.containers.allSatisfy({ $0 == .array(nil) }) else {
            throw Failure(
              .unusable,
              "\(self.text.path) has a JSON value of more than \(Self.bytesMax >> 20) MiB that is "
                + "no list of readings: write one reading in each line, or an array of them")
          }
          self.containers.append(.object)
          break
        }
        let value = Array(self.bytes[self.index..<(self.index + length)])
        self.index += length
        if case .array(let series) = container { return .value(value, in: series) }
        guard container != nil else { return .value(value, in: nil) }
        guard name == nil else { return .member }
        name = try? JSONDocument(value).root.string()
        guard name != nil else { return .broken("the name of a member is expected") }
        continue
      }
      self.index += 1
    }
    defer { self.containers = [] }
    return self.containers.isEmpty ? nil : .broken("the file ends within a list")
  }

  /// The length of the next value, or one beyond the limit; `nil` if it is cut off.
  private mutating func length() throws(Failure) -> Int? {
    var (length, depth) = (0, 0)
    var (isQuoted, isEscaped) = (false, false)
    // The last character outside of strings that is no white space.
    var last: UnicodeScalar = ","
    while length <= Self.bytesMax {
      guard let byte = try self.byte(length).map({ UnicodeScalar($0) }) else { return nil }
      length += 1
      if isQuoted {
        guard byte != "\n" else { return nil }
        isQuoted = byte != "\"" || isEscaped
        isEscaped = byte == "\\" && !isEscaped
        if !isQuoted, depth == 0 { return self.containers.isEmpty ? nil : length }
        continue
      }
      switch byte {
      case "\"": isQuoted = true
      case "{", "[":
        guard last == ":" || last == "[" || last == ",", depth < JSON.maximumDepth else {
          return nil
        }
        depth += 1
      case "}" where depth > 0, "]" where depth > 0:
        depth -= 1
        if depth == 0 { return length }
      case ",", "\n", "}", "]":
        if depth == 0 { return self.containers.isEmpty || length == 1 ? nil : length - 1 }
      default: break
      }
      if byte > " " { last = byte }
    }
    return length
  }

  /// Passes the rest of the line, so that a line that is cut off costs no other one.
  private mutating func skipLine() throws(Failure) -> Piece {
    var count = 0
    while let byte = try self.byte(0), byte != UInt8(ascii: "\n") {
      self.index += 1
      count += 1
    }
    if try self.byte(0) == nil { self.containers = [] }
    return .broken(
      "it is not a complete JSON object; \(counted(count, "byte")) up to the end of the line skipped"
    )
  }

  /// The byte at this distance; `nil` at the end.
  private mutating func byte(_ distance: Int) throws(Failure) -> UInt8? {
    while self.index + distance >= self.bytes.count {
      guard let piece = try self.text.next() else { return nil }
      self.bytes.removeSubrange(..<self.index)
      self.index = 0
      self.bytes += piece
    }
    return self.bytes[self.index + distance]
  }
}
