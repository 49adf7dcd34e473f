import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency

// What a host does for the groups that it leads: it carries out moves, and spreads the leaderships.
extension RaftHost {
  /// The maximum number of groups led here that have a new replica catching up at the same time.
  private static var movesMax: Int { 64 }
  /// The maximum number of leadership transfers in one round.
  private static var transfersMax: Int { 256 }

  /// Moves the groups that this server leads to their assigned servers, until it is cancelled.
  func placeReplicas() async {
    let busy = Guarded<Set<UInt64>>([])
    while !Task.isCancelled {
      let change = self.registryChange.withLock { $0 }
      await self.replaceCorruptReplicas()
      let numbers = try? await self.registry.node.inspect { registry in
        registry.unsettled.compactMap { registry.groups[$0.key]?.number }
      }
      let led = (numbers ?? []).filter { number in
        self.nodes.node(of: number)?.isLeader == true && !busy.withLock { $0.contains(number) }
      }
      if !led.isEmpty { await self.step(led, busy) }
      await self.clock.sleep(for: .milliseconds(50))
      if numbers?.isEmpty == true {
        _ = await change.race { await self.clock.sleep(for: .seconds(2)) }
      }
    }
  }

  /// Starts the next membership change of each of these moving groups.
  ///
  /// The registry is read after the memberships, and each change is conditional on the membership
  /// that it was planned for. A slow server therefore cannot undo a later move.
  ///
  /// - Parameter busy: The groups with a step in progress.
  private func step(_ numbers: [UInt64], _ busy: Guarded<Set<UInt64>>) async {
    let nodes = numbers.compactMap { self.replicas[$0]?.node }
    let states = Dictionary(
      uniqueKeysWithValues: nodes.map { ($0.hosting?.group, ($0, $0.metrics)) })
    let groups = try? await self.registry.read { registry in
      registry.unsettled.compactMap { name, _ in registry.groups[name].map { (name, $0) } }
    }
    let present = self.nodes.present
    // A learner that is down, or waits for one that is, must not hold up the other moves.
    var moves = states.values.count { _, metrics in
      metrics.replication.contains { peer in
        present.contains(peer.id) && peer.trouble == nil && !MoveStep.isCurrent(peer, in: metrics)
          && metrics.effectiveMembership.membership?.isVoter(peer.id) == false
      }
    }
    for (name, group) in groups ?? [] {
      guard let (node, metrics) = states[group.number] else { continue }
      var change: MembershipChange?
      let wanted = self.replicas.factory.members(of: group.assignments)
      let step = MoveStep(towards: wanted, metrics, present: present, lost: group.lost)
      switch step {
      case .wait: continue
      case .done, .rebuilt: change = nil
      case .change(let next): change = next
      case .replaceVoters(let ids):
        guard Redundancy(of: ids, where: present.contains).works(),
          ids.contains(metrics.id) || self.prepareHandover(of: group.number)
        else { continue }
        change = .replaceVoters(ids)
      case .addLearners(let members):
        guard moves < Self.movesMax else { continue }
        moves += 1
        change = .addLearners(members)
      }
      busy.withLock { _ = $0.insert(group.number) }
      // Use a separate task, since a change may wait indefinitely for a majority.
      Task(executorPreference: self.clock.taskExecutor) {
        [change, expected = metrics.effectiveMembership.logID] in
        defer { busy.withLock { _ = $0.remove(group.number) } }
        if let change {
          await self.change(group.number, at: node, by: change, if: expected)
        } else if (try? await node.linearizableRead()) != nil,
          (try? await node.withState(\.effectiveMembership.logID)) == expected
        {
          _ = try? await self.registry.write(
            step == .done
              ? .settle(name, revision: group.revision) : .rebuilt(name, revision: group.revision))
        }
      }
    }
  }

  /// Tries to change the membership of a group, provided that it is still `expected`.
  ///
  /// If this leader was to leave and the change fails, it resumes its side effects.
  private func change(
    _ group: UInt64, at node: RaftNode<Machine>, by change: MembershipChange, if expected: LogID?
  ) async {
    guard case .replaceVoters(let ids) = change else {
      _ = try? await node.changeMembership(change, if: expected)
      return
    }
    let canChange: Bool = await Self.majorityWorks(of: ids, node)
    if canChange, (try? await node.changeMembership(change, if: expected)) != nil { return }
    if !ids.contains(node.id) { self.abandonHandover(of: group) }
  }

  /// Lets a group resume the side effects that it held back for a leadership transfer.
  private func abandonHandover(of group: UInt64) {
    self.replicas[group]?.replica?.server?.replica.abandonHandover()
  }

  /// Asks a group to hold back new attempts of side effects, and returns whether its leadership may
  /// move now.
  private func prepareHandover(of group: UInt64) -> Bool {
    self.replicas[group]?.replica?.server?.replica.prepareHandover() ?? true
  }

  /// Returns the groups that this server leads, in the order in which it gives them away.
  ///
  /// Quiescent groups come first, since writes wait during a transfer. Groups with running side
  /// effects come last, since the transfer waits for those.
  private func ledGroups() -> [UInt64] {
    var silent: [UInt64] = []
    var active: [UInt64] = []
    var attempting: [UInt64] = []
    for hosted in self.nodes.nodes where hosted.isLeader {
      if self.replicas[hosted.group]?.replica?.server?.replica.isWithoutAttempts == false {
        attempting.append(hosted.group)
      } else if hosted.isQuiescent {
        silent.append(hosted.group)
      } else {
        active.append(hosted.group)
      }
    }
    return silent + active + attempting
  }

