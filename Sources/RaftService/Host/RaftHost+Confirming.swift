import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore

// Guards against split brain after a start from an old copy of the disk. A stored replica that is
// its group's only voter needs no votes to become the leader, although the group may have moved or
// grown since the copy. Such a replica therefore stays out of elections until it is confirmed.
extension RaftHost {
  /// Confirms stored replicas once the registry and the other replicas agree, and returns when none
  /// is left.
  func confirmReplicas() async {
    var hasLogged = false
    while !Task.isCancelled {
      let replicas = self.replicas.flagged.compactMap { $1.isUnconfirmed ? $1.replica : nil }
      guard !replicas.isEmpty else { return }
      let running = replicas.filter { $0.failure == nil && $0.server?.node.identity != nil }
      let keys: [(name: String, number: UInt64)] = running.map { ($0.name, $0.log.group) }
      if !running.isEmpty {
        let groups: [GroupRegistry.Group?]? = try? await self.registry.read { registry in
          keys.map { registry.group($0.name, number: $0.number) }
        }
        if let groups {
          await Array(zip(running, groups)).forEach(atOnce: 64) { await self.confirm($0, in: $1) }
        } else if !Task.isCancelled, !exchange(&hasLogged, with: true) {
          let reason = "groups with a single voter start only when the registry has a majority"
          self.logger.log(.warning, "waiting for the registry", ["reason": reason])
        }
      }
      await self.clock.sleep(for: .milliseconds(250))
    }
  }

  /// Lets a replica campaign if it is still assigned here and no other replica shows it to be
  /// outdated.
  private func confirm(_ replica: GroupReplica<Machine>, in group: GroupRegistry.Group?)
    async
  {
    let id = self.member.id
    let number = replica.log.group
    guard let node = replica.server?.node, let own = try? await node.withState({ $0 }) else {
      return
    }
    if own.isUnconfirmed {
      // A replica that is not assigned here is about to be deleted or set aside.
      guard let group, case let all = group.assignments + group.leaving,
        all.contains(where: { $0.server == id && $0.incarnation == node.identity?.incarnation })
      else { return }
      let others = all.filter { $0.server != id }
      let reports = others.isEmpty ? [:] : await self.reports(of: others, in: number)
      // A sole voter must have every committed entry, and every membership that follows a joint
      // one. If another replica has more, this one is an old copy.
      let isOutdated = reports.values.contains {
        $0.cluster == own.cluster && !own.lastLogID.isAtLeast($0.last)
          && (!own.lastLogID.isAtLeast($0.applied) || !$0.configurations.contains([id]))
      }
      let voters = group.servers.filter { !(group.arriving + group.lost + [id]).contains($0) }
      guard !isOutdated, voters.allSatisfy({ reports[$0] != nil }) else { return }
    }
    // A replica that has been restarted meanwhile is confirmed in the next round.
    self.replicas.noteConfirmed(replica)
    node.confirmMembership()
  }
}
