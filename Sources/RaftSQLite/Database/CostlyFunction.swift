#if SQLite
import CRaftSQLite
import Raft

/// Stands in for a function of SQLite whose one call can take hours, which nothing could interrupt.
///
/// It estimates the worst case from the arguments, and has another connection call the original.
final class CostlyFunction {
  typealias Arguments = UnsafeBufferPointer<OpaquePointer?>

  /// The connection, which is opened for the first call.
  private final class Originals {
    var connection: Connection?
  }

  /// In steps of a few nanoseconds, for each 30 seconds that the command or query may take.
  static let costMax = 1 << 30
  static let reason = "could take too long with these arguments"

  private let name: String
  private let cost: (Arguments) -> Int
  private let originals: Originals
  private let shortCall: ShortCall?
  /// By the number of arguments.
  private var statements: [Int: OpaquePointer] = [:]

  private init(_ name: String, _ cost: @escaping (Arguments) -> Int, _ originals: Originals) {
    (self.name, self.cost, self.originals) = (name, cost, originals)
    self.shortCall = ShortCall(name)
  }

  deinit { for statement in self.statements.values { sqlite3_finalize(statement) } }

  /// Replaces the functions of a connection, but for those that the application defines.
  static func add(to handle: OpaquePointer, except own: [String]) throws(StorageError) {
    let originals = Originals()
    let functions: [(String, count: Int32, since: Int32, (Arguments) -> Int)] = [
      ("instr", 2, 0, Self.search), ("replace", 3, 0, Self.search), ("trim", 2, 0, Self.product),
      ("ltrim", 2, 0, Self.product), ("rtrim", 2, 0, Self.product),
      ("unhex", 2, 3_041_000, Self.product),
      ("printf", -1, 0, Self.repetitions), ("format", -1, 3_038_000, Self.repetitions),
      ("json_patch", 2, 0, Self.merge), ("jsonb_patch", 2, 3_045_000, Self.merge),
    ]
    for (name, count, version, cost) in functions
    where sqlite3_libversion_number() >= version && !own.contains(name) {
      // SQLITE_RESULT_SUBTYPE, which older versions ignore.
      let subtype: Int32 = name == "json_patch" ? 0x100_0000 : 0
      let code = sqlite3_create_function_v2(
        handle, name, count, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS | subtype,
        Unmanaged.passRetained(CostlyFunction(name, cost, originals)).toOpaque(),
        { call, count, values in
          let function: CostlyFunction = unretained(sqlite3_user_data(call))
          function.run(call, Arguments(start: values, count: Int(count)))
        }, nil, nil, { if let box = $0 { Unmanaged<CostlyFunction>.fromOpaque(box).release() } })
      guard code == SQLITE_OK else { throw StorageError(.io, "SQLite cannot replace \(name)()") }
    }
  }

  private func run(_ call: OpaquePointer?, _ arguments: Arguments) {
    if self.shortCall?.compute(call, arguments) == true { return }
    let (cost, limits) = (self.cost(arguments), AllocationHook.connection?.rules?.limits)
    guard cost < 1 << 12 || (cost <= limits?.costMax ?? Self.costMax && limits?.isOverdue != true)
    else {
      sqlite3_result_error(call, "\(self.name)() \(Self.reason)", -1)
      return sqlite3_result_error_code(call, SQLITE_TOOBIG)
    }
    if self.originals.connection == nil { self.originals.connection = try? Connection(":memory:") }
    guard let handle = self.originals.connection?.handle else {
      return sqlite3_result_error_nomem(call)
    }
    var code = SQLITE_OK
    if self.statements[arguments.count] == nil {
      let text = "SELECT \(self.name)(\(arguments.map { _ in "?" }.joined(separator: ",")))"
      code = sqlite3_prepare_v2(handle, text, -1, &self.statements[arguments.count], nil)
    }
    let statement = self.statements[arguments.count]
    for (index, value) in zip(Int32(1)..., arguments) where code == SQLITE_OK {
      // An empty blob can have a null pointer, which would bind NULL.
      code =
        sqlite3_value_type(value) == SQLITE_BLOB && Self.length(value) == 0
        ? sqlite3_bind_zeroblob(statement, index, 0) : sqlite3_bind_value(statement, index, value)
    }
    if code == SQLITE_OK { code = sqlite3_step(statement) }
    if code == SQLITE_ROW {
      sqlite3_result_value(call, sqlite3_column_value(statement, 0))
    } else {
      sqlite3_result_error(call, sqlite3_errmsg(handle), -1)
      sqlite3_result_error_code(call, code)
    }
    guard let statement else { return }
    sqlite3_reset(statement)
    sqlite3_clear_bindings(statement)
  }

