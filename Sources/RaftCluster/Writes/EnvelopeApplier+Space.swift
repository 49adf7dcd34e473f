import Raft
import RaftCoordination

// Says which entries a cluster with full disks still takes.
extension EnvelopeApplier {
  func spaceUse(of envelope: inout PayloadReader) -> SpaceUse? {
    // The room for a change was checked while its commands ran.
    guard !ChangeEntry.isNext(in: envelope) else { return .deletion }
    guard let decoded = try? WriteEnvelope(from: &envelope) else { return .growth }
    return decoded.spaceUse
  }
}

extension WriteEnvelope {
  /// `nil` if that depends on the machine's command, which follows the envelope.
  var spaceUse: SpaceUse? {
    switch self.body {
    case .command: return nil
    // The `TimerTask` has checked the timer's command.
    case .timer, .report: return .deletion
    case .application(let entry): return entry.spaceUse
    case .coordination(let command), .leaseExtension(let command): return command.spaceUse
    }
  }
}

extension ApplicationEntry {
  /// No timer fires, and no cancellation takes effect, without a confirmation.
  fileprivate var spaceUse: SpaceUse {
    switch self {
    case .confirmation, .part, .removal, .unattempted: .deletion
    // There are no more of these than of attempts, and they can end their effects.
    case .success, .failure, .interruption: .deletion
    case .attempt, .retry: .upkeep
    }
  }
}

extension Coordination.Command {
  fileprivate var spaceUse: SpaceUse {
    guard case .commit(let transaction) = self else { return .upkeep }
    return transaction.changes.allSatisfy { $0.value == nil } ? .deletion : .growth
  }
}
