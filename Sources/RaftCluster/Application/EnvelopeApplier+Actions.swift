import Raft
import RaftCollections
import Synchronization

/// A timer whose command is applied.
struct FiredTimer {
  let timer: ApplicationState.Timer
  let due: Stamp

  var name: String { self.timer.name ?? self.due.text }
  /// The time at which it was due, and its ``ApplicationState/Timer/origin``.
  var origin: Stamp { Stamp(time: self.due.time, number: self.timer.origin) }
  /// The same with the time of the side effect that it completes, if any.
  ///
  /// After a restore an effect ends at another time, so that time must not enter the IDs of further effects. A
  /// ``Confirmation`` has the source. In a ``ChangeEntry`` it follows from ``origin`` and ``Action/completing(effectOf:)``.
  var source: Stamp {
    Stamp(time: self.timer.completedEffect?.time ?? self.due.time, number: self.timer.origin)
  }
}

// Applies what commands and the leader do to timers, events and side effects.
extension EnvelopeApplier {
  var actions: ActionBuffer? { self.application?.buffer }

  func finishActions(in context: ApplyContext, name: () -> String) {
    guard let application else { return }
    let (timer, index) = (self.firedTimer.take(), context.logID.index)
    if let timer { application.timerStopwatch.endLap(of: timer.due) }
    // Where every replica runs the SQL, a timer that has failed sets itself again.
    if let timer = timer?.timer, timer.interval == nil, application.buffer.hasUndeclaredFailure,
      application.isConfirming.load(ordering: .relaxed)
    {
      let time = context.timestamp + .seconds(10)
      application.buffer.add(.schedule(timer.command, at: time, id: timer.id))
    }
    let actions = application.takeActions(at: context, of: timer?.name, operation: name)
    if timer == nil { application.noteTimers(in: actions, of: name) }
    if !actions.isEmpty || timer != nil {
      // A durable machine does not apply the command again after a restart.
      if !actions.isEmpty { self.journal?.add(actions.bytes, of: .actions, at: index) }
      application.add(
        Cause(index: index, time: context.timestamp, timer: timer?.source, actions: actions))
    }
    application.lastCommand.store(index.rawValue, ordering: .releasing)
    // The leader also records that commands ask for nothing, so that no later build adds to them.
    if !exchange(&self.hasUnrecordedCommand, with: true) { application.wake(.timerTask) }
    application.noteEffects(in: actions, of: name)
  }

  func replayActions(in context: ApplyContext) throws {
    let (timer, index) = (self.firedTimer.take(), context.logID.index)
    _ = self.application?.buffer.take()
    guard let bytes = self.journal?.take(of: .actions, at: index) else { return }
    try self.requireApplication().add(
      Cause(
        index: index, time: context.timestamp, timer: timer?.source,
        actions: [Action](decoding: bytes)))
  }

  /// Removes a timer and returns its command, if it is pending and due.
  func fire(_ due: Stamp, at time: Timestamp) throws -> PayloadReader? {
    guard due.time <= time else { return nil }
    let application = try self.requireApplication()
    try application.checkNumber(of: due)
    self.firedTimer = application.fire(due, at: time).map { FiredTimer(timer: $0, due: due) }
    if let timer = self.firedTimer?.timer { application.buffer.timer = (due.time, timer.outcome) }
    application.timerStopwatch.beginLap()
    return self.firedTimer.map { PayloadReader($0.timer.command) }
  }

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

  /// A durable machine has decided before the start which timers fire, and has kept its actions.
  var previewedThrough: LogIndex? {
    self.journal == nil ? self.application?.read(\.foreseen.through) : nil
  }

  func preview(_ envelope: PayloadReader) {
    var reader = envelope
    guard WriteEnvelope.Form.application.isNext(in: reader), self.journal == nil,
      case .application(let entry) = try? WriteEnvelope(from: &reader).body
    else { return }
    self.application?.foresee(entry)
  }

  /// Returns whether the entry has found its timer or effect.
  func apply(_ entry: ApplicationEntry, at time: Timestamp) throws -> Bool {
    self.hasUnrecordedCommand = false
    // A later build of this machine may be an application, and needs to know this from its snapshots.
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
  /// Ends a command, and logs what no writer may learn of.
  ///
  /// - Parameters:
  ///   - timer: The name of the timer whose command it is.
  ///   - operation: Returns the name of the command; it is called only for a failure.
  func takeActions(at context: ApplyContext, of timer: String?, operation: () -> String?)
    -> [Action]
  {
    let content = self.buffer.take()
    if let reason = content.fault ?? content.mistake {
      var fields: [String: Any] = ["entry": context.logID.index, "reason": reason]
      fields["operation"] = operation()
      self.log(.error, "command is incomplete", fields)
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