  // MARK: Costs

  private static func length(_ value: OpaquePointer?) -> Int { Int(sqlite3_value_bytes(value)) }

  private static func product(_ values: Arguments) -> Int {
    Self.length(values[0]) * Self.length(values[1])
  }

  /// At each position, many bytes are compared in one step.
  private static func search(_ values: Arguments) -> Int {
    (Self.length(values[0]) - Self.length(values[1])) * (1 + Self.length(values[1]) / 64)
  }

  /// Each key of the patch is compared with those of one object at its depth.
  private static func merge(_ values: Arguments) -> Int {
    let bound = (Self.length(values[0]) + Self.length(values[1])) * Self.length(values[1]) / 9
    guard bound > 1 << 20, let target = Self.keys(values[0]), let patch = Self.keys(values[1])
    else {
      return bound
    }
    // Newer versions also search the keys that they have added.
    let added = sqlite3_libversion_number() >= 3_045_000 ? 1 : 0
    return patch.reduce(0) { sum, level in
      let width: Int = (target[level.key]?.widest ?? 0) + added * level.value.widest
      return sum + level.value.steps * width
    }
  }

  /// By depth, outside of arrays: the steps to read all keys, and the most keys of one object.
  ///
  /// It is `nil` for JSONB, and for the quotes and comments of JSON5.
  private static func keys(_ value: OpaquePointer?) -> [Int: (steps: Int, widest: Int)]? {
    if sqlite3_value_type(value) == SQLITE_BLOB, sqlite3_libversion_number() >= 3_045_000 {
      return nil
    }
    var levels: [Int: (steps: Int, widest: Int)] = [:]
    guard var next = sqlite3_value_text(value) else {
      return levels
    }
    var (objects, arrayCount, keyStart) = ([Int](), 0, next)
    // SQLite rejects deeper documents.
    while next.pointee != 0, objects.count <= 2000 {
      switch Unicode.Scalar(next.pointee) {
      case "\"":
        next += 1
        while next.pointee != 34 {
          if next.pointee == 92 { next += 1 }
          if next.pointee == 0 { return levels }
          next += 1
        }
      case "'", "/": return nil
      case "[": arrayCount += 1
      case "]": arrayCount -= 1
      case _ where arrayCount > 0: break
      case "{":
        objects.append(0)
        keyStart = next
      case ",": keyStart = next
      case "}": _ = objects.popLast()
      case ":" where !objects.isEmpty:
        let depth = objects.count - 1
        let (steps, widest) = levels[depth] ?? (0, 0)
        objects[depth] += 1
        levels[depth] = (steps + 1 + keyStart.distance(to: next) / 64, max(widest, objects[depth]))
        keyStart = next
      default: break
      }
      next += 1
    }
    return levels
  }

  /// `%c` repeats its character as often as its precision says, even when the result is full.
  private static func repetitions(_ values: Arguments) -> Int {
    guard let format = values.first, sqlite3_value_type(format) >= SQLITE_TEXT else { return 0 }
    lazy var largest = values.dropFirst().map { abs(Int(sqlite3_value_int($0))) }.max() ?? 0
    var (sum, number) = (0, Int?.none)
    for byte in SQLValue.bytes(of: format) {
      switch (Unicode.Scalar(byte), number) {
      case ("%", _), (".", _?): number = 0
      case ("0"..."9", let digits?): number = min(digits * 10 + Int(byte - 48), 1 << 31)
      case ("*", _?): number = largest
      case ("c", let count?): (sum, number) = (sum + count, nil)
      case ("l", _): break
      case ("A"..., _): number = nil
      default: break
      }
    }
    return 4 * sum
  }
}
#endif
