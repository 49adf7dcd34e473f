/// A contradiction in the stores that no crash can cause.
///
/// The node does not start with one, since it may have forgotten votes or entries that it
/// acknowledged.
enum Inconsistency {
  case snapshotMissing(purged: LogID)
  case snapshotTooOld(purged: LogID, snapshot: LogID)
  case snapshotForeign(purged: LogID, snapshot: LogID)
  case endsBeforeStart(last: LogID?, purged: LogID?)
  case gap(at: LogIndex, last: LogID)
  case disorder(LogOutline.Stretch, after: LogID?)
  case endDiffers(found: LogID?, stated: LogID)
  case voteMissing(last: LogID)
  case voteTooOld(Vote, last: LogID)
  case membershipMissing(last: LogID?)
  case committedBeyondEnd(LogID, last: LogID?)
  case committedContradicted(LogID, found: LogID?)
  case machineContradicted(LogID, found: LogID?)
  case machineBehind(LogID?, mark: LogID)

  /// The error with which the node fails to start.
  var error: StorageError { StorageError(.corrupted, "\(self.finding): \(self.advice)") }

  var finding: String {
    switch self {
    case .snapshotMissing(let purged):
      "the log is purged through \(purged), but there is no snapshot"
    case .snapshotTooOld(let purged, let snapshot):
      "the log is purged through \(purged), beyond the newest snapshot at \(snapshot)"
    case .snapshotForeign(let purged, let snapshot):
      "the log is purged through \(purged), but the snapshot at this index is of \(snapshot)"
    case .endsBeforeStart(let last, let purged):
      "the log ends at \(Self.text(last)), but is purged through \(Self.text(purged))"
    case .gap(let index, let last):
      "the log has a gap at \(index), before its end at \(last)"
    case .disorder(let stretch, let last):
      "entries \(stretch.first) to \(stretch.last) of \(stretch.leader) cannot follow "
        + "\(Self.text(last)) in the log"
    case .endDiffers(let found, let stated):
      "the last entry in the log is \(Self.text(found)), but the store reports \(stated)"
    case .voteMissing(let last):
      "the log ends at \(last), but there is no vote"
    case .voteTooOld(let vote, let last):
      "the log ends at \(last), but the vote is \(vote), of an earlier leadership"
    case .membershipMissing(let last):
      "the log ends at \(Self.text(last)), but neither it nor a snapshot contains the membership"
    case .committedBeyondEnd(let committed, let last):
      "\(committed) is noted as committed, but the log ends at \(Self.text(last))"
    case .committedContradicted(let committed, let found):
      "\(committed) is noted as committed, but the log has \(Self.text(found)) at this index"
    case .machineContradicted(let kept, let found):
      "the state machine has applied \(kept), but the log has \(Self.text(found)) at this index"
    case .machineBehind(let kept, let mark):
      "the state machine's database has applied \(Self.text(kept)), but was synced through \(mark)"
    }
  }

  private var advice: String {
    switch self {
    case .snapshotMissing, .snapshotTooOld:
      """
      a snapshot was lost, or was kept only in memory; restore it, or remove this node and add it \
      again with an empty directory; a log on disk needs a snapshot store on disk
      """
    case .machineContradicted:
      """
      the machine's own data is of another node or another time than the log and the snapshots; \
      restore data that belongs together, or delete the machine's data if the newest snapshot and \
      the log contain all of it
      """
    case .snapshotForeign, .committedContradicted:
      """
      the log and the snapshots are of different nodes or times; restore data that belongs \
      together, or remove this node and add it again with an empty directory
      """
    case .endsBeforeStart, .gap, .disorder, .endDiffers, .voteMissing, .voteTooOld,
      .membershipMissing, .committedBeyondEnd, .machineBehind:
      """
      part of the written data is missing, perhaps with votes or entries that this node \
      acknowledged; keep the directory for examination, remove this node and add it again with an \
      empty one
      """
    }
  }

  private static func text(_ logID: LogID?) -> String {
    logID.map(String.init(describing:)) ?? "nothing"
  }
}
