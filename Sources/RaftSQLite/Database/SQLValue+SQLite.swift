#if SQLite
import CRaftSQLite
import Raft

extension SQLValue {
  /// Copies a value of SQLite; a text that is not UTF-8 becomes a blob, which keeps its bytes.
  init(_ value: OpaquePointer?) {
    switch sqlite3_value_type(value) {
    case SQLITE_INTEGER: self = .integer(sqlite3_value_int64(value))
    case SQLITE_FLOAT: self = .real(sqlite3_value_double(value))
    case SQLITE_TEXT:
      let bytes = Self.bytes(of: value)
      if let text = String(exactUTF8: bytes) {
        self = .text(text)
      } else {
        self = Self.isLenient ? .text(String(decoding: bytes, as: UTF8.self)) : .blob(Array(bytes))
      }
    case SQLITE_BLOB: self = .blob(Array(Self.bytes(of: value)))
    default: self = .null
    }
  }

  /// The bytes of a text or blob, which are valid until the value changes.
  static func bytes(of value: OpaquePointer?) -> UnsafeRawBufferPointer {
    let start = sqlite3_value_blob(value)
    return UnsafeRawBufferPointer(
      start: start, count: start == nil ? 0 : Int(sqlite3_value_bytes(value)))
  }

  /// About how much memory it takes.
  var byteCount: Int {
    switch self {
    case .null, .integer, .real: 32
    case .text(let text): 32 + text.utf8.count
    case .blob(let bytes): 32 + bytes.count
    }
  }

  func bind(to statement: OpaquePointer, at index: Int32) -> Int32 {
    switch self {
    case .null: sqlite3_bind_null(statement, index)
    case .integer(let number): sqlite3_bind_int64(statement, index, number)
    case .real(let number): sqlite3_bind_double(statement, index, number)
    case .text(let text):
      sqlite3_bind_text64(
        statement, index, text, UInt64(text.utf8.count), raft_sqlite_transient(), UInt8(SQLITE_UTF8)
      )
    // A null pointer would bind NULL.
    case .blob([]): sqlite3_bind_zeroblob(statement, index, 0)
    case .blob(let bytes):
      sqlite3_bind_blob64(statement, index, bytes, UInt64(bytes.count), raft_sqlite_transient())
    }
  }

  /// Makes it the result of a function.
  func give(to call: OpaquePointer?) {
    switch self {
    case .null: sqlite3_result_null(call)
    case .integer(let number): sqlite3_result_int64(call, number)
    case .real(let number): sqlite3_result_double(call, number)
    case .text(let text):
      sqlite3_result_text64(
        call, text, UInt64(text.utf8.count), raft_sqlite_transient(), UInt8(SQLITE_UTF8))
    case .blob(let bytes):
      sqlite3_result_blob64(call, bytes, UInt64(bytes.count), raft_sqlite_transient())
    }
  }

  /// The text; `nil` for another type.
  package var text: String? { if case .text(let text) = self { text } else { nil } }

  /// An integer as its bit pattern; `nil` for another type.
  package var bits: UInt64? {
    if case .integer(let number) = self { UInt64(bitPattern: number) } else { nil }
  }

  /// Stores all 64 bits in an integer.
  package init(bits: UInt64?) { self = bits.map { .integer(Int64(bitPattern: $0)) } ?? .null }
}
#endif
