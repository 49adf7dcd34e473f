import Raft
import RaftCollections
import RaftCoordination

// The lifecycle of a side effect in the replicated state: request, failures, cancellation and end.
extension ApplicationState {
  /// How a side effect ends.
  private enum Ending {
    case success(value: [UInt8]?)
    case givingUp(String)
    case cancellation
  }

  /// Adds a side effect that has options, or gives it up at once if its queue is at capacity.
  mutating func request(_ effect: SideEffect, as stamp: Stamp, at time: Timestamp) {
    if let options = effect.options, let queue = options.queue,
      self.pending.queues[Text(queue)] ?? 0 >= options.capacity
    {
      self.end(effect, as: stamp, .givingUp(EffectReport.fullQueue), at: time)
    } else {
      // Before the first confirmation, the log does not record the starts of attempts, so it cannot
      // prove that there was none.
      let isWitnessed: Bool =
        self.confirmed != nil && self.witnessedSince.map { $0 <= stamp.time } == true
      self.pending.add(effect, as: stamp, isUnattempted: isWitnessed)
    }
  }

  /// Removes the side effect with this name, and its completion if that has not been applied yet.
  mutating func cancelEffect(named name: String) {
    if let due = self.timersByID[Text(Action.timerID(ofEffect: name))] { self.removeTimer(due) }
    if let stamp = self.pending.byName[Text(name)] { self.pending[stamp] = nil }
  }

  /// Cancels the side effect with this name, but still has its completion applied.
  ///
  /// The effect loses its name, so that no later command can drop the completion. If an attempt is
  /// running, the completion waits for its end. An effect that has no completion, or is already
  /// given up, is simply removed.
  mutating func cancelKeepingCompletion(named name: String, at time: Timestamp) {
    guard let stamp = self.pending.byName[Text(name)], var effect = self.effects[stamp],
      effect.options?.completion != nil, effect.phase != .givenUp
    else { return self.cancelEffect(named: name) }
    effect.options?.name = nil
    effect.options?.keepsGivenUp = false
    if let due = self.timersByID[Text(Action.timerID(ofEffect: name))],
      var outcome = self.timers[due]?.outcome, effect.phase == .completing
    {
      self.removeTimer(due)
      outcome.isKept = false
      self.complete(effect, as: stamp, with: outcome, at: due.time)
    } else if effect.isBegun {
      effect.phase = .cancelling
      self.pending[stamp] = effect
    } else {
      self.end(effect, as: stamp, .cancellation, at: time)
    }
  }

  /// Returns whether this timer completes a cancelled effect that is known here to have had no
  /// attempt.
  ///
  /// It is `true` only while the outcome still says that the result is unknown.
  func knowsUnattempted(_ due: Stamp) -> Bool {
    guard case .completing(let stamp, let outcome) = self.timers[due]?.role,
      outcome.status == .cancelledWithUnknownResult, let effect = self.effects[stamp]
    else { return false }
    return effect.standing.contains(.unattempted)
  }

  /// Changes the outcome in a completion's timer from an unknown result to
  /// `cancelledBeforeAttempt`.
  ///
  /// - Returns: Whether such a completion was pending.
  mutating func noteUnattempted(_ due: Stamp) -> Bool {
    guard case .completing(let effect, var outcome) = self.timers[due]?.role,
      outcome.status == .cancelledWithUnknownResult
    else { return false }
    outcome.status = .cancelledBeforeAttempt
    return self.setRole(.completing(effect, outcome), of: due)
  }

  /// Returns the report with which the leader should end a side effect without attempting it.
  ///
  /// That applies to a cancelled effect that waits for the end of an attempt, and to an effect
  /// whose queue exceeds its share of the backlog. For any other effect, the result is `nil`.
  func dismissal(of stamp: Stamp) -> EffectReport? {
    guard let effect = self.effects[stamp] else { return nil }
    if effect.phase == .cancelling {
      return EffectReport(stamp, failure: EffectReport.interruption)
    }
    guard effect.phase == .tried, effect.standing.contains(.excess),
      self.pending.isOverShare(queueOf: effect)
    else { return nil }
    let verdict = EffectReport.Verdict(attempt: 0, pause: 0, givesUp: true)
    return EffectReport(stamp, failure: EffectReport.fullQueue, verdict: verdict)
  }

  /// Makes the next attempt of a side effect due now, even if the effect was given up.
  ///
  /// - Returns: `false` if the effect is gone, is being cancelled, or waits for its completion.
  mutating func retry(_ stamp: Stamp, at time: Timestamp) -> Bool {
    guard var effect = self.effects[stamp], effect.phase == .tried || effect.phase == .givenUp
    else { return false }
    effect.nextAttempt = min(effect.nextAttempt, time)
    effect.phase = .tried
    effect.standing.remove(.excess)
    self.pending[stamp] = effect
    return true
  }

