/// Marks the decoding of a client's request, which unlike an entry of the log may be rejected.
///
/// Values are then nested no deeper than a command may be. As a task-local value, it also reaches the
/// machines that another one wraps, and the readers that they create.
package struct RequestLimits: Sendable {
  package static let current = TaskLocal<RequestLimits?>(wrappedValue: nil)

  /// The most work that a command may ask for.
  package let work: Int
  /// Whether every replica would run the command, so that neither its time nor its memory can be limited.
  package let runsOnEveryReplica: Bool

  package init(work: Int, runsOnEveryReplica: Bool = false) {
    (self.work, self.runsOnEveryReplica) = (work, runsOnEveryReplica)
  }
}
