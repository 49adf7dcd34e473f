public import Raft

/// A state in memory that ``ReplicatedOperation``s change.
///
/// ```swift
/// struct Flags: ReplicatedState {
///   static let operations: Operations<Flags> = ["set": SetFlag.self]
///   var values: [String: Bool] = [:]
/// }
/// ```
///
/// It is a `StateMachine`, whose other requirements have defaults.
public protocol ReplicatedState: RaftApplication, SynchronousStateMachine, Codable
where Command == AnyOperation<Self>, Response == OperationResult {}

extension ReplicatedState {
  /// The version that the operation requires.
  public static func version(of command: AnyOperation<Self>) -> Int {
    command.operation.requiredVersion
  }

  /// Whether the operation says that it only removes data.
  public static func freesSpace(_ command: AnyOperation<Self>) -> Bool {
    command.operation.freesSpace
  }

  /// Checks that the operation is listed, and lets it check itself.
  public static func validate(_ command: AnyOperation<Self>) throws { try command.check() }

  /// Applies the operation.
  public mutating func apply(_ command: AnyOperation<Self>, in context: ApplyContext)
    -> OperationResult
  {
    guard let entry = command.entry, let applier = entry.applier else {
      return OperationResult(
        fault: "\(type(of: command.operation)) is not a listed ReplicatedOperation")
    }
    // The list has only operations of this application.
    let apply = unsafeDowncast(applier, to: OperationApplier<Self>.self).apply
    let call: CallMeter.Call? = context.actions?.callMeter?.begin(entry.callName)
    let result: OperationResult = apply(command.operation, &self, context)
    let fault: String? = context.actions?.fault
    call?.end(at: context.logID, hasFailed: fault != nil || context.actions?.hasFailure == true)
    return fault.map { OperationResult(fault: $0) } ?? result
  }
}

/// A request with a type of its own, which an application lists in ``RaftApplication/operations``.
///
/// Conform to a protocol that refines it, such as ``ReplicatedOperation``.
public protocol RaftOperation<State>: Codable, Sendable {
  /// The application.
  associatedtype State: RaftApplication
  /// What the caller gets: a `Codable` type, or `Void`.
  associatedtype Response: Sendable
  /// The error of the operation, which the caller gets with its type.
  associatedtype Failure: Error & Codable = Never
}

/// An operation that goes through the log: a ``ReplicatedOperation`` or a `SQLiteOperation`.
public protocol WriteOperation<State>: RaftOperation {
  /// The lowest version of the application that understands this operation; 1 by default.
  var requiredVersion: Int { get }
  /// The same for all operations of this type; the default of the property above.
  static var requiredVersion: Int { get }

  /// Whether it only removes data from a state in memory, so that a cluster with full disks still takes it, and
  /// fires its timers; `false` by default.
  var freesSpace: Bool { get }

  /// Checks the operation before it enters the log; the default accepts it.
  ///
  /// - Throws: Any error; the write fails with a ``ClusterError`` of the kind `invalid`.
  func validate() throws
}

extension WriteOperation {
  /// Every version understands the operation.
  public static var requiredVersion: Int { 1 }

  /// The version that the type requires.
  public var requiredVersion: Int { Self.requiredVersion }

  /// The operation may add data.
  public var freesSpace: Bool { false }

  /// Accepts the operation.
  public func validate() throws {}
}

/// A command of a ``ReplicatedState``, with its own response and its own error.
public protocol ReplicatedOperation<State>: WriteOperation where State: ReplicatedState {
  /// The state that the operation changes.
  associatedtype State
  /// What the caller gets: a `Codable` type, or `Void`.
  associatedtype Response
  /// The type in `throws(…)`, which must be `Codable`.
  associatedtype Failure = Never

  /// Changes the state, in the same way on every replica and in every replay.
  ///
  /// It may run twice for one entry, so it must do nothing but change the state and use the step.
  ///
  /// - Throws: An error for the caller; the server goes on. The operation then has no effect: its
  ///   changes are undone, and its timers, events and effects are dropped.
  func apply(to state: inout State, in step: Step<State>) throws(Failure) -> Response
}

/// Applies the operations of one type without a cast to their protocol, which would be slow.
final class OperationApplier<State: RaftApplication>: Sendable {
  typealias Apply = @Sendable (any WriteOperation, inout State, ApplyContext) -> OperationResult

  let apply: Apply

  init(_ apply: @escaping Apply) { self.apply = apply }
}

extension ReplicatedOperation {
  /// - Parameters:
  ///   - results: Encodes the results.
  ///   - hasInternalOperations: Whether the list has any, which shows that the application sets timers.
  static func applier(_ results: ResultCoder, hasInternalOperations: Bool)
    -> any AnyObject & Sendable
  {
    let canThrow: Bool = Failure.self != Never.self
    let actionsCanFail: Bool =
      hasInternalOperations || TypeLayout(State.Event.self).mayHaveApplicationTypes
      || TypeLayout(State.Effect.self).mayHaveApplicationTypes
    let traits = OperationTraits(
      canFail: canThrow || actionsCanFail, hasObjects: TypeLayout(Self.self).mayHoldObjects)
    return OperationApplier<State> { operation, state, context in
      let (operation, step) = (unwrap(operation, as: Self.self), Step<State>(context))
      context.actions?.depth += 1
      defer { context.actions?.depth -= 1 }
      let outer: ActionBuffer.Mark? = canThrow ? context.actions?.markOfOuterOperation() : nil
      do throws(Failure) {
        // A twin must follow every operation.
        guard traits.canFail || context.actions?.undo != nil,
          let undo = State.undo(in: context, canThrow: canThrow)
        else {
          return OperationResult(response: try operation.apply(to: &state, in: step), results)
        }
        let response: Response = try undo.apply(operation, with: traits, to: &state, in: step)
        guard traits.canFail, let reason = undo.reasonToReject(in: step) else {
          return OperationResult(response: response, results)
        }
        context.actions?.reject()
        return OperationResult(rejection: reason)
      } catch {
        if let outer {
          context.actions?.revert(to: outer)
        } else {
          context.actions?.discard(because: error)
        }
        return OperationResult(failure: error, results)
      }
    }
  }
}

extension ReplicatedState {
  /// What undoes a failed operation in this entry; `nil` for an entry from before that rule.
  ///
  /// An operation that cannot throw needs none inside another operation or machine.
  fileprivate static func undo(in context: ApplyContext, canThrow: Bool) -> OperationUndo<Self>? {
    // An operation that another one applies must leave the twin to that one.
    let isOutermost: Bool = context.actions?.depth == 1
    if isOutermost, let undo = context.actions?.undo {
      return unsafeDowncast(undo, to: OperationUndo<Self>.self)
    }
    guard context.actions?.undoesFailures != false else { return nil }
    // Only the node's own machine can have a twin, since the node would not notice other changes of a wrapped one.
    let isLasting: Bool = isOutermost && context.actions?.machine == Self.self
    guard isLasting || canThrow else { return nil }
    let undo = OperationUndo<Self>(
      hasObjects: TypeLayout(Self.self).mayHoldObjects, isLasting: isLasting)
    if isLasting { context.actions?.undo = undo }
    return undo
  }
}
