/// A state machine that applies commands without suspending.
///
/// The node's core applies such commands itself, as soon as it knows that they are committed. This
/// saves two changes of tasks, a large part of a write's time when few writes are in flight. A
/// command should take microseconds. After a millisecond, or
/// ``Configuration/inlineApplyEntriesMax`` entries, the machine's worker applies the rest, so a
/// slow machine does not delay the protocol.
///
/// ```swift
/// struct Counter: SynchronousStateMachine {
///   var value = 0
///   mutating func apply(_ command: [UInt8], in context: ApplyContext) -> Int {
///     self.value += 1
///     return self.value
///   }
///   // … freeze and restore
/// }
/// ```
///
/// Create the node where the compiler knows that the machine conforms to this protocol: generic
/// code that only requires ``StateMachine`` creates an ordinary node.
public protocol SynchronousStateMachine: StateMachine {
  /// Applies a command to the state.
  ///
  /// The library makes one call at a time, on any thread, usually that of the node's core; so this
  /// function must not use the node.
  ///
  /// - Throws: Any error; it stops this node before the entry counts as applied.
  mutating func apply(_ command: Command, in context: ApplyContext) throws -> Response
}
