/// Transfers the leadership.
struct HandoverRequest: ClientRequest {
  /// `nil` for the voter whose log is the most complete.
  let target: NodeID?
  let limit: Duration
  let reply: Reply<NodeID, TransferError>

  func input(_ requestID: RequestID, in driver: inout EngineDriver) -> Input {
    .transferWanted(to: self.target, within: self.limit.nanoseconds, requestID)
  }

  func result(_ response: Response, in driver: inout EngineDriver) -> Result<NodeID, TransferError>
  {
    switch response {
    case .leadershipTransferred(let target): .success(target)
    case .transferRejected(.notLeader): .failure(.notLeader(driver.leaderHint))
    case .transferRejected(.alreadyLeads): .failure(.alreadyLeads)
    case .transferRejected(.unknown(let id)): .failure(.notMember(id))
    case .transferRejected(.learner(let id)): .failure(.notVoter(id))
    case .transferRejected(.witness(let id)): .failure(.witness(id))
    case .transferRejected(.noOtherVoter): .failure(.noOtherVoter)
    case .transferRejected(.noneReceived): .failure(.noneHeard)
    case .transferRejected(.replaced(let other)): .failure(.replaced(by: other))
    case .transferRejected(.givenUp(let id)): .failure(.givenUp(id))
    case .transferRejected(.outcomeUnknown): .failure(.outcomeUnknown)
    default: preconditionFailure("\(response) is not a response to a transfer")
    }
  }

  func reject(leader: LeaderHint?) { self.reply.resume(returning: .failure(.notLeader(leader))) }

  static func stopped(_ failure: NodeFailure, isBegun: Bool) -> TransferError {
    isBegun ? .outcomeUnknown : .stopped(failure)
  }
}

/// Transfers the leadership before the node stops; the node then stops, whether or not it
/// succeeded.
struct ShutdownTransfer: Request {
  let limit: Duration

  func begin(in driver: inout EngineDriver) {
    let requestID = driver.register(for: .request(self))
    driver.step(.transferWanted(to: nil, within: self.limit.nanoseconds, requestID))
  }

  func respond(_ response: Response, in driver: inout EngineDriver) { driver.failure = .shutdown }

  func stop(_ failure: NodeFailure, isBegun: Bool) {}
}