  /// Writes a barrier entry, and returns whether a majority of `ids` stores it.
  ///
  /// The leader of a quiescent group has no recent information about its peers without such a test.
  private static func majorityWorks(of ids: [NodeID], _ node: RaftNode<Machine>) async -> Bool {
    let next = node.metrics.lastLogID.nextIndex
    guard (try? await node.writeBarrier()) != nil else { return false }
    let stored = WaitCondition("the new voters store an entry") { metrics in
      Redundancy(of: ids) { id in
        id == metrics.id
          || metrics.replication.contains { $0.id == id && $0.matched.nextIndex > next }
      }.works()
    }
    return (try? await node.wait(for: stored, within: node.configuration.electionTimeoutMax)) != nil
  }

  /// Balances the leaderships among the servers, until the task is cancelled.
  ///
  /// A leadership moves to a server that reaches more replicas, is preferred, or leads fewer
  /// groups.
  func balance() async {
    let id = self.member.id
    var links = LinkMonitor(timeout: self.options.configuration.electionTimeoutMax)
    var preference = LeaderPreference(
      electionTimeout: self.options.configuration.electionTimeoutMax)
    // Back off from a replica that has declined a transfer, since writes wait during each attempt.
    let declined = Guarded<[UInt64: [NodeID: (count: Int, until: Instant)]]>([:])
    let backoff = Backoff(from: .seconds(5), upTo: .seconds(300))
    // The situation in which the last search found no transfer, and until when that result holds.
    var fruitless: (counts: [NodeID: Int], broken: Int, until: Instant)?
    // The groups that were asked to prepare for a transfer, and may hold back their side effects
    // for it.
    var asked: Set<UInt64> = []
    func abandonHandovers() {
      for group in exchange(&asked, with: []) { self.abandonHandover(of: group) }
    }
    while !Task.isCancelled {
      // Wait until the other servers' heartbeats reflect the last round.
      await self.clock.sleep(for: self.heartbeats.interval * 2)
      let beats = self.heartbeats.heartbeats
      var reports = beats.compactMapValues(\.present)
      reports[id] = self.nodes.present
      links.note(reports, at: self.clock.now())
      let broken = links.brokenCount(from: id, to: self.servers.map(\.id))
      var counts = beats.filter(\.value.takesLeaders).mapValues(\.leaderCount)
      let others = counts
      let preferred = self.servers.filter(\.isPreferredLeader).map(\.id)
      let unequal = others.keys.filter { preferred.contains($0) != preferred.contains(id) }
      let due = preference.due(among: unequal.filter(preferred.contains), at: self.clock.now())
      // Move the registry's leadership too if necessary. A server that is cut off from that leader
      // would learn of no new group. And since a leader judges only its peers, one with a faulty
      // disk would never be replaced.
      let isUnfit = self.storageFault != nil
      var own = LeaderBalance(own: 1, others: others, isLeaving: isUnfit, evensOut: false, due: due)
      if broken > 0 || !due.isEmpty || isUnfit,
        let successor = own.successor(in: self.registry.node.metrics, over: links)
      {
        _ = try? await self.registry.node.transferLeadership(to: successor)
      }
      var balance = LeaderBalance(
        own: self.nodes.leaderCount, others: others,
        isLeaving: self.health.state.withLock { $0.isDraining },
        evensOut: self.options.balancesLeaders, unequal: unequal, due: due)
      counts[id] = self.nodes.leaderCount
      // The placement of replicas may allow no better balance. Do not repeat a fruitless search in
      // every round.
      guard !balance.isSettled || broken > 0,
        fruitless.map({ ($0.counts, $0.broken) != (counts, broken) || $0.until <= self.clock.now() }
        )
          ?? true
      else {
        abandonHandovers()
        continue
      }
      var transfers: [(UInt64, RaftNode<Machine>, NodeID)] = []
      let groups: [UInt64] = self.ledGroups()
      let led = Set(groups)
      let now = self.clock.now()
      let pauses = declined.withLock { declined in
        declined = declined.filter { led.contains($0.key) }
        return declined
      }
      for group in groups {
        guard transfers.count < Self.transfersMax, !balance.isSettled || broken > 0 else { break }
        let paused = (pauses[group] ?? [:]).filter { now < $1.until }.map(\.key)
        guard let node = self.replicas[group]?.node, !node.runsLongCommand,
          let successor = balance.successor(in: node.metrics, over: links, except: paused)
        else { continue }
        transfers.append((group, node, successor))
      }
      fruitless = transfers.isEmpty ? (counts, broken, self.clock.now() + .seconds(5)) : nil
      asked = asked.intersection(led).union(transfers.map(\.0))
      await transfers.forEach(atOnce: Self.transfersMax) { group, node, successor in
        // A group that is not ready for the transfer still counts as moved in this round, and is
        // asked again in the next.
        guard self.prepareHandover(of: group),
          (try? await node.transferLeadership(to: successor)) == nil
        else { return }
        self.abandonHandover(of: group)
        let count = pauses[group]?[successor]?.count ?? 0
        declined.withLock {
          $0[group, default: [:]][successor] = (count + 1, self.clock.now() + backoff[count])
        }
      }
    }
  }
}
