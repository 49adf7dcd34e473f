/// A request of the application.
protocol ClientRequest: Request {
  associatedtype Value: Sendable
  associatedtype Failure: Error

  var reply: Reply<Value, Failure> { get }

  /// The input for the engine.
  func input(_ requestID: RequestID, in driver: inout EngineDriver) -> Input

  /// Translates the engine's response.
  func result(_ response: Response, in driver: inout EngineDriver) -> Result<Value, Failure>

  /// The caller's error if the node stops.
  static func stopped(_ failure: NodeFailure, isBegun: Bool) -> Failure
}

extension ClientRequest {
  func begin(in driver: inout EngineDriver) {
    let requestID = driver.register(for: .request(self))
    let input = self.input(requestID, in: &driver)
    driver.step(input)
  }

  /// Responds to the caller at the end of the turn, when the metrics already show the result.
  func respond(_ response: Response, in driver: inout EngineDriver) {
    let result = self.result(response, in: &driver)
    driver.deferredResponses.append { self.reply.resume(returning: result) }
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) {
    self.reply.resume(returning: .failure(Self.stopped(failure, isBegun: isBegun)))
  }
}

/// Bootstraps a cluster.
struct BootstrapRequest: ClientRequest {
  let membership: Membership
  let reply: Reply<Void, BootstrapError>

  func input(_ requestID: RequestID, in driver: inout EngineDriver) -> Input {
    // No other member has confirmed this node's clock yet.
    .bootstrapRequested(self.membership, timestamp: .epoch, requestID)
  }

  func result(_ response: Response, in driver: inout EngineDriver) -> Result<Void, BootstrapError> {
    switch response {
    case .bootstrapped: .success(())
    case .bootstrapRejected(.notAllowed(let last, let vote)):
      .failure(.notAllowed(last: last, vote: vote))
    case .bootstrapRejected(.notVoter):
      .failure(.notVoter(driver.core.id, self.membership.members))
    case .bootstrapRejected(.witness): .failure(.witness(driver.core.id))
    default: preconditionFailure("\(response) is not a response to a bootstrap")
    }
  }

  static func stopped(_ failure: NodeFailure, isBegun: Bool) -> BootstrapError { .stopped(failure) }
}

/// Resets the progress of a peer that lost acknowledged entries.
struct ReversionRequest: ClientRequest {
  let peer: NodeID
  let reply: Reply<Void, LogReversionError>

  func input(_ requestID: RequestID, in driver: inout EngineDriver) -> Input {
    .reversionAllowed(self.peer, requestID)
  }

  func result(
    _ response: Response, in driver: inout EngineDriver
  ) -> Result<Void, LogReversionError> {
    switch response {
    case .reversionAllowed: .success(())
    case .reversionRejected(.notLeader): .failure(.notLeader(driver.leaderHint))
    case .reversionRejected(.nothingLost(let id)): .failure(.nothingLost(id))
    default: preconditionFailure("\(response) is not a response to a log reversion request")
    }
  }

  static func stopped(_ failure: NodeFailure, isBegun: Bool) -> LogReversionError {
    .stopped(failure)
  }
}
