package import RaftConcurrency

/// The limits of the timers, events and side effects of one replica; replicas need not agree on them.
package struct ApplicationLimits: Sendable {
  package var eventBytesMax: Int = 4 << 20
  package var effectCountMax: Int = 10_000
  package var timerCountMax: Int = 5_000_000
  /// How long running attempts of side effects may go on at a shutdown, or when an operator moves the leadership.
  package var attemptGrace: Duration = .seconds(9)
  /// Limits the events of all groups of a host; `nil` on a server.
  package var eventBudget: EventBudget?
  /// Limits the memory of the timers and side effects of all groups of a host; `nil` on a server.
  package var pendingBudget: Budget?
  /// Limits how often all subscribers of a server or host are woken; `nil` if they never pause.
  package var subscriberShare: SharedTime?
  /// Limits the log lines of all replicas of a server or host; `nil` if each failure is logged.
  package var logThrottle: LogThrottle?

  package init() {}

  /// The ``effectCountMax`` in the units of ``ApplicationState/load(of:_:)``.
  var backlogMax: Int {
    min(max(self.effectCountMax, 1), .max / 64) * ApplicationState.loadUnit
  }
}
