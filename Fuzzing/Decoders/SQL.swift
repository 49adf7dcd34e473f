#if SQLite
import Raft
import RaftCluster
import RaftConcurrency
@testable import RaftSQLite

/// A value with each kind of JSON.
private indirect enum Column: Codable, Hashable {
  case scalars(Int8, UInt64, Double, Float, Bool, String?)
  case list([Column?])
  case map([String: Column])
}

extension Decoder {
  /// The texts in columns that become dates, decimals and nested values.
  static var sql: [Decoder] {
    let scalars = Column.scalars(-1, .max, 2.5e300, 0.1, true, "é\n")
    let choices = [
      Self.column(
        "date", [0, -0.25, 8e8 + 0.1], write: DateText.text,
        // An offset can lead beyond the years that have a text.
        read: { DateText.seconds(of: $0).flatMap { DateText.text(of: $0) == nil ? nil : $0 } }),
      Self.column(
        "decimal", ["-19.99", "1e30"].compactMap(DecimalText.init),
        write: { "\($0.isNegative ? "-" : "")0\($0.digits)e\($0.exponent)" },
        read: { DecimalText($0).flatMap { Int16(exactly: $0.exponent) == nil ? nil : $0 } }),
      Self.column(
        "json", [scalars, .list([nil, .map(["a": scalars])])],
        write: { try? SQLValue(encoding: $0).text },
        read: {
          try? RowDecoder(columns: ["c"], values: [.text($0)]).decode(Column.self)
        }),
    ]
    return [
      Decoder("sql-columns", oneOf: choices), Self.changes, Self.commands, Self.pageRequests,
      Self.pageHashes,
    ]
  }

  /// The bytes stay as they are, since the encoder writes only to a file.
  private static var pageHashes: Decoder {
    let words: [UInt64] = [1, 2, 9, 1, 4_103_162_493, 5, 6]
    return Decoder(
      "sql-page-hashes", [words.map(\.littleEndian).withUnsafeBytes(Array.init)], write: { $0 },
      read: { bytes in
        guard PageHashes.table(in: bytes) != nil else { throw Rejected() }
        return bytes
      })
  }

  /// A replica looks for the requested pages in an empty database, and its response is checked.
  private static var pageRequests: Decoder {
    let files = PageFiles(at: "/dev/null")
    files.committed.withLock { $0 = PageFiles.Committed(state: nil, frames: 0..<0) }
    return Decoder(
      "sql-page-requests", [PageRequest(pages: [3], checksum: Page().hash(as: 3))],
      write: { request in
        var writer = PayloadWriter()
        writer.encode(request)
        return writer.bytes
      },
      read: { bytes in
        var reader = PayloadReader(bytes)
        let request = try reader.decode(PageRequest.self)
        _ = request.pages(in: try request.response(from: files))
        return request
      })
  }

  /// Whatever is read without `Codable` must be what that reads.
  private static var commands: Decoder {
    let values: [SQLValue] = [.null, .integer(-300), .real(0.5), .text("é"), .blob([1, 2])]
    let result = SQLResult(columns: ["a"], rows: [values], changes: 1, lastInsertedRowID: 70_000)
    let command = SQLCommand([SQL(text: "SELECT ?", parameters: values)])
    let samples = [
      DirectCoding.bytes(of: command) ?? [], DirectCoding.bytes(of: [result]),
      DirectCoding.bytes(of: OperationResult(encoded: [3, 1, 7])) ?? [],
    ]
    return Decoder(
      "sql-commands", samples, write: { $0 },
      read: { bytes in
        var reader = PayloadReader(bytes)
        if let command = DirectCoding.command(from: bytes) {
          precondition((try? reader.decode(SQLCommand.self)) == command)
        } else if let results = DirectCoding.results(from: bytes) {
          let general = try? reader.decode(SQLMachine.Response.self).get()
          precondition(general.map(DirectCoding.bytes) == DirectCoding.bytes(of: results))
        } else if let result = DirectCoding.operationResult(from: bytes) {
          let general = try? reader.decode(SQLiteResponse<OperationResult>.self).get()
          precondition((try? general?.bytes()) == (try? result.bytes()))
        } else {
          throw Rejected()
        }
        return bytes
      })
  }

  /// Only a leader writes the parts of changes, so the bytes stay as they are.
  private static var changes: Decoder {
    let page = Page()
    var records: [UInt8] = []
    page.setHasLog(true)
    ChangePart.appendRecord(of: 1, from: Page(), to: page, isRequired: true, to: &records)
    let end = ChangePart.End(
      checksumBefore: 1, state: PageState(pageCount: 4, statePage: 2, checksum: 3))
    let parts = [
      ChangePart.bytes([.base, .seal], number: 0),
      ChangePart.bytes(.schema, number: 1, end: end, records: records),
    ]
    return Decoder(
      "sql-changes", parts, write: { $0 },
      read: { bytes in
        try ChangePart(PayloadReader(bytes)).forEachPage(
          using: page, load: { _ in }, store: { _ in })
        return bytes
      })
  }

  private static func column<Value: Equatable>(
    _ name: String, _ values: [Value], write: @escaping (Value) -> String?,
    read: @escaping (String) -> Value?
  ) -> Decoder {
    Decoder(
      name, values, write: { Array((write($0) ?? "").utf8) },
      read: { bytes in
        guard let value = read(String(decoding: bytes, as: UTF8.self)) else { throw Rejected() }
        return value
      })
  }
}
#else
extension Decoder {
  /// There are none without the trait `SQLite`.
  static var sql: [Decoder] { [] }
}
#endif
