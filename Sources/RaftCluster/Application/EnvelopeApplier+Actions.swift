import Raft
import RaftCollections

// Applies what commands and the leader do to timers, events and side effects.
extension EnvelopeApplier {
  var actions: ActionBuffer? { self.application?.buffer }

  func finishActions(in context: ApplyContext) {
    guard let application else { return }
    let actions = application.takeActions(at: context, of: self.firedTimer.take())
    guard !actions.isEmpty else { return }
    // A durable machine does not apply the command again after a restart.
    self.journal?.add(actions.bytes, of: .actions, at: context.logID.index)
    application.apply(actions, at: context.timestamp)
  }

  func replayActions(in context: ApplyContext) throws {
    self.firedTimer = nil
    _ = self.application?.buffer.take()
    guard let bytes = self.journal?.take(of: .actions, at: context.logID.index) else { return }
    try self.requireApplication().apply([Action](decoding: bytes), at: context.timestamp)
  }

  /// Removes a timer and returns its command, if it is pending and due.
  func fire(_ due: Stamp, at time: Timestamp) throws -> PayloadReader? {
    guard due.time <= time, let timer = try self.requireApplication().removeTimer(due) else {
      return nil
    }
    self.firedTimer = timer.id ?? due.text
    return PayloadReader(timer.command)
  }

  func requireApplication() throws(ClusterError) -> ApplicationService {
    guard let application else { throw .noApplication }
    return application
  }
}

extension ClusterError {
  static let noApplication = ClusterError(
    .unsupported,
    "the cluster has timers, events or effects, but this machine is no RaftApplication")
}

extension ApplicationService {
  /// Ends a command, and logs what no writer may learn of.
  ///
  /// - Parameter timer: The name of the timer whose command it is.
  func takeActions(at context: ApplyContext, of timer: String?) -> [Action] {
    let content = self.buffer.take()
    if let fault = content.fault {
      self.log(.error, "command is incomplete", ["entry": context.logID.index, "reason": fault])
    }
    if let timer, let failure = content.failure {
      self.log(.warning, "command of a timer failed", ["timer": timer, "reason": failure])
    }
    return content.actions
  }
}
