package import Raft
import RaftCluster

// The guard of `removeMember`, for programs whose routes take requests only at the leader.
extension RaftServer {
  /// Removes a member or takes its vote, unless the voters that remain and respond are no majority.
  @discardableResult
  package func release(_ id: NodeID, keepingAsLearner: Bool = false, within limit: Duration)
    async throws(AdmissionError) -> MembershipReceipt
  {
    let deadline = self.node.clock.deadline(in: limit)
    while true {
      let judged = self.node.metrics.effectiveMembership
      let isMember = judged.membership?.isMember(id) == true
      if isMember { try await self.requireMajority(without: id) }
      do throws(MembershipChangeError) {
        return try await self.replica.administration.release(
          id, keepingAsLearner: keepingAsLearner && isMember, from: judged, within: limit)
      } catch {
        switch error {
        case .inProgress, .preconditionFailed:
          guard await deadline.pause(for: .milliseconds(20)) else { fallthrough }
        default: throw AdmissionError(error)
        }
      }
    }
  }

  /// Throws on a leader if the other voters do not respond as a majority within three seconds.
  package func requireMajority(without id: NodeID) async throws(AdmissionError) {
    let deadline = self.node.clock.deadline(in: .seconds(3))
    while self.node.isLeader, await !self.replica.administration.hasQuorum(without: id) {
      guard !deadline.isOver, !Task.isCancelled else {
        throw AdmissionError(.noQuorum, reason: ClusterError.tooFewVoters(without: id).message)
      }
    }
  }
}

extension ClusterError {
  static func tooFewVoters(without id: NodeID) -> ClusterError {
    ClusterError(
      .unavailable,
      "without node \(id), too few voters would respond for a majority: start or remove those that "
        + "are down first")
  }
}
