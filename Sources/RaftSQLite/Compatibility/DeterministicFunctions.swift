#if SQLite
import CRaftSQLite
import Raft

/// Replaces the SQL functions whose results depend on the process, also in defaults of columns.
final class DeterministicFunctions {
  private final class Function {
    let body: ([SQLValue]) throws -> SQLValue

    init(_ body: @escaping ([SQLValue]) throws -> SQLValue) { self.body = body }
  }

  private static let forbidden = [
    ("total_changes", 0), ("sqlite_version", 0), ("sqlite_source_id", 0), ("sqlite_offset", 1),
    ("sqlite_compileoption_get", 1), ("sqlite_compileoption_used", 1), ("fts5_source_id", 0),
    ("fts3_tokenizer", 1), ("fts3_tokenizer", 2),
  ]
  /// The functions that take modifiers of a time, with the index of the first.
  private static let dated = [
    ("date", 1), ("time", 1), ("datetime", 1), ("julianday", 1), ("unixepoch", 1), ("strftime", 2),
  ]

  /// The result of `changes()` as release 0.3.0 computes it; `nil` for SQLite's own.
  var changes: Int? = 0
  private let layer: ChecksumVFS
  /// A connection with the original functions.
  private let original: Connection
  private var functions: [Function] = []
  private var state: UInt64 = 0

  init(of connection: Connection, _ layer: ChecksumVFS) throws(StorageError) {
    self.layer = layer
    self.original = try Connection(":memory:", vfs: layer.systems.writer)
    try self.replace("changes", 0...0, in: connection) { [unowned self, unowned connection] _ in
      (self.changes ?? Int(sqlite3_changes(connection.handle))).sqlValue
    }
    try self.replace("random", 0...0, in: connection) { [unowned self] _ in
      // The lowest integer has no absolute value.
      .integer(max(-.max, Int64(bitPattern: self.next())))
    }
    try self.replace("randomblob", 1...1, in: connection) { [unowned self] in
      try self.randomBlob($0[0])
    }
    for (name, count) in Self.forbidden {
      try self.replace(name, count...count, in: connection) { _ in
        throw SQLiteError(.rejected, "\(name)() is not allowed in a command: replicas would differ")
      }
    }
    for (name, first) in Self.dated {
      try self.replace(name, (first + 1)...127, in: connection) { [unowned self] in
        try self.date(name, $0, modifiersFrom: first)
      }
    }
  }

  /// Takes the time and the seed of a command.
  func begin(_ context: ApplyContext) {
    self.layer.now = Int64(context.timestamp.nanoseconds / 1_000_000)
    self.changes = 0
    self.state = context.logID.index.rawValue
    self.state = self.next() ^ context.timestamp.nanoseconds
  }

  /// SplitMix64; its results are a part of the log's meaning.
  private func next() -> UInt64 {
    self.state &+= 0x9E37_79B9_7F4A_7C15
    var mixed = (self.state ^ self.state >> 30) &* 0xBF58_476D_1CE4_E5B9
    mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
    return mixed ^ mixed >> 31
  }

  private func randomBlob(_ length: SQLValue) throws -> SQLValue {
    let count = try self.value(of: "SELECT max(1, ifnull(CAST(\(length) AS INTEGER), 1))").bits ?? 1
    guard count <= Connection.lengthMax else { throw SQLiteError(.limit, "string or blob too big") }
    var bytes: [UInt8] = []
    while bytes.count < count { withUnsafeBytes(of: self.next().littleEndian) { bytes += $0 } }
    bytes.removeLast(bytes.count - Int(count))
    return .blob(bytes)
  }

  private func date(_ name: String, _ arguments: [SQLValue], modifiersFrom first: Int) throws
    -> SQLValue
  {
    for argument in arguments[first...] {
      let modifier =
        switch argument {
        case .text(let text): text
        case .blob(let bytes): String(decoding: bytes, as: UTF8.self)
        case .null, .integer, .real: ""
        }
      guard sqlite3_stricmp(modifier, "localtime") != 0, sqlite3_stricmp(modifier, "utc") != 0
      else {
        throw SQLiteError(
          .rejected, "'\(modifier)' is not allowed in a command: it uses the server's time zone")
      }
    }
    return try self.value(of: "SELECT \(SQL(text: name))(\(each: arguments))")
  }

  private func value(of sql: SQL) throws -> SQLValue {
    var value = SQLValue.null
    _ = try self.original.run(sql, under: nil) { value = $1[0] }
    return value
  }

  private func replace(
    _ name: String, _ argumentCounts: ClosedRange<Int>, in connection: Connection,
    by body: @escaping ([SQLValue]) throws -> SQLValue
  ) throws(StorageError) {
    let function = Function { [unowned connection] arguments in
      do { return try body(arguments) } catch let error as SQLiteError where error.kind == .rejected
      {
        connection.setFailureReason(error.message)
        throw error
      }
    }
    self.functions.append(function)
    for count in argumentCounts {
      // Without the flag "deterministic", so that no index can depend on the time.
      try connection.check(
        sqlite3_create_function_v2(
          connection.handle, name, Int32(count), SQLITE_UTF8 | SQLITE_INNOCUOUS,
          Unmanaged.passUnretained(function).toOpaque(),
          { call, count, values in
            let function: Function = unretained(sqlite3_user_data(call))
            do {
              try function.body((0..<Int(count)).map { SQLValue(values?[$0]) }).give(to: call)
            } catch let error as SQLiteError where error.kind == .limit {
              sqlite3_result_error_toobig(call)
            } catch is StorageError {
              // The connection in memory can fail in no other way.
              sqlite3_result_error_nomem(call)
            } catch {
              sqlite3_result_error(call, "\(error)", -1)
            }
          }, nil, nil, nil))
    }
  }
}
#endif
