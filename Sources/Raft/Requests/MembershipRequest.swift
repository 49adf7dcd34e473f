/// Changes the membership.
struct MembershipRequest: ClientRequest {
  let change: MembershipChange
  let isRetainingRemoved: Bool
  /// The entry of the membership that the change is meant for; `nil` for any.
  let expected: LogID?
  let reply: Reply<MembershipReceipt, MembershipChangeError>

  func input(_ requestID: RequestID, in driver: inout EngineDriver) -> Input {
    .membershipChangeRequested(
      self.change, retainingRemoved: self.isRetainingRemoved, expected: self.expected,
      timestamp: driver.confirmedTime(), requestID)
  }

  func result(
    _ response: Response, in driver: inout EngineDriver
  ) -> Result<MembershipReceipt, MembershipChangeError> {
    switch response {
    case .membershipChanged(let logID, let membership):
      .success(MembershipReceipt(logID: logID, membership: membership))
    case .membershipRejected(.notLeader): .failure(.notLeader(driver.leaderHint))
    case .membershipRejected(.noQuorum): .failure(.noQuorum)
    case .membershipRejected(.transferring(let target)):
      .failure(.transferring(to: driver.hint(at: target)))
    case .membershipRejected(.inProgress(let committed, let effective)):
      .failure(.inProgress(committed: committed, effective: effective))
    case .membershipRejected(.preconditionFailed(let expected, let actual)):
      .failure(.preconditionFailed(expected: expected, actual: actual))
    case .membershipRejected(.invalid(let error)): .failure(.invalid(error))
    case .membershipRejected(.outcomeUnknown): .failure(.outcomeUnknown)
    default: preconditionFailure("\(response) is not a response to a membership change")
    }
  }

  func reject(leader: LeaderHint?) { self.reply.resume(returning: .failure(.notLeader(leader))) }

  /// A change that has begun is completed or undone by the next leader.
  static func stopped(_ failure: NodeFailure, isBegun: Bool) -> MembershipChangeError {
    isBegun ? .outcomeUnknown : .stopped(failure)
  }
}

/// A committed membership and its entry.
public struct MembershipReceipt: Hashable, Sendable {
  /// The position of the entry.
  public let logID: LogID
  /// The membership in the entry.
  public let membership: Membership
}
