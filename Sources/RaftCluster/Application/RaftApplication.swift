public import Raft
import RaftConcurrency

/// An application with timers, events, side effects or typed operations.
///
/// A new application conforms through ``ReplicatedState``. An existing `StateMachine` or
/// `SQLiteCommand` adds this conformance, raises its version, and creates a ``Step`` in `apply`. It
/// must be the machine of a `RaftServer` or a `RaftHost`, without a wrapper.
public protocol RaftApplication: SendableMetatype {
  /// What ``Step/publish(_:)`` sends to subscribers.
  associatedtype Event: Codable & Sendable = Never
  /// What ``Step/perform(_:)`` asks for, such as a call of a webhook.
  associatedtype Effect: Codable & Sendable = Never

  /// The types of the operations, by their names in the log; none by default.
  ///
  /// Declare it with `static let`, so that it is built once.
  static var operations: Operations<Self> { get }
}

extension RaftApplication {
  /// No operations.
  public static var operations: Operations<Self> { [:] }
}

/// The entry that is being applied, through which a command sets timers, publishes events and asks
/// for side effects.
///
/// These take effect together with the command, once, and are replicated like the state. Use a step
/// only until `apply` returns.
public struct Step<Application: RaftApplication> {
  /// The position, time and version of the entry.
  public let context: ApplyContext

  /// Creates the step of the command that a `StateMachine` or a `SQLiteCommand` is applying.
  public init(_ context: ApplyContext) { self.context = context }

  /// The time of the log, which is the same on all replicas and never decreases.
  public var now: Timestamp { self.context.timestamp }

  /// Sets a timer, which applies the operation once when the log's time has reached `time`.
  ///
  /// A timer with an ID replaces the pending one with that ID, and can be cancelled.
  public func schedule<Operation: WriteOperation<Application>>(
    _ operation: Operation, at time: Timestamp, id: String? = nil
  ) {
    self.schedule(command: self.command(for: operation), at: time, id: id)
  }

  /// Sets a timer, which applies the command once when the log's time has reached `time`.
  ///
  /// A timer with an ID replaces the pending one with that ID, and can be cancelled.
  public func schedule(_ command: Application.Command, at time: Timestamp, id: String? = nil)
  where Application: StateMachine {
    self.schedule(command: command, at: time, id: id)
  }

  /// Sets a timer for this long after ``now``.
  public func schedule<Operation: WriteOperation<Application>>(
    _ operation: Operation, after delay: Duration, id: String? = nil
  ) {
    self.schedule(operation, at: self.now + delay, id: id)
  }

  /// Sets a timer with a command for this long after ``now``.
  public func schedule(_ command: Application.Command, after delay: Duration, id: String? = nil)
  where Application: StateMachine {
    self.schedule(command: command, at: self.now + delay, id: id)
  }

  /// Cancels the pending timer with this ID, if there is one; it then never fires.
  public func cancelTimer(_ id: String) { self.buffer?.add(.cancel(id: id)) }

  /// Publishes an event to the subscribers at all servers.
  public func publish(_ event: Application.Event) {
    guard let bytes = self.encode("an event", by: { $1.encode(event) }) else { return }
    self.add(.publish(bytes))
  }

  /// Asks for a side effect, which the leader performs at least once after the commit.
  public func perform(_ effect: Application.Effect) {
    guard let bytes = self.encode("an effect", by: { $1.encode(effect) }) else { return }
    self.add(.perform(bytes))
  }

  package func schedule(command: any Sendable, at time: Timestamp, id: String?) {
    guard let bytes = self.encode(command: command, of: "a timer") else { return }
    self.add(.schedule(bytes, at: time, id: id))
  }

  func add(_ action: Action) {
    guard let buffer else { return }
    if action.feature >= .effectOptions, buffer.isEvaluating,
      let reason = buffer.obstacle.current(action)
    {
      return self.reject("an option of a timer or an effect", reason)
    }
    buffer.add(action)
  }

  func reject(_ subject: String, _ reason: String) {
    self.buffer?.note(fault: "\(subject) was dropped: \(reason)")
  }

  /// Not every operation in memory can be undone, so a timer's one that is not listed waits for a build that lists it.
  func command<Operation: WriteOperation<Application>>(for operation: Operation) -> any Sendable {
    let command = AnyOperation(operation)
    guard command.entry == nil, let buffer, buffer.keepsUnlistedTimers else { return command }
    buffer.note(
      mistake:
        "its timer cannot fire until \(Operation.self) is listed in \(Application.self).operations")
    return UnlistedOperation(operation: operation)
  }

  func encode(command: any Sendable, of subject: String) -> [UInt8]? {
    self.encode(subject) { buffer, writer in
      guard type(of: command) == UnlistedOperation.self,
        let unlisted = command as? UnlistedOperation
      else { return buffer.encodeCommand(command, &writer) }
      writer.encode(unlisted)
    }
  }

  /// `nil` after a fault, in a second run of the command, or without a server.
  func encode(_ subject: String, by body: (ActionBuffer, inout PayloadWriter) -> Void) -> [UInt8]? {
    guard let buffer, !buffer.isRehearsing else { return nil }
    var writer = PayloadWriter()
    // So that replicas can compare sets and dictionaries.
    writer.isCanonical = true
    // An entry from before the rule of whole operations must keep its actions in a replay.
    writer.checksFields = buffer.undoesFailures || buffer.isEvaluating
    body(buffer, &writer)
    if let reason = writer.rejection {
      self.reject(subject, reason)
      return nil
    }
    // The copy has no spare capacity, which would stay in memory with it.
    return writer.bytes.withUnsafeBytes { [UInt8]($0) }
  }

  private var buffer: ActionBuffer? {
    if let buffer = self.context.actions { return buffer }
    if applicationsWithoutServer.withLock({ $0.insert(ObjectIdentifier(Application.self)).inserted }
    ) {
      NodeLogger.standardError().log(
        .warning, "timers, events and effects are dropped",
        ["reason": "\(Application.self) is not the machine of a RaftServer or RaftHost"])
    }
    return nil
  }
}

/// The applications that have been warned.
private let applicationsWithoutServer = Guarded<Set<ObjectIdentifier>>([])
