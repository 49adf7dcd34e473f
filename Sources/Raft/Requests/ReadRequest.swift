/// Confirms that this node leads, so that a read of its state is linearizable.
struct ReadRequest: ClientRequest {
  let options: ReadOptions
  let reply: Reply<ReadPermit, ReadError>

  func input(_ requestID: RequestID, in driver: inout EngineDriver) -> Input {
    .readRequested(self.options, requestID)
  }

  /// Responds at once: the caller waits for the state machine, not for the metrics.
  func respond(_ response: Response, in driver: inout EngineDriver) {
    self.reply.resume(returning: self.result(response, in: &driver))
  }

  func result(
    _ response: Response, in driver: inout EngineDriver
  ) -> Result<ReadPermit, ReadError> {
    switch response {
    case .readable(let logID, let end): .success(ReadPermit(barrier: logID, end: end))
    case .readRejected(.notLeader): .failure(.notLeader(driver.leaderHint))
    case .readRejected(.noQuorum(let responders)): .failure(.noQuorum(heard: responders))
    default: preconditionFailure("\(response) is not a response to a read")
    }
  }

  func reject(leader: LeaderHint?) { self.reply.resume(returning: .failure(.notLeader(leader))) }

  static func stopped(_ failure: NodeFailure, isBegun: Bool) -> ReadError { .stopped(failure) }
}

/// Returns the node's state after all earlier requests, without asking the engine.
struct StateRequest: Request {
  let reply: Reply<Metrics, ReadError>

  func begin(in driver: inout EngineDriver) {
    let board = driver.core.board
    driver.deferredResponses.append { self.reply.resume(returning: .success(board.latest)) }
  }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) {
    self.reply.resume(returning: .failure(.stopped(failure)))
  }
}

/// Appends a blank entry.
///
/// Its writer gets its response when the entry is applied, like other writers.
struct BarrierRequest: Request {
  let token: ReplyToken

  func begin(in driver: inout EngineDriver) {
    driver.barrier = [Writer(first: 0, last: 0, form: .barrier, token: self.token)]
    let time = driver.confirmedTime()
    driver.step(.barrierProposed(timestamp: time))
  }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  func reject(leader: LeaderHint?) { self.fail(.notLeader(leader)) }

  func stop(_ failure: NodeFailure, isBegun: Bool) { self.fail(.stopped(failure)) }

  private func fail(_ error: WriteError) {
    self.token.continuation(for: LogID.self).resume(returning: .failure(error))
  }
}
