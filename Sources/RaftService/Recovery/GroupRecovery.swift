public import Raft
package import RaftCluster
import RaftConcurrency

/// The replica from which a group that has lost its majority continues.
public struct GroupRecovery: Hashable, Sendable, Codable, CustomStringConvertible {
  /// The name of the group.
  public let group: String
  /// The server whose replica has the latest log.
  public let survivor: Member
  /// The end of that log; all entries through it take effect.
  public let lastLogID: LogID
  /// How many of these entries the survivor has not applied, and a local backup would lack.
  public let unappliedCount: Int
  /// The other servers of the group; what they still have of it is deleted.
  public let leftBehind: [NodeID]

  /// The survivor and the possible losses, in some lines for people.
  public var description: String {
    """
    group '\(self.group)' continues from server \(self.survivor.id) (\(self.survivor.address))
    its log ends at \(self.lastLogID); taking effect: \(self.unappliedCount) entries that it has not applied
    left behind: servers \(self.leftBehind.map { "\($0)" }.joined(separator: ", "))
    lost: what these acknowledged after \(self.lastLogID) without server \(self.survivor.id)
    """
  }

  /// The body of an operator's call; without `last`, the group is only examined.
  package struct Request: Hashable, Sendable, Codable {
    let group: String
    let lost: [NodeID]
    package var last: LogID?
    package var reason = ""
    var milliseconds: UInt32 = 0

    package init(group: String, lost: [NodeID]) { (self.group, self.lost) = (group, lost) }
  }

  package enum Response: Hashable, Sendable, Codable {
    case done(GroupRecovery)
    case failed(ClusterError)
  }
}

/// What a host says about its replica of a group.
struct ReplicaReport: Hashable, Sendable, Codable {
  struct Request: Hashable, Codable {
    let registry: ClusterID?
    let incarnation: Incarnation
  }

  /// `nil` if the replica is corrupt.
  var incarnation: Incarnation?
  /// `nil` if the replica is empty.
  var cluster: ClusterID?
  var last: LogID?
  var applied: LogID?
  /// The effective membership.
  var members: [Member] = []
  var configurations: [[NodeID]] = []
  /// Whether a majority has just confirmed a read.
  var hasMajority = false
  /// Whether a problem keeps it from voting, and whether one shows that its state is wrong.
  var abstains: Bool?
  var isWrong: Bool?

  func counts(_ id: NodeID, _ incarnation: Incarnation?) -> Bool {
    incarnation != nil
      && self.members.contains { $0.id == id && $0.incarnation ?? incarnation == incarnation }
  }

  /// Whether the replicas with these reports could elect this one.
  func isElectable(by reports: [NodeID: ReplicaReport], as id: NodeID) -> Bool {
    self.configurations.contains { $0.contains(id) } && self.counts(id, self.incarnation)
      && Redundancy(ofEach: self.configurations) { voter in
        guard let other = reports[voter], other.abstains != true else { return false }
        return self.counts(voter, other.incarnation) && self.last.isAtLeast(other.last)
          && other.cluster ?? self.cluster == self.cluster
      }.works()
  }
}
