public import Raft
import RaftConcurrency

// Recurring timers, and side effects with a name, a queue, a policy or a completion. An argument outside its
// range gets the nearest valid value, since dropping the action would leave the operation half done.
extension Step {
  /// When the timer that applies this operation was due; `nil` for a write.
  public var dueTime: Timestamp? { self.context.actions?.timer?.due }

  /// How the side effect has ended that this operation completes; `nil` for any other operation.
  public var effectOutcome: EffectOutcome? {
    self.context.actions?.timer?.outcome as? EffectOutcome
  }

  /// Sets a timer that applies the operation at each interval, until it is cancelled or replaced.
  ///
  /// Its times do not drift, a run that fails does not end it, and the runs that downtime has missed become one.
  /// If a timer with this ID and interval is pending, it only gets the operation, and keeps its next time.
  /// A run that is due at that moment may still apply the former operation.
  ///
  /// - Parameters:
  ///   - operation: The operation.
  ///   - interval: From a millisecond to a hundred years; any other gets the nearest of these.
  ///   - first: The first time; by default, an interval from now. A time in the past only sets the phase, also
  ///     that of a pending timer. To move that to a time in the future, cancel it first.
  ///   - id: Identifies the timer, as for one that fires once.
  public func schedule<Operation: WriteOperation<Application>>(
    _ operation: Operation, every interval: Duration, from first: Timestamp? = nil, id: String
  ) {
    self.schedule(command: self.command(for: operation), every: interval, from: first, id: id)
  }

  /// Sets a recurring timer with a command, as for an operation.
  public func schedule(
    _ command: Application.Command, every interval: Duration, from first: Timestamp? = nil,
    id: String
  ) where Application: StateMachine {
    self.schedule(command: command, every: interval, from: first, id: id)
  }

  package func schedule(
    command: any Sendable, every duration: Duration, from first: Timestamp?, id: String
  ) {
    guard duration.asInterval != nil || self.followsNewRules else {
      return self.reject("a timer", "an interval lasts from 1 ms to 100 years, not \(duration)")
    }
    let interval: UInt64 = duration.nearestInterval
    guard let bytes = self.encode(command: command, of: "a timer") else { return }
    let (start, now) = (first ?? self.now + .nanoseconds(interval), self.now)
    let due = start < now ? start.next(every: interval, after: now) : start
    self.add(.recur(bytes, first: due, interval: interval, inPhase: start < now, id: id))
  }

  /// Asks for a side effect with a name, a queue or a policy.
  ///
  /// If it is given up, it stays among the pending effects as failed, for an operator to retry or remove.
  ///
  /// - Parameters:
  ///   - effect: The effect.
  ///   - name: Lets ``cancelEffect(_:)`` find it. A pending effect with this name is cancelled in that way.
  ///   - queue: Its queue.
  ///   - retries: How often it is tried, and after which pauses.
  public func perform(
    _ effect: Application.Effect, name: String? = nil, queue: EffectQueue? = nil,
    retries: EffectRetries = EffectRetries()
  ) {
    self.request(effect, name, queue, retries, completion: nil)
  }

  /// Asks for such a side effect, and applies the operation exactly once when it has succeeded or is given up.
  ///
  /// The operation finds the result in ``effectOutcome``, and its entry removes the effect. It is retried as that of
  /// a timer is. With ``EffectRetries/keepsGivenUp``, it is applied again after each retry by an operator.
  public func perform<Operation: WriteOperation<Application>>(
    _ effect: Application.Effect, name: String? = nil, queue: EffectQueue? = nil,
    retries: EffectRetries = EffectRetries(), then operation: Operation
  ) {
    self.request(effect, name, queue, retries, completion: self.command(for: operation))
  }

  /// Asks for a side effect, and applies the command when it has ended, as for an operation.
  public func perform(
    _ effect: Application.Effect, name: String? = nil, queue: EffectQueue? = nil,
    retries: EffectRetries = EffectRetries(), then command: Application.Command
  ) where Application: StateMachine {
    self.request(effect, name, queue, retries, completion: command)
  }

  /// Cancels the pending side effect with this name, if there is one, and tells its completion how it has ended.
  ///
  /// No further attempt begins. One that is running goes on to its end, and the completion waits for that. So the
  /// ``EffectOutcome/status`` can have any value. The name is free at once.
  ///
  /// If the effect has no completion, the task of a running attempt is cancelled, but may still reach the receiver.
  public func cancelEffect(_ name: String) {
    self.cancelEffect(name, keepingCompletion: self.keepsCompletions)
  }

  /// Cancels the pending side effect with this name, if there is one, and can drop its completion.
  ///
  /// - Parameters:
  ///   - name: The name of the effect.
  ///   - keepingCompletion: With `true`, this is ``cancelEffect(_:)``. With `false`, the completion is never applied,
  ///     and the task of a running attempt is cancelled. The application then cannot learn whether it has succeeded.
  public func cancelEffect(_ name: String, keepingCompletion: Bool) {
    self.add(keepingCompletion ? .cancelKeepingCompletion(name: name) : .cancelEffect(name: name))
  }

  /// Whether a cancellation keeps the completion by default; release 0.6.0 cannot read such an action.
  private var keepsCompletions: Bool {
    guard let actions = self.context.actions, !actions.undoesFailures else { return true }
    return actions.isEvaluating
      && actions.obstacle.current(.cancelKeepingCompletion(name: "")) == nil
  }

  /// `false` for an entry from before the rule of whole operations, whose replay must ask for what its leader did.
  private var followsNewRules: Bool {
    self.context.actions.map { $0.undoesFailures || $0.isEvaluating } ?? true
  }

  package func request(
    _ effect: Application.Effect, _ name: String?, _ queue: EffectQueue?, _ retries: EffectRetries,
    completion: (any Sendable)?
  ) {
    // The effects of timers have had the nearest valid policy in every release.
    guard self.followsNewRules || self.dueTime != nil || EffectOptions.isValid(queue, retries)
    else {
      return self.reject(
        "an effect", "its queue or its retry policy has an argument that is out of range")
    }
    var options = EffectOptions(name, queue, retries)
    if let completion {
      guard let bytes = self.encode(command: completion, of: "an effect") else { return }
      options.completion = bytes
    }
    guard let bytes = self.encode("an effect", by: { $1.encode(effect) }) else { return }
    // The request alone would drop the completion of the effect that it replaces.
    if let name, self.keepsCompletions { self.add(.cancelKeepingCompletion(name: name)) }
    self.add(options == EffectOptions() ? .perform(bytes) : .request(bytes, options))
  }
}

extension Timestamp {
  /// The first time after the other one that is whole intervals, and at least one, after this one.
  func next(every interval: UInt64, after time: Timestamp) -> Timestamp {
    let count = (Swift.max(time, self).nanoseconds - self.nanoseconds) / interval
    let next = UInt128(self.nanoseconds) + (UInt128(count) + 1) * UInt128(interval)
    return Timestamp(nanoseconds: UInt64(clamping: next))
  }
}
