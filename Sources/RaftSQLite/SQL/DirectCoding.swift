#if SQLite
import Raft
import RaftCluster

/// Writes and reads the usual commands and responses of a ``SQLMachine``, and the responses of operations,
/// without `Codable`, which takes longer than SQLite needs for an insert.
///
/// The bytes are those of `Codable`. For any other value or form the result is `nil`, and the caller uses that.
enum DirectCoding {
  private static let (map, array, end) = (ItemLayout.map, ItemLayout.array, ItemLayout.end)
  private static let commandStart = [ItemLayout.version, map] + key("statements") + [array]
  private static let (statementStart, parameters) = (
    [map] + key("text"), key("parameters") + [array]
  )
  private static let workLimit = key("workLimit")
  private static let successStart = [ItemLayout.version, map] + key("success") + [map] + key("_0")
  private static let responseStart = successStart + [array]
  private static let (resultStart, rows) = ([map] + key("columns") + [array], key("rows") + [array])
  private static let (changes, rowID) = (key("changes"), key("lastInsertedRowID"))

  private static func key(_ name: String) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.appendItem(name)
    return bytes
  }

  // MARK: Writing

  static func bytes(of command: SQLCommand) -> [UInt8]? {
    guard command.migrations == nil else { return nil }
    var bytes: [UInt8] = []
    bytes.reserveCapacity(480)
    bytes += Self.commandStart
    for statement in command.statements {
      guard !statement.parameters.contains(where: \.isNaN) else { return nil }
      bytes += Self.statementStart
      bytes.appendItem(statement.text)
      bytes += Self.parameters
      bytes.append(values: statement.parameters)
      bytes.append(Self.end)
    }
    bytes.append(Self.end)
    bytes += Self.workLimit
    bytes.append(integer: Int64(command.workLimit))
    bytes.append(Self.end)
    return bytes
  }

  /// The bytes of a response with these results.
  static func bytes(of results: [SQLResult]) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(96)
    bytes += Self.responseStart
    for result in results {
      bytes += Self.resultStart
      for column in result.columns { bytes.appendItem(column) }
      bytes.append(Self.end)
      bytes += Self.rows
      for row in result.rows {
        bytes.append(Self.array)
        bytes.append(values: row)
      }
      bytes.append(Self.end)
      bytes += Self.changes
      bytes.append(integer: Int64(result.changes))
      bytes += Self.rowID
      bytes.append(integer: result.lastInsertedRowID)
      bytes.append(Self.end)
    }
    bytes += repeatElement(Self.end, count: 3)
    return bytes
  }

  /// The bytes of the response to an operation that has taken effect.
  static func bytes(of result: OperationResult) -> [UInt8]? {
    (try? result.bytes()).map(Self.success(with:))
  }

  /// The bytes of a response whose output is these bytes.
  static func success(with result: [UInt8]) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(Self.successStart.count + result.count + 11)
    bytes += Self.successStart
    bytes.appendHead(ItemLayout.byteString, UInt64(result.count))
    bytes += result
    bytes += repeatElement(Self.end, count: 2)
    return bytes
  }

  // MARK: Reading

  static func operationResult(from bytes: [UInt8]) -> OperationResult? {
    var cursor = Cursor(bytes: bytes)
    guard cursor.skip(Self.successStart), let result = cursor.string(ItemLayout.byteString),
      cursor.skip(Self.end), cursor.skip(Self.end), cursor.position == bytes.count
    else { return nil }
    return OperationResult(encoded: Array(result))
  }

  static func command(from bytes: [UInt8]) -> SQLCommand? {
    var cursor = Cursor(bytes: bytes)
    guard cursor.skip(Self.commandStart), let statements = cursor.list({ $0.statement() }),
      cursor.skip(Self.workLimit), let workLimit = cursor.integer().flatMap(Int.init(exactly:)),
      cursor.skip(Self.end), cursor.position == bytes.count
    else { return nil }
    return SQLCommand(statements, workLimit: workLimit)
  }

  static func results(from bytes: [UInt8]) -> [SQLResult]? {
    var cursor = Cursor(bytes: bytes)
    guard cursor.skip(Self.responseStart), let results = cursor.list({ $0.result() }),
      cursor.skip(Self.end), cursor.skip(Self.end), cursor.position == bytes.count
    else { return nil }
    return results
  }

  private struct Cursor {
    let bytes: [UInt8]
    var position = 0

    mutating func statement() -> SQL? {
      guard self.skip(DirectCoding.statementStart), let text = self.text(),
        self.skip(DirectCoding.parameters), let values = self.list({ $0.value() }),
        !values.contains(where: \.isNaN), self.skip(DirectCoding.end)
      else { return nil }
      return SQL(text: text, parameters: values)
    }

    mutating func result() -> SQLResult? {
      guard self.skip(DirectCoding.resultStart), let columns = self.list({ $0.text() }),
        self.skip(DirectCoding.rows),
        let rows = self.list({ $0.skip(DirectCoding.array) ? $0.list { $0.value() } : nil }),
        self.skip(DirectCoding.changes), let changes = self.integer().flatMap(Int.init(exactly:)),
        self.skip(DirectCoding.rowID), let rowID = self.integer(), self.skip(DirectCoding.end)
      else { return nil }
      return SQLResult(columns: columns, rows: rows, changes: changes, lastInsertedRowID: rowID)
    }

    /// Reads elements up to the end of an array.
    mutating func list<Element>(_ next: (inout Cursor) -> Element?) -> [Element]? {
      var elements: [Element] = []
      while !self.skip(DirectCoding.end) {
        guard let element = next(&self) else { return nil }
        elements.append(element)
      }
      return elements
    }

    mutating func value() -> SQLValue? {
      guard self.skip(DirectCoding.array) else { return nil }
      let value: SQLValue? =
        switch self.integer().flatMap(UInt8.init(exactly:)).flatMap(SQLValue.Kind.init) {
        case .null: .null
        case .integer: self.integer().map(SQLValue.integer)
        case .real: self.real().map(SQLValue.real)
        case .text: self.text().map(SQLValue.text)
        case .blob: self.string(ItemLayout.byteString).map { .blob(Array($0)) }
        case nil: nil
        }
      return self.skip(DirectCoding.end) ? value : nil
    }

    mutating func integer() -> Int64? {
      guard let head = self.head(), let number = Int64(exactly: head.number) else { return nil }
      if head.major == ItemLayout.natural { return number }
      return head.major == ItemLayout.negative ? ~number : nil
    }

    mutating func real() -> Double? {
      guard self.bytes[self.position...].first == ItemLayout.double else { return nil }
      return self.head().map { Double(bitPattern: $0.number) }
    }

    mutating func text() -> String? {
      self.string(ItemLayout.text)?.withUnsafeBytes { String(exactUTF8: $0) }
    }

    mutating func string(_ major: UInt8) -> ArraySlice<UInt8>? {
      guard let head = self.head(), head.major == major, head.number <= self.bytes.count - head.end
      else { return nil }
      self.position += Int(head.number)
      return self.bytes[head.end..<self.position]
    }

    mutating func head() -> ItemHead? {
      let head = ItemHead(at: self.position, in: self.bytes, upTo: self.bytes.count)
      self.position = head?.end ?? self.position
      return head
    }

    mutating func skip(_ byte: UInt8) -> Bool {
      guard self.position < self.bytes.count, self.bytes[self.position] == byte else {
        return false
      }
      self.position += 1
      return true
    }

    mutating func skip(_ expected: [UInt8]) -> Bool { expected.allSatisfy { self.skip($0) } }
  }
}

extension [UInt8] {
  fileprivate mutating func append(integer: Int64) {
    self.appendHead(
      integer < 0 ? ItemLayout.negative : ItemLayout.natural,
      UInt64(integer < 0 ? ~integer : integer))
  }

  /// Appends the elements of an array, and its end.
  fileprivate mutating func append(values: [SQLValue]) {
    for value in values {
      self.append(ItemLayout.array)
      self.append(value.kind.rawValue)
      switch value {
      case .null: break
      case .integer(let number): self.append(integer: number)
      case .real(let number):
        self.append(ItemLayout.double)
        Swift.withUnsafeBytes(of: number.bitPattern.bigEndian) { self += $0 }
      case .text(let text): self.appendItem(text)
      case .blob(let bytes):
        self.appendHead(ItemLayout.byteString, UInt64(bytes.count))
        self += bytes
      }
      self.append(ItemLayout.end)
    }
    self.append(ItemLayout.end)
  }
}
#endif
