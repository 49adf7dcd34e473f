#if SQLite
public import Raft
public import RaftCluster
import Synchronization

/// An application whose state is a SQLite database, which ``SQLiteOperation``s change.
///
/// ```swift
/// enum Shop: SQLiteApplication {
///   static let operations: Operations<Shop> = ["order": PlaceOrder.self]
///   static let migrations: SQLiteMigrations = ["CREATE TABLE orders (item TEXT)"]
/// }
/// let machine = Shop.Machine(in: "data")
/// ```
///
/// Servers, hosts and clients take the machine as their type, as in `RaftClient<Shop.Machine>`.
public protocol SQLiteApplication: RaftApplication {
  /// The newest version of the operations, as `StateMachine.version`; 1 by default.
  static var version: Int { get }

  /// The fields that earlier versions wrote, as `StateMachine.retiredFields`; none by default.
  static var retiredFields: Set<String> { get }

  /// The steps of the schema.
  ///
  /// A `RaftServer` or `RaftHost` runs them before any operation, timer or query of this build meets the database.
  /// An application that has no schema, or migrates it in its operations, declares `[]`.
  static var migrations: SQLiteMigrations { get }
}

extension SQLiteApplication {
  /// The state machine of the application.
  public typealias Machine = SQLiteMachine<AnyOperation<Self>>

  /// The first version.
  public static var version: Int { 1 }
  /// No field was removed.
  public static var retiredFields: Set<String> { [] }
}

/// A transaction of a ``SQLiteApplication``, with its own response and its own error.
public protocol SQLiteOperation<State>: WriteOperation where State: SQLiteApplication {
  /// The application.
  associatedtype State
  /// What the caller gets: a `Codable` type, or `Void`.
  associatedtype Response

  /// How much work the operation may do, as ``SQLiteCommand/workLimit``.
  var workLimit: Int { get }

  /// Reads and changes the database, as ``SQLiteCommand/apply(to:in:)`` does.
  ///
  /// Declare it with plain `throws`, not `throws(Failure)`, since each statement can fail too.
  ///
  /// - Throws: Any error; the operation then has no effect, and its timers, events and effects are
  ///   dropped. The caller gets an error of the type `Failure` as it is, and any other as a
  ///   ``SQLiteError``.
  func apply(to database: SQLiteDatabase, in step: Step<State>) throws -> Response
}

extension SQLiteOperation {
  /// A hundred million.
  public var workLimit: Int { 100_000_000 }

  fileprivate static func runner(_ coder: ResultCoder) -> OperationRunner {
    OperationRunner {
      unwrap($0, as: Self.self).workLimit
    } apply: { operation, database, context in
      do {
        let response = try unwrap(operation, as: Self.self).apply(to: database, in: Step(context))
        return OperationResult(response: response, coder)
      } catch let failure as Failure {
        var error = SQLiteError(.application, "\(failure)")
        error.result = try OperationResult(failure: failure, coder).bytes()
        throw error
      } catch  where !(error is SQLiteError || error is StorageError) {
        throw SQLiteError(undeclared: error)
      }
    }
  }
}

/// Runs the operations of one type without a cast to their protocol, which would be slow.
private final class OperationRunner {
  typealias Apply = (any WriteOperation, SQLiteDatabase, ApplyContext) throws -> OperationResult

  let workLimit: (any WriteOperation) -> Int
  let apply: Apply

  init(workLimit: @escaping (any WriteOperation) -> Int, apply: @escaping Apply) {
    self.workLimit = workLimit
    self.apply = apply
  }

  /// `nil` unless the type is a ``SQLiteOperation``.
  static func of(_ entry: ListedOperation) -> OperationRunner? {
    let runner =
      entry.runner.load()
      ?? (entry.type as? any SQLiteOperation.Type).map {
        entry.runner.storeIfNil($0.runner(entry.results))
      }
    return runner.map { unsafeDowncast($0, to: OperationRunner.self) }
  }
}

extension AnyOperation: SQLiteCommand where Application: SQLiteApplication {
  /// The version of the application.
  public static var version: Int { Application.version }
  /// The retired fields of the application.
  public static var retiredFields: Set<String> { Application.retiredFields }
  /// The corrections apply from the start.
  public static var sqlCorrectionsVersion: Int? { 1 }
  /// The version that the operation requires.
  public var requiredVersion: Int { self.operation.requiredVersion }
  /// The limit of the operation.
  public var workLimit: Int {
    self.entry.flatMap(OperationRunner.of)?.workLimit(self.operation)
      ?? (self.operation as? any SQLiteOperation)?.workLimit ?? 0
  }

  /// Checks that the operation is listed, and lets it check itself.
  public func validate() throws { try self.check() }

  /// Applies the operation.
  public func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> OperationResult
  {
    guard let runner = self.entry.flatMap(OperationRunner.of) else {
      throw SQLiteError(.rejected, "\(type(of: self.operation)) is not a listed SQLiteOperation")
    }
    return try runner.apply(self.operation, database, context)
  }
}

extension AnyOperation: RaftApplication {
  /// The events of the application.
  public typealias Event = Application.Event
  /// The side effects of the application.
  public typealias Effect = Application.Effect
}

extension SQLiteMachine: RaftApplication where Command: RaftApplication {
  /// The events of the commands.
  public typealias Event = Command.Event
  /// The side effects of the commands.
  public typealias Effect = Command.Effect
}

extension SQLiteResponse: OperationResponse where Output == OperationResult {
  package func operationResult() throws -> OperationResult {
    if case .failure(let error) = self, let bytes = error.result {
      return OperationResult(encoded: bytes)
    }
    return try self.get()
  }
}

extension Step where Application: SQLiteCommand {
  /// Sets a timer, which applies the command once when the log's time has reached `time`.
  ///
  /// A timer with an ID replaces the pending one with that ID, and can be cancelled.
  public func schedule(_ command: Application, at time: Timestamp, id: String? = nil) {
    self.schedule(command: command, at: time, id: id)
  }

  /// Sets a timer with a command for this long after `now`.
  public func schedule(_ command: Application, after delay: Duration, id: String? = nil) {
    self.schedule(command: command, at: self.now + delay, id: id)
  }

  /// Sets a recurring timer with a command, as for an operation.
  public func schedule(
    _ command: Application, every interval: Duration, from first: Timestamp? = nil, id: String
  ) {
    self.schedule(command: command, every: interval, from: first, id: id)
  }

  /// Asks for a side effect, and applies the command when it has ended, as for an operation.
  public func perform(
    _ effect: Application.Effect, name: String? = nil, queue: EffectQueue? = nil,
    retries: EffectRetries = EffectRetries(), then command: Application
  ) {
    self.request(effect, name, queue, retries, completion: command)
  }
}

extension SQLiteCommand {
  /// Applies the command, which fails if one of its timers, events or effects cannot be encoded.
  func applyWhole(to database: SQLiteDatabase, in context: ApplyContext) throws -> Output {
    let output = try self.apply(to: database, in: context)
    if let fault = context.actions?.fault { throw SQLiteError(.rejected, fault) }
    // There, a completion that has failed would be set again without its outcome.
    if let actions = context.actions, !actions.isEvaluating, actions.hasCompletion {
      throw SQLiteError(.rejected, "an effect has no completion while every replica runs the SQL")
    }
    return output
  }

  /// Whether the error is an operation's `Failure`, or one that another command has thrown itself.
  func declares(_ error: SQLiteError) -> Bool {
    error.result != nil || error.kind == .application && Output.self != OperationResult.self
  }
}
#endif
