import Raft

/// The advice that the status gives an operator for each problem.
///
/// `RaftRemedyTests` follows each text until the cluster is healthy.
enum Remedies {
  /// The remedy for `not_ready` at a server that is shutting down.
  static let stopping: String = "Start it again when it has stopped."
  /// The remedy for `not_ready` at a server that has a leader.
  static let catchingUp: String =
    "It has a leader, so it may only need time. If this lasts, read its log."
  /// The remedy for `writes_failing` if a build does not support the writes.
  static let unsupported: String =
    "Finish the upgrade of all servers, or hold back the writes that need it."
  /// The remedy for `clock` if the time in the Raft log, which never goes back, is ahead of the
  /// clocks.
  static let logAhead: String =
    "Synchronize the clocks of the servers. If they are right, wait: they gain 14 minutes a day on "
    + "the log's time."
  /// The remedy for `placement` if groups lack replicas or zones.
  static let misplacedGroups: String = "Run 'raftctl rebalance'."
  /// The remedy for `archive_behind` if the Raft log has diverged from its archive.
  static let otherHistory: String =
    "Stop the servers, move the cluster's directory of backups aside, also where it is uploaded to, and "
    + "start them. Keep that directory: it has writes that the cluster lacks. The status can then report "
    + "its backups as vanished, for one interval or until a restart."

  /// Returns the remedy for `writes_failing` if writes wait for a slow call.
  static func shorten(_ culprit: CallMonitor.SlowCall) -> String {
    "Writes wait for \(culprit.subject), which \(culprit.predicate): make it shorter. Mend the other "
      + "problems too."
  }

  /// Returns the remedy for `writes_failing` under overload, if the server knows what causes its
  /// load.
  static func sendFewerWrites(busiest: String) -> String {
    "Mend the other problems first. If there are none, send fewer writes; most time goes to \(busiest)."
  }

  /// Returns the remedy for `slow_machine`, if the server knows what takes its time.
  static func shortenCommands(busiest: String) -> String {
    "\(Self.usual(for: .slowMachine)) Most time goes to \(busiest)."
  }

  /// Returns the remedy for backups that a server has lost.
  static func remedy(for loss: BackupLoss) -> String {
    let end: String = "This report ends after one interval of the backups, or at a restart."
    return switch loss {
    case .vanished: "Mount the volume of the backups again, unless you have emptied it. \(end)"
    case .deletedForRoom: "Enlarge the volume of the backups, or shorten the retention. \(end)"
    }
  }

  /// The command for a local backup, which for a state in memory also stores a snapshot.
  private static let localBackup: String =
    "'raftctl backup --local FILE ADDR', with FILE on another disk"

  /// Returns the default remedy for a problem of the server.
  static func usual(for kind: ServerHealth.Kind) -> String {
    switch kind {
    case .quota: "Delete data, or raise the quota."
    case .placement: "Correct the zones, or spread the servers and replicas over three zones."
    case .clock: "Synchronize the clocks of the servers."
    case .certificate: "Replace its files; the server's log has the reason."
    case .certificateExpiring: "Renew it and replace its files, which needs no restart."
    case .repaired: "Check the disk, and replace it if this recurs. A restart ends this notice."
    case .application:
      "Correct the application, or return to its former build. If a server with a state in memory "
        + "then names an old entry again, take a snapshot there with \(Self.localBackup), and restart it."
    case .notReady:
      "Start the servers that are down, and read this one's log. If a majority is lost for good, "
        + "see 'raftctl recover --help'."
    case .writesFailing:
      "Mend the other problems first. If there are none, send fewer of the writes that 'raftctl top' "
        + "lists first."
    case .diskFilling:
      "Enlarge the disk or delete data, before writes fail. Deleted data frees space at a VACUUM on "
        + "SQLite, and otherwise at a snapshot: for each server, run \(Self.localBackup)."
    case .slowDisk: "Find what else uses the disk, or move the data to a faster one."
    case .slowCommits: "Check the disks of the voters, and the network between them."
    case .slowMachine: "Make the commands shorter, or give the server more processor time."
    case .slowCalls:
      "Make it shorter, with an index or in smaller steps; 'raftctl top' has its figures. If it may "
        + "take so long, raise ServerOptions.slowCallThreshold."
    case .statesDiffer:
      "Make the operations deterministic, and change what they do only under a new version. Then restart the "
        + "server."
    case .timersFailing: "Run 'raftctl timers', and remove the cause or cancel the timer."
    case .effectsFailing:
      "Run 'raftctl effects' for their errors, and mend their receivers. Those that were given up "
        + "wait for 'raftctl effects retry' or 'raftctl effects remove'."
    case .effectsHeld:
      "When the pending effects and timers may act, run 'raftctl effects resume'. After a restore, "
        + "first compare the state with the outside world."
    case .snapshotFailing:
      "Remove the cause; the log grows until a later snapshot succeeds. With a state in memory, "
        + "take one at once with \(Self.localBackup)."
    case .backupFailing:
      "Remove the cause, such as a full or missing volume or a failing upload; the backup is then "
        + "repeated by itself."
    case .archiveBehind:
      "Check that the volume of the backups works, and so does the upload. Without an upload, see that "
        + "all servers share the volume."
    case .groupsUnavailable:
      "Start the servers that are down, and remove the causes that 'raftctl groups' lists. If a "
        + "group has lost its majority for good, see 'raftctl recover --help'."
    case .groupsTroubled:
      "Start the servers that are down, and remove the causes that 'raftctl groups' lists."
    }
  }

  /// Returns the default remedy for a problem of a replica.
  static func usual(for kind: ReplicaProblem.Kind) -> String {
    switch kind {
    case .failed: "Remove the cause, and restart the server."
    // The running process may have the last copy of the state.
    case .filesMissing:
      "Unless the other servers have a leader, first run \(Self.localBackup). Then restart the server "
        + "with the files put back. If they are gone and the others have a leader, restart it with an "
        + "empty directory; a host replaces a group's replica by itself. Otherwise restore that backup."
    // A rival cluster that is merely stopped may return, so its data must be moved aside.
    case .rivalCluster:
      "Choose the cluster that is to stay. Stop the servers of the other one, move their directories "
        + "aside (on a host that was left behind only the subdirectory 'directory'), and start them."
    case .diverged:
      "Wait until it has fetched the state of another replica. If none has the logged state, return to the former "
        + "build, or else accept this state with 'raftctl skip'."
    case .paused: "Deploy a build that can apply the entry, or use 'raftctl skip'."
    case .unfitMachine:
      "Give the server the same SQLite and extensions as the others, or the build that is named."
    case .unfitCertificate: "Replace the certificate before you restart another server."
    case .migrationFailed:
      "Return to the former build, or correct the rows; see 'raftctl migrate --help'. If each build has "
        + "a step that differs, deploy the one that is to stay everywhere, and run 'raftctl migrate repair'."
    case .copy: "Start the server at its own address, or empty its directory."
    // The groups of a host may be the only copies of some writes.
    case .leftBehind:
      "Stop it, move its directory aside (on a host only the subdirectory 'directory'), and start it."
    case .removed:
      "Empty its directory and restart it; if it has no peers, also add it to the cluster again."
    case .diskStalled: "Check the disk; the server goes on when it responds."
    case .rolledBack: "Start the other servers, which refill this one."
    case .corrupt: "Start the other servers, which supply the data."
    case .diskFull:
      "Free some space, or delete data. If the disk stays full on SQLite, also run a VACUUM."
    }
  }
}
