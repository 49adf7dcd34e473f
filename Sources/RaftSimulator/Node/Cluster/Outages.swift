import Raft
import RaftCluster

extension NodeWorld {
  /// The policy of all servers; every third run of a cluster has one.
  var deadVoterPolicy: DeadVoterPolicy? {
    guard self.scenario.kind == .cluster, self.scenario.seed % 3 == 1 else { return nil }
    return DeadVoterPolicy(after: .seconds(1), minimumVoters: self.scenario.seed % 4 == 0 ? 4 : 3)
  }
}

/// Checks the removal of dead voters: throughout a run, and then in long outages of a healed cluster.
///
/// Among other faults, a running voter may rightly be taken for dead. In the healed cluster it is known
/// which voters must be removed, and which must be kept.
final class Outages: @unchecked Sendable {
  private let simulation: NodeRun
  private let record: ClusterRecord
  /// Why no voter may be removed now.
  private var objection: String?
  private var checked: LogID?

  /// The policy's timeout, and twice the time that a leader's questions can take.
  private static let length: Int64 = 10_000_000_000

  private var world: NodeWorld { self.simulation.world }
  private var cluster: NodeCluster { self.simulation.cluster }
  private var voters: [NodeID] { self.record.committed.membership?.voters ?? [] }

  init(_ simulation: NodeRun, _ record: ClusterRecord) {
    (self.simulation, self.record) = (simulation, record)
  }

  /// Checks the membership that a leader has begun to put into force.
  func checkRemovals(by leader: Metrics) {
    guard let old = leader.committedMembership.membership, !old.isJoint,
      let new = leader.effectiveMembership.membership, new.isJoint,
      let dead = new.removedAsDead(since: old), self.checked != leader.effectiveMembership.logID
    else { return }
    self.checked = leader.effectiveMembership.logID
    self.world.coverage.deadVotersRemoved += 1
    let rest = new.configurations[1]
    if rest.count < self.world.deadVoterPolicy?.minimumVoters ?? .max {
      self.world.fail(.invariant, "node \(dead) is removed as dead, and only \(rest) are left")
    } else if let objection {
      self.world.fail(.invariant, "node \(dead) is removed as dead, but \(objection)")
    }
  }

  func run() async {
    guard let policy = self.world.deadVoterPolicy, case let voters = self.voters, voters.count >= 3,
      await self.waitForAll(voters), let leader = self.cluster.leader
    else { return }
    self.simulation.enter("outages")
    let followers = voters.filter { $0 != leader.id }
    switch self.world.draw(0...2) {
    case 0:
      await self.cut([followers[0]], from: [leader.id], "the other voters reach it")
    case 1 where voters.count == 5:
      let side = Array(followers[..<2])
      await self.cut(side, from: voters.filter { !side.contains($0) }, "the network is split")
    default:
      let server = self.cluster.network.server(of: self.world.pick(voters) ?? leader.id)
      self.cluster.crash(server)
      if voters.count > policy.minimumVoters {
        _ = await self.simulation.wait(for: "the removal of node \(server.id)") {
          self.record.takenForDead[server.id] != nil
        }
      } else {
        await self.world.sleep(for: Self.length / 2)
      }
      self.cluster.start(server)
    }
    _ = await self.waitForAll(voters)
  }

  private func waitForAll(_ voters: [NodeID]) async -> Bool {
    await self.simulation.wait(for: "the votes of \(voters)") {
      self.voters == voters && self.simulation.isConverged
    }
  }

  private func cut(_ side: [NodeID], from others: [NodeID], _ objection: String) async {
    self.world.coverage.longPartitions += 1
    self.world.note(.fault, "\(side) are cut off from \(others) for a long time")
    for one in side {
      for other in others {
        self.cluster.network.change(between: one, and: other) { $0.isCut = true }
      }
    }
    self.objection = objection
    await self.world.sleep(for: Self.length)
    self.objection = nil
    self.cluster.network.heal()
  }
}

extension Membership {
  /// The voter that this joint membership removes as dead.
  fileprivate func removedAsDead(since old: Membership) -> NodeID? {
    let known = old.deadVoters
    return self.leavingJoint().deadVoters.first { !known.contains($0) }?.id
  }
}
