import Raft
import RaftCollections
import Synchronization

/// A timer that has fired, and whose command is being applied.
struct FiredTimer {
  let timer: ApplicationState.Timer
  /// The timer's key in the ``ApplicationState``, which contains the time at which it was due.
  let due: Stamp

  /// The name for log output: the application's ID for the timer, or else its stamp.
  var name: String { self.timer.name ?? self.due.text }
  /// The timer's due time, paired with its ``ApplicationState/Timer/origin``.
  var origin: Stamp { Stamp(time: self.due.time, number: self.timer.origin) }
  /// The stamp from which the IDs of the timers and side effects that the command requests derive.
  ///
  /// It equals ``origin``, except that a completion uses the time in the stamp of its side effect.
  /// After a restore from a backup, the effect ends at a different time, so the due time of its
  /// completion must not influence any ID.
  ///
  /// A ``Confirmation`` records this stamp. For a ``ChangeEntry``, it is computed from ``origin``
  /// and ``Action/completing(effectOf:)``.
  var source: Stamp {
    Stamp(time: self.timer.completedEffect?.time ?? self.due.time, number: self.timer.origin)
  }
}

// Applies the changes that commands and the leader's own entries make to timers, events and side
// effects.
extension EnvelopeApplier {
  /// The buffer in which the running command collects its actions; `nil` without an application.
  var actions: ActionBuffer? { self.application?.buffer }

  /// Passes the actions of the command that has just been applied to the ``ApplicationService``.
  ///
  /// - Parameter name: Computes the name of the command, which is seldom needed.
  func finishActions(in context: ApplyContext, name: () -> String) {
    guard let application else { return }
    if let due = self.firedTimer?.due {
      application.timerStopwatch.endLap(of: due)
      // No caller learns of this rejection, so the timer stays pending, and the leader retries it.
      if let reason = application.buffer.rejection {
        application.noteFailure(of: due, reason)
        self.firedTimer = nil
      } else if self.journal == nil, application.buffer.undoesFailures {
        application.keepTimer(due, firedBy: context.logID.index)
      }
    }
    let timer: FiredTimer? = self.finishTimer()
    let index = context.logID.index
    // If every replica runs the SQL, the timer is already removed when its command fails
    // unexpectedly. Schedule a one-shot timer again, so that it is not lost.
    if let timer = timer?.timer, timer.interval == nil, application.buffer.hasUndeclaredFailure,
      application.isConfirming.load(ordering: .relaxed)
    {
      let time = context.timestamp + .seconds(10)
      application.buffer.add(.schedule(timer.command, at: time, id: timer.id))
    }
    if application.buffer.hasUndone { self.requestUndoNotice() }
    let actions = application.takeActions(at: context, of: timer?.name, operation: name)
    if timer == nil { application.noteTimers(in: actions, of: name) }
    if !actions.isEmpty || timer != nil {
      // A durable state machine does not run the command again after a restart, so store its
      // actions.
      if !actions.isEmpty { self.journal?.add(actions.bytes, of: .actions, at: index) }
      application.add(
        Cause(index: index, time: context.timestamp, timer: timer?.source, actions: actions))
    }
    application.lastCommand.store(index.rawValue, ordering: .releasing)
    // Wake the leader's task even if the command requested nothing. The leader confirms that too,
    // so that a later build cannot add actions when it replays the command.
    if !exchange(&self.hasUnrecordedCommand, with: true) { application.wake(.timerTask) }
    application.noteEffects(in: actions, of: name)
  }

  /// Has a leader append the entry at which release 0.7.0 pauses, unless one follows the present entry anyway.
  func requestUndoNotice() {
    if !self.awaitsUndoNotice { self.awaitsUndoNotice = self.logUndoNotice() }
  }

  /// Restores from the journal the actions of a command that was applied before the restart.
  func replayActions(in context: ApplyContext) throws {
    let timer: FiredTimer? = self.finishTimer()
    let index = context.logID.index
    _ = self.application?.buffer.take()
    guard let bytes = self.journal?.take(of: .actions, at: index) else { return }
    try self.requireApplication().add(
      Cause(
        index: index, time: context.timestamp, timer: timer?.source,
        actions: [Action](decoding: bytes)))
  }

