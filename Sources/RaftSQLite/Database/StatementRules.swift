#if SQLite
extension Connection {
  /// What a statement would do.
  struct Action {
    let code: Int32
    let first: String
    let second: String
    /// The second text as it is written, if there is one.
    let argument: String?
    let isInTrigger: Bool
  }

  /// What the rules found out while a statement was compiled.
  struct Traits {
    var changesSchema = false
    var isRecursive = false
    var createsTable = false
    var altersTable = false
    var isPragma = false
    /// The tables, in lower case, from which it or a trigger deletes; dropping a table or an index counts too.
    var deletedTables: Set<String> = []
    /// The tables, in lower case, that it or a trigger updates; noted only in a migration.
    var updatedTables: Set<String> = []
    /// Whether it can bring a trigger and a shadow table together.
    var needsTriggerCheck = false
    var control: CommandScript.Control?
    /// Why it is not allowed.
    var rejectionReason: String?
  }
}

/// Watches the statements of an application on a connection.
protocol StatementRules: AnyObject {
  /// Judges an action of a statement that is being compiled, with a result of SQLite's authorizer.
  func authorize(_ action: Connection.Action, _ traits: inout Connection.Traits) -> Int32
  /// Whether a statement is left out here.
  func skips(_ statement: OpaquePointer, _ traits: Connection.Traits) throws -> Bool
  /// Called before a statement runs.
  func begin(_ statement: OpaquePointer, _ traits: Connection.Traits) throws
  /// Called after it has run, with its number of instructions.
  func end(_ traits: Connection.Traits, steps: Int, changes: Int?)
  /// Called after each ``Connection/progressSteps`` instructions; `false` interrupts the statement.
  func proceed() -> Bool
  /// Called for the memory of each value that is collected.
  func collect(_ byteCount: Int)
  /// Called before a row goes to code that may pass it on.
  func willDeliverRow()
  /// `nil` where every replica runs the statements, and must get the same result.
  var limits: (any LocalLimits)? { get }
  /// Why no statement may go on.
  var verdict: SQLiteError? { get }
  /// Called for an error code that can mean a failure of the server; returns the verdict if it does not.
  func judge(_ code: Int32) -> SQLiteError?
}

extension StatementRules {
  func willDeliverRow() {}
  func skips(_ statement: OpaquePointer, _ traits: Connection.Traits) -> Bool { false }
  func judge(_ code: Int32) -> SQLiteError? { nil }
  var limits: (any LocalLimits)? { nil }
}

/// The rules of statements that only one server runs, so that its time and memory may end them.
protocol LocalLimits: StatementRules {
  /// Whether a statement may go on with so much memory; it may be called within SQLite's allocator.
  func allows(memory byteCount: Int) -> Bool
  /// Gives the verdict that a limit is exceeded; the reason lacks its subject.
  func exceed(_ reason: String)
  /// Whether the time is over, which must lead to a verdict; the ``Watchdog`` asks on its own thread.
  var isOverdue: Bool { get }
  /// The time that the command or query may take.
  var seconds: Int { get }
}

extension LocalLimits {
  var limits: (any LocalLimits)? { self }
  /// What one call that nothing interrupts may cost.
  var costMax: Int { CostlyFunction.costMax * min(max(1, self.seconds / 30), 1 << 24) }
}

/// For the library's statements that evaluate expressions of the schema: all limits but that of work.
final class CheckRules: StatementRules {
  let limits: (any LocalLimits)?
  var verdict: SQLiteError? { self.limits?.verdict }

  init(_ limits: any LocalLimits) { self.limits = limits }

  func authorize(_ action: Connection.Action, _ traits: inout Connection.Traits) -> Int32 { 0 }
  func begin(_ statement: OpaquePointer, _ traits: Connection.Traits) {}
  func end(_ traits: Connection.Traits, steps: Int, changes: Int?) {
    _ = self.limits?.allows(memory: 0)
  }
  func proceed() -> Bool { true }
  func collect(_ byteCount: Int) {}
  func judge(_ code: Int32) -> SQLiteError? { self.limits?.judge(code) }
}
#endif
