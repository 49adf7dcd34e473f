import Raft
import RaftCluster

/// Follows the clusters and memberships of a run, and checks the rules of formation.
final class ClusterRecord {
  private let cluster: NodeCluster
  /// The one cluster that has committed.
  private var id: ClusterID?
  /// Its newest committed membership.
  private(set) var committed = LoggedMembership.none
  /// The last state of each disk that has held entries, lost ones included.
  private var disks: [Incarnation: Metrics] = [:]
  /// The disks whose servers have applied a membership in which they vote.
  ///
  /// A learner that loses power may forget that its membership was committed, and ask again.
  private var admitted: Set<Incarnation> = []
  /// The disks that left the membership, and whether they were admitted by then.
  private var removed: [Incarnation: Bool] = [:]
  /// The members that were removed as dead, and have not returned.
  private(set) var takenForDead: [NodeID: Member] = [:]
  /// The servers that were removed with their disk intact.
  private(set) var removedIDs: [NodeID] = []
  /// The disks that have had a vote in a committed membership.
  private(set) var voters: Set<Incarnation> = []
  /// Each rise of the commit index, and its time.
  private var commits: [(end: LogIndex, at: Int64)] = []

  private var world: NodeWorld { self.cluster.world }

  init(_ cluster: NodeCluster) {
    self.cluster = cluster
  }

  func isRemoved(_ server: NodeServer) -> Bool { self.removed[server.disk.incarnation] != nil }

  /// Notes the new state of a running node.
  func note(_ metrics: Metrics, of server: NodeServer) {
    let (disk, logged) = (server.disk.incarnation, metrics.committedMembership)
    if metrics.flushed.logID != nil { self.disks[disk] = metrics }
    guard metrics.committed != nil else { return }
    guard self.id ?? metrics.cluster == metrics.cluster else {
      return self.world.fail(.invariant, "a second cluster commits, on node \(metrics.id)")
    }
    self.id = metrics.cluster
    if metrics.committed.nextIndex > self.commits.last?.end ?? 0 {
      self.commits.append((metrics.committed.nextIndex, self.world.now))
    }
    if logged.membership?.member(metrics.id)?.incarnation == disk,
      logged.membership?.isVoter(metrics.id) == true,
      metrics.applied.nextIndex >= logged.logID.nextIndex
    {
      self.admitted.insert(disk)
    }
    guard logged.logID.nextIndex > self.committed.logID.nextIndex else { return }
    let (old, new) = (self.committed.membership?.members ?? [], logged.membership?.members ?? [])
    self.committed = logged
    self.world.coverage.membershipChanges += 1
    let voters = logged.membership?.configurations[0] ?? []
    self.voters.formUnion(new.filter { voters.contains($0.id) }.compactMap(\.incarnation))
    for member in old where !new.contains(where: { $0.incarnation == member.incarnation }) {
      guard let disk = member.incarnation else { continue }
      // It joins again by itself.
      guard logged.membership?.deadVoters.contains(where: { $0.id == member.id }) != true else {
        self.takenForDead[member.id] = member
        continue
      }
      self.removed[disk] = self.admitted.contains(disk)
      if self.isIntact(member) { self.removedIDs.append(member.id) }
    }
    for (id, member) in self.takenForDead.sorted(by: { $0.key < $1.key })
    where logged.membership?.deadVoters.contains(where: { $0.id == id }) != true {
      self.takenForDead[id] = nil
      // An operator has made the removal final.
      guard logged.membership?.isMember(id) == false, let disk = member.incarnation else {
        continue
      }
      self.removed[disk] = self.admitted.contains(disk)
      if self.isIntact(member) { self.removedIDs.append(id) }
    }
    for member in new
    where member.incarnation.flatMap({ self.removed.removeValue(forKey: $0) }) == true {
      self.world.fail(.invariant, "node \(member.id) was removed, and is back with its data")
    }
  }

  /// The index after the last entry that was committed at this time.
  func commitEnd(at time: Int64) -> LogIndex { self.commits.last { $0.at <= time }?.end ?? 0 }

  // MARK: Lost disks

  func isIntact(_ member: Member) -> Bool {
    member.incarnation == self.cluster.network.server(of: member.id).disk.incarnation
  }

  /// Whether a quorum still has its disks, not counting that of one more server.
  func hasQuorum(_ logged: LoggedMembership, without lost: NodeID? = nil) -> Bool {
    guard let membership = logged.membership else { return true }
    return membership.isQuorum { $0 != lost && membership.member($0).map(self.isIntact) == true }
  }

  /// The last states of the present disks that have entries.
  var logs: [Metrics] { self.cluster.servers.compactMap { self.disks[$0.disk.incarnation] } }

  /// The last state of the present disk with the newest log.
  var newest: Metrics? { self.logs.max { !$0.lastLogID.isAtLeast($1.lastLogID) } }

  /// Whether a peer besides this one has entries; if none has, a second cluster is allowed.
  func isRemembered(without lost: NodeID) -> Bool {
    self.id == nil
      || self.logs.contains {
        $0.id != lost && $0.id.rawValue <= self.world.profile.founderCount && $0.cluster == self.id
      }
  }
}
