import Raft
import RaftCluster

/// Probes all servers as an orchestrator does, and checks each one that says it is ready.
final class ReadinessProbes: @unchecked Sendable {
  private let cluster: NodeCluster
  private let record: ClusterRecord
  /// The servers that passed their last probe.
  private(set) var ready: Set<NodeID> = []

  /// The documented five seconds, on a slow clock.
  private static let lagMax = 5100 * milliseconds
  /// How old a leader's message can be: it may be late, or its leader deposed without knowing it.
  private static let messageAgeMax = 1000 * milliseconds

  private var world: NodeWorld { self.cluster.world }

  init(_ cluster: NodeCluster, _ record: ClusterRecord) {
    (self.cluster, self.record) = (cluster, record)
  }

  /// Probes until the task is cancelled; `action` follows each round that all members have passed.
  func run(whenAllReady action: () -> Void) async {
    while !Task.isCancelled {
      await self.world.sleep(for: 50 * milliseconds)
      var passed: [NodeProcess] = []
      for server in self.cluster.servers where !server.isPaused {
        guard let process = server.process, let formation = process.server?.formation,
          await process.node.notReadyReason(formation) == nil, !process.isDead
        else { continue }
        self.check(process)
        passed.append(process)
      }
      self.ready = Set(passed.filter { !$0.isDead }.map(\.host.id))
      let members = self.cluster.servers.filter { !self.record.isRemoved($0) }
      if members.allSatisfy({ self.ready.contains($0.id) }) { action() }
    }
  }

  private func check(_ process: NodeProcess) {
    let server = process.host
    // The record has not yet seen what was committed in this step.
    self.cluster.checkInvariants()
    if !self.record.voters.contains(server.disk.incarnation) {
      self.world.fail(.invariant, "node \(server.id) is ready, but its disk has never had a vote")
    }
    // Messages wait for the end of a pause, also those to a former process.
    guard server.pausedUntil == 0 || server.pausedUntil + Self.lagMax < self.world.now else {
      return
    }
    let time = max(process.startedAt, self.world.now - Self.lagMax) - Self.messageAgeMax
    let (due, applied) = (self.record.commitEnd(at: time), process.node.metrics.applied)
    guard applied.nextIndex < due else { return }
    self.world.fail(
      .invariant,
      "node \(server.id) is ready at \(applied.brief), but the entries before \(due) were "
        + "committed \((self.world.now - time) / milliseconds) ms ago")
  }
}
