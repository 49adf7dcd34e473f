import Raft

/// The latest moment to which all groups of a host's archive can be restored together.
///
/// Each host archives the groups that it leads at its own times, so the logs end seconds apart. If each
/// group went to its own end, one could have a credit whose debit another lacks. So all go to the earliest
/// of those ends. A log that ends much earlier than the others has stopped. It would take all groups back
/// with it, so it goes to its own end, and is named.
struct JointEnd: Sendable {
  /// A log that ends earlier than this before the newest has stopped.
  ///
  /// It is fixed, since no file records the archive's interval, and a quiet archive does not show it.
  private static let lagMax: Duration = .seconds(120)

  let time: Timestamp
  /// The numbers of the logs that have stopped, with 0 for the registry.
  let stoppedLogs: Set<UInt64>

  /// Returns `nil` if no log is archived, or if the ends belong together since all hosts have stopped in order.
  ///
  /// An archive that does not say how its hosts have ended keeps all its entries too.
  ///
  /// - Parameter histories: The logs of the registry and of the existing groups, as read through their ends.
  init?(of histories: [ArchivedHistory], in contents: ArchiveContents) {
    let ends: [Timestamp] = histories.compactMap(\.lastRestorableTime)
    guard let latest = ends.max(), let time = ends.filter({ $0 + Self.lagMax >= latest }).min()
    else { return nil }
    self.time = time
    self.stoppedLogs = Set(
      histories.filter { $0.lastRestorableTime ?? .epoch < time }.map(\.number))
    // A host whose last round was before all these ends had left its groups to the others.
    let hosts: [[ArchiveName]] = contents.lastEnds.filter { $0[0].time >= time.unixSeconds }
    let hasStoppedLog: Bool = ends.contains { $0 < time }
    let hasLostHost: Bool = hosts.contains { files in
      let states: [ArchiveName.HostState] = files.compactMap(\.hostState)
      return states.contains(.running) && !states.contains(.stopping)
    }
    guard hasStoppedLog || hosts.isEmpty || hasLostHost else { return nil }
  }
}
