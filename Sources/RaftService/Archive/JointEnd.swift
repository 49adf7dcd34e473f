import Raft

/// The latest moment to which all groups of a host's archive can be restored together.
///
/// Each host archives the groups that it leads at its own times, so the logs end seconds apart. If each
/// group went to its own end, one could have a credit whose debit another lacks. So all go to the earliest
/// of those ends. A log that ends much earlier than the others has stopped. It would take all groups back
/// with it, so it goes to its own end, and is named.
struct JointEnd: Sendable {
  let time: Timestamp
  /// The numbers of the logs that have stopped, with 0 for the registry.
  let stoppedLogs: Set<UInt64>

  /// Returns `nil` if no log is archived, or if the ends belong together since all hosts have stopped in order.
  ///
  /// - Parameter histories: The logs of the registry and of the existing groups, as read through their ends.
  init?(of histories: [ArchivedHistory], in contents: ArchiveContents) {
    // The servers report an archive as behind after the same time.
    let lagMax: Int = 60 + 3 * contents.usualInterval
    let lastRound: Int = contents.lastEnds.joined().map(\.time).max() ?? 0
    let recentHosts: [[ArchiveName]] = contents.lastEnds.filter { $0[0].time >= lastRound - lagMax }
    let haveStoppedInOrder: Bool =
      !recentHosts.isEmpty && recentHosts.allSatisfy { $0.contains(where: \.isOfStoppingHost) }
    let ends: [Timestamp] = histories.compactMap(\.lastRestorableTime)
    guard !haveStoppedInOrder, let latest = ends.max(),
      let time = ends.filter({ $0 + .seconds(lagMax) >= latest }).min()
    else { return nil }
    self.time = time
    self.stoppedLogs = Set(
      histories.filter { $0.lastRestorableTime ?? .epoch < time }.map(\.number))
  }
}