  /// Fires the timer that an entry names, and returns its command.
  ///
  /// The timer stays pending until ``finishTimer()``.
  ///
  /// - Returns: `nil` if the entry does nothing, because the timer is not due, is no longer
  ///   pending, or must wait for an earlier one.
  func fire(_ due: Stamp, at time: Timestamp) throws -> PayloadReader? {
    guard due.time <= time else { return nil }
    let application = try self.requireApplication()
    try application.checkNumber(of: due)
    self.firedTimer = application.fire(due).map { FiredTimer(timer: $0, due: due) }
    if let timer = self.firedTimer?.timer { application.buffer.timer = (due.time, timer.outcome) }
    application.timerStopwatch.beginLap()
    return self.firedTimer.map { PayloadReader($0.timer.command) }
  }

  /// Ends and returns the timer whose command has just been applied or skipped, if any.
  ///
  /// A one-shot timer is removed, and a recurring one moves to its next time.
  func finishTimer() -> FiredTimer? {
    guard let timer = self.firedTimer.take() else { return nil }
    _ = self.application?.finishTimer(timer.due, at: self.time)
    return timer
  }

  /// Describes the pending timer that an envelope names, for an operator who may skip the entry.
  func timer(firedBy envelope: PayloadReader) -> EntryTimer? {
    var reader: PayloadReader = envelope
    guard let due = try? WriteEnvelope(from: &reader).timer, let application,
      let timer = application.read({ $0.timers[due] })
    else { return nil }
    var removal = PayloadWriter()
    WriteEnvelope(.application(.removal(due))).write(to: &removal)
    return EntryTimer(
      description: application.description(of: timer, at: due),
      removal: timer.interval == nil ? nil : removal.bytes)
  }

  /// The index through which confirmations have been read ahead; `nil` if no read-ahead is needed.
  ///
  /// A durable state machine needs none. It decided before the restart which timers fire, and its
  /// journal has the actions.
  var previewedThrough: LogIndex? {
    self.journal == nil ? self.application?.read(\.foreseen.through) : nil
  }

  /// Reads a confirmation ahead of the entries that are being applied; see ``ForeseenActions``.
  func preview(_ envelope: PayloadReader) {
    var reader = envelope
    guard WriteEnvelope.Form.application.isNext(in: reader), self.journal == nil,
      case .application(let entry) = try? WriteEnvelope(from: &reader).body
    else { return }
    self.application?.foresee(entry)
  }

  /// Applies one of the library's entries about timers and side effects.
  ///
  /// - Returns: `false` if the entry had no effect, because its timer or side effect was not in the
  ///   expected state.
  func apply(_ entry: ApplicationEntry, at time: Timestamp) throws -> Bool {
    self.hasUnrecordedCommand = false
    // This state machine is not an application, but a later build of it may be. That build must
    // find in the snapshots how far the log is confirmed.
    if self.application == nil, case .confirmation(let confirmation) = entry,
      confirmation.causes.allSatisfy({ $0.actions == [] })
    {
      var state = self.state.application ?? ApplicationState()
      _ = try state.apply(confirmation)
      self.state.application = state
      return true
    }
    return try self.requireApplication().apply(entry, at: time)
  }

  /// Returns the application's service, or throws if the state machine is not a
  /// ``RaftApplication``.
  func requireApplication() throws(ClusterError) -> ApplicationService {
    guard let application else { throw .noApplication }
    return application
  }
}

extension ClusterError {
  static let noApplication = ClusterError(
    .unsupported,
    "the cluster has timers, events or effects, but this machine is not a RaftApplication")
}

extension ApplicationService {
  /// Returns the actions that the command requested, and logs errors that may have no caller to
  /// receive them.
  ///
  /// - Parameters:
  ///   - timer: The name of the timer that ran the command; `nil` for a write.
  ///   - operation: Returns the name of the command. It is called only if there is an error to log.
  func takeActions(at context: ApplyContext, of timer: String?, operation: () -> String?)
    -> [Action]
  {
    let content = self.buffer.take()
    if let reason = content.rejection ?? content.fault ?? content.mistake {
      var fields: [String: Any] = ["entry": context.logID.index, "reason": reason]
      fields["operation"] = operation()
      self.log(
        .error, content.rejection == nil ? "command is incomplete" : "command was undone", fields)
      self.mistakes.note("entry \(context.logID.index): \(reason)")
    }
    if let timer, let failure = content.failure {
      var fields: [String: Any] = ["timer": timer, "reason": failure]
      fields["operation"] = operation()
      self.log(.warning, "command of a timer failed", fields, item: timer)
    }
    return content.actions
  }
}
