import Raft
import RaftCoordination

// Classifies the library's entries by how much of the disk reserve they may use. That decides which
// of them a cluster with full disks still accepts.
extension EnvelopeApplier {
  /// Reads an envelope and returns its use of disk space, or `nil` if the command after it decides.
  func spaceUse(of envelope: inout PayloadReader) -> SpaceUse? {
    // The leader has already checked the space for a change, while it ran the commands.
    guard !ChangeEntry.isNext(in: envelope) else { return .deletion }
    guard let decoded = try? WriteEnvelope(from: &envelope) else { return .growth }
    return decoded.spaceUse
  }
}

extension WriteEnvelope {
  /// The entry's use of disk space; `nil` if the state machine's command after the envelope
  /// decides.
  var spaceUse: SpaceUse? {
    switch self.body {
    case .command: return nil
    // The `TimerTask` has already checked that the timer's command may use the space.
    case .timer, .report: return .deletion
    case .keyEviction: return .deletion
    // Each follows commands that were admitted, and a full disk must not keep a difference unseen.
    case .comparison, .undoNotice: return .deletion
    case .application(let entry): return entry.spaceUse
    case .coordination(let command), .leaseExtension(let command): return command.spaceUse
    }
  }
}

extension ApplicationEntry {
  /// The entry's use of disk space.
  ///
  /// Confirmations count as deletions, because no timer can fire and no cancellation can take
  /// effect without one.
  fileprivate var spaceUse: SpaceUse {
    switch self {
    case .confirmation, .part, .removal, .unattempted: .deletion
    // Each attempt has a bounded number of reports, and a report can remove its effect.
    case .success, .failure, .interruption: .deletion
    case .attempt, .retry: .upkeep
    // An operator must be able to stop effects, and to let the timers of deletions fire.
    case .pause, .resume: .deletion
    }
  }
}

extension Coordination.Command {
  /// The command's use of disk space; only a transaction that sets a value counts as growth.
  fileprivate var spaceUse: SpaceUse {
    guard case .commit(let transaction) = self else { return .upkeep }
    return transaction.changes.allSatisfy { $0.value == nil } ? .deletion : .growth
  }
}
