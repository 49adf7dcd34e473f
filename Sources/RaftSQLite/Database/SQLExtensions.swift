#if SQLite
import CRaftSQLite
import Raft

/// A function of the application that SQL can call, in commands and in queries.
///
/// Every server must have the functions that the schema uses. The body is called on several threads, and must
/// not block.
public struct SQLFunction: Sendable {
  fileprivate let name: String
  fileprivate let argumentCount: Int?
  fileprivate let isDeterministic: Bool
  fileprivate let body: @Sendable ([SQLValue]) throws -> SQLValue

  /// Creates a function.
  ///
  /// - Parameters:
  ///   - name: Its name in SQL.
  ///   - argumentCount: The number of its arguments; `nil` for any.
  ///   - isDeterministic: Whether equal arguments always give the same result, on all servers. Only then can
  ///     an index or a generated column use the function.
  ///   - body: Returns the result; an error fails the statement.
  public init(
    _ name: String, argumentCount: Int? = nil, isDeterministic: Bool = false,
    _ body: @escaping @Sendable ([SQLValue]) throws -> SQLValue
  ) {
    (self.name, self.argumentCount) = (name, argumentCount)
    (self.isDeterministic, self.body) = (isDeterministic, body)
  }
}

/// An order of texts that SQL can name after `COLLATE`, in commands and in queries.
///
/// Every server must have the collations that the schema uses, with the same order. After a change of the
/// order, run `REINDEX`.
public struct SQLCollation: Sendable {
  fileprivate let name: String
  fileprivate let areInIncreasingOrder: @Sendable (String, String) -> Bool

  /// Creates a collation from a predicate as `sorted(by:)` takes it; texts without an order are equal.
  public init(_ name: String, by areInIncreasingOrder: @escaping @Sendable (String, String) -> Bool)
  {
    (self.name, self.areInIncreasingOrder) = (name, areInIncreasingOrder)
  }
}

/// The functions and collations of an application.
struct SQLExtensions: Sendable {
  private final class Box<Value> {
    let value: Value

    init(_ value: Value) { self.value = value }
  }

  var functions: [SQLFunction] = []
  var collations: [SQLCollation] = []

  func add(to handle: OpaquePointer, limitsCosts: Bool = true) throws(StorageError) {
    if limitsCosts {
      try CostlyFunction.add(to: handle, except: self.functions.map { $0.name.lowercased() })
    }
    let release: @convention(c) (UnsafeMutableRawPointer?) -> Void = {
      if let box = $0 { Unmanaged<AnyObject>.fromOpaque(box).release() }
    }
    func check(_ code: Int32, _ name: String) throws(StorageError) {
      guard code != SQLITE_OK else { return }
      guard code != SQLITE_NOMEM else {
        throw StorageError(.io, "SQLite is out of memory: raise its hard heap limit, if it has one")
      }
      throw StorageError(
        .application, "SQLite does not accept the name or the arguments of '\(name)'")
    }
    for function in self.functions {
      let code = sqlite3_create_function_v2(
        handle, function.name, Int32(clamping: function.argumentCount ?? -1),
        SQLITE_UTF8 | (function.isDeterministic ? SQLITE_DETERMINISTIC : 0),
        Unmanaged.passRetained(Box(function)).toOpaque(),
        { call, count, values in
          let function: Box<SQLFunction> = unretained(sqlite3_user_data(call))
          do {
            let result = try function.value.body((0..<Int(count)).map { SQLValue(values?[$0]) })
            guard !result.isNaN else { throw SQLiteError(.invalid, SQLValue.unstorableReason) }
            result.give(to: call)
          } catch {
            sqlite3_result_error(call, "\(function.value.name)(): \(error)", -1)
          }
        }, nil, nil, release)
      try check(code, function.name)
    }
    for collation in self.collations {
      let code = sqlite3_create_collation_v2(
        handle, collation.name, SQLITE_UTF8, Unmanaged.passRetained(Box(collation)).toOpaque(),
        { context, leftCount, left, rightCount, right in
          let precedes = (unretained(context) as Box<SQLCollation>).value.areInIncreasingOrder
          let texts = [(left, leftCount), (right, rightCount)].map {
            String(decoding: UnsafeRawBufferPointer(start: $0, count: Int($1)), as: UTF8.self)
          }
          return precedes(texts[0], texts[1]) ? -1 : precedes(texts[1], texts[0]) ? 1 : 0
        }, release)
      try check(code, collation.name)
    }
  }
}
#endif
