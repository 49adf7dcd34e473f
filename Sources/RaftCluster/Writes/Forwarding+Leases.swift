import Raft
import RaftConcurrency
import RaftCoordination
import Synchronization

/// Asks the leader to extend the lease of a lock ahead of the writes that wait.
struct LeaseExtension: Sendable, Codable {
  let cluster: ClusterID?
  let name: String
  let claim: UInt64
  let lease: Duration
  /// Whether the holder's replica is applying a large change.
  let isBusy: Bool
}

// Keeps locks while their renewals wait behind a long command or a large change.
//
// An extension grants no lock, so it cannot invalidate the fence of a command that has begun before it.
extension Forwarding {
  private var isApplyingLargeChange: Bool {
    (self.node.durableStore as? any SleepingStore)?.isBusy == true
  }

  /// Returns whether the leader has extended the lease of a claim.
  func extend(_ name: String, claim: UInt64, by lease: Duration, within limit: Duration) async
    -> Bool
  {
    let request = LeaseExtension(
      cluster: self.node.metrics.cluster, name: name, claim: claim, lease: lease,
      isBusy: self.isApplyingLargeChange)
    guard let leader = self.node.leader?.member else { return false }
    guard leader.id != self.node.id else { return await self.respond(to: request) }
    let isExtended = try? await self.caller.call(
      Calls.extend, with: request, at: leader.address, member: leader.id, within: limit)
    return isExtended == true
  }

  /// Handles it on the leader; a holder whose renewals fail for another reason must lose its lock.
  func respond(to request: LeaseExtension) async -> Bool {
    let metrics = self.node.metrics
    guard let leadership = metrics.leadership, metrics.cluster == request.cluster, let pipeline,
      request.isBusy || pipeline.isOccupied || self.isApplyingLargeChange,
      self.node.allowsEnvelopes
    else { return false }
    // A log with confirmations needs this version anyway, also at a member that is down.
    if self.application?.isConfirming.load(ordering: .relaxed) != true {
      guard await self.versions.isLackedByNone(.leaseExtensions) else { return false }
    }
    let renewal = Coordination.Command.renew(
      name: request.name, claim: request.claim, lease: request.lease)
    let envelope = WriteEnvelope(.leaseExtension(renewal))
    guard await self.node.commit(ForwardedBatch([envelope], as: leadership).entries) else {
      return false
    }
    // The machine gets the entry before this read.
    let holders = try? await self.node.read(waitingAtMost: .milliseconds(250)) { _ in
      self.applier.coordination.holders(of: request.name, at: self.applier.time)
    }
    // The holder accepts the response only within its lease, so the entry was in time.
    return holders?.contains { $0.claim == request.claim } ?? self.isApplyingLargeChange
  }
}