  /// Applies the report of an attempt, which ends the side effect or schedules its retry.
  ///
  /// - Parameter isInterruption: Whether the attempt's server never reported how it ended.
  /// - Returns: `false` if the report was ignored, for example because it is late or repeated.
  mutating func apply(_ report: EffectReport, isInterruption: Bool = false, at time: Timestamp)
    -> Bool
  {
    let stamp: Stamp = report.effect
    guard var effect = self.effects[stamp], !isInterruption || effect.isBegun,
      effect.phase != .completing
    else { return false }
    guard let failure = report.failure else {
      self.end(effect, as: stamp, .success(value: report.value), at: time)
      return true
    }
    let verdict: EffectReport.Verdict? = report.verdict
    guard effect.phase != .givenUp else {
      guard effect.isKept, verdict == .removal else { return false }
      self.pending[stamp] = nil
      return true
    }
    var isLast: Bool = false
    if failure == EffectReport.handover, verdict == nil, self.confirmed != nil {
      effect.takeBackAttempt(at: time)
    } else if verdict != .removal, verdict?.attempt ?? .max > effect.failures {
      effect.countFailure(failure, verdict, isInterruption: isInterruption, at: time)
      // An interrupted attempt may never have reached its handler, so only four interruptions in a
      // row can end an effect.
      isLast =
        effect.failures >= effect.options?.attemptsMax ?? .max
        && (!isInterruption || effect.interruptions == 4)
    } else if verdict?.givesUp != true {
      return false
    }
    if verdict == .removal { effect.options?.keepsGivenUp = false }
    if effect.phase == .cancelling, verdict?.givesUp != true {
      self.end(effect, as: stamp, .cancellation, at: time)
    } else if isLast || verdict?.givesUp == true {
      self.end(effect, as: stamp, .givingUp(failure), at: time)
    } else {
      self.pending[stamp] = effect
    }
    return true
  }

  /// Ends a side effect, and schedules its completion if it has one.
  ///
  /// An effect without a completion is removed, unless it is given up. It then stays for an
  /// operator, as a dead letter.
  private mutating func end(
    _ effect: SideEffect, as stamp: Stamp, _ ending: Ending, at time: Timestamp
  ) {
    var effect: SideEffect = effect
    effect.isBegun = false
    var outcome: EffectOutcome
    switch ending {
    case .success(let value):
      outcome = EffectOutcome(attemptCount: Int(effect.failures) + 1, failure: nil)
      outcome.encodedValue = value
    case .cancellation:
      outcome = EffectOutcome(
        attemptCount: Int(effect.failures), failure: EffectReport.cancellation)
      outcome.status = .cancelledWithUnknownResult
    case .givingUp(let failure):
      effect.lastFailure = failure
      outcome = EffectOutcome(attemptCount: Int(effect.failures), failure: failure)
      outcome.isKept = self.pending.wouldKeep(effect)
      let needsOperator: Bool =
        effect.options?.completion == nil || effect.options?.keepsGivenUp == true
      if needsOperator {
        let former: EffectLosses? = self.pending.losses
        let isDropped: Bool = !outcome.isKept && effect.options?.completion != nil
        self.pending.losses = EffectLosses(
          last: stamp, queue: effect.options?.queue, failure: failure,
          count: (former?.count ?? 0) + 1,
          droppedCount: (former?.droppedCount ?? 0) + (isDropped ? 1 : 0))
      }
    }
    effect.options?.keepsGivenUp = outcome.isKept
    guard effect.options?.completion == nil else {
      return self.complete(effect, as: stamp, with: outcome, at: time)
    }
    effect.phase = .givenUp
    self.pending[stamp] = outcome.status == .givenUp ? effect : nil
    guard outcome.status == .givenUp || !self.keepsAllDeadLetters,
      self.pending.givenUp.count > PendingEffects.formerGivenUpMax,
      let oldest = self.pending.givenUp.first
    else { return }
    if self.keepsAllDeadLetters {
      self.hasKeptExtraDeadLetter = true
    } else {
      self.pending[oldest.value] = nil
      self.pending.losses?.droppedCount += 1
    }
  }

  /// Sets the timer that applies the completion of a side effect with this outcome.
  private mutating func complete(
    _ effect: SideEffect, as stamp: Stamp, with outcome: EffectOutcome, at time: Timestamp
  ) {
    guard let command = effect.options?.completion else {
      preconditionFailure("the effect has no completion")
    }
    var effect: SideEffect = effect
    effect.phase = .completing
    self.pending[stamp] = effect
    // A kept effect can complete several times, and the actions of each completion need new IDs.
    // The final completion always uses round 0, since the number of earlier ones can differ after a
    // restore.
    let round: UInt64 = outcome.isKept ? UInt64(effect.completionCount) + 1 : 0
    let timer = Timer(
      id: effect.options?.name.map(Action.timerID(ofEffect:)), command: command,
      origin: stamp.number &+ round, role: .completing(stamp, outcome))
    // Reuse the effect's sequence number. A new one would conflict with a confirmation in flight.
    self.add(timer, at: Stamp(time: time, number: effect.order))
  }
}

extension SideEffect {
  /// Undoes an attempt that a planned leadership transfer cut short, so that it is not a failure.
  ///
  /// The new leader may already have counted it as an interruption, which is undone too.
  fileprivate mutating func takeBackAttempt(at time: Timestamp) {
    if !self.isBegun, self.interruptions > 0 { self.failures -= min(self.failures, 1) }
    self.isBegun = false
    self.interruptions = 0
    self.nextAttempt = self.failures == 0 ? .epoch : min(self.nextAttempt, time)
  }

  /// Records a failed attempt, and schedules the next one after the verdict's or the policy's
  /// delay.
  fileprivate mutating func countFailure(
    _ failure: String, _ verdict: EffectReport.Verdict?, isInterruption: Bool, at time: Timestamp
  ) {
    let chosen: Duration? = verdict.flatMap { $0.pause > 0 ? .nanoseconds($0.pause) : nil }
    self.nextAttempt = time + (chosen ?? self.pause(isInterruption: isInterruption))
    self.failures = min(self.failures, .max - 2) + 1
    self.lastFailure = failure
    self.isBegun = false
    self.interruptions = isInterruption ? min(self.interruptions + 1, 4) : 0
  }
}
