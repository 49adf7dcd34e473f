/// Asks, on a node in any state, for the position that a linearizable read must wait for, and waits
/// until the machine is there.
///
/// A leader confirms that it leads; any other node asks the leader: see `EngineDriver+Reads.swift`.
struct CurrentRead: Request {
  /// How the leader may confirm that it leads.
  let wish: ReadWish
  let deadline: Instant
  let reply: Reply<ReadPermit, ReadError>

  func begin(in driver: inout EngineDriver) {
    guard driver.engine.isLeader else {
      driver.reads.add(self)
      return
    }
    var wish = self.wish
    wish.timeout = max(0, driver.now.nanoseconds(to: self.deadline))
    driver.step(.readRequested(wish, driver.ticket(for: .request(self))))
  }

  func answer(_ response: Response, in driver: inout EngineDriver) {
    switch response {
    case .readable(let barrier, let end):
      driver.reads.grant(ReadPermit(barrier: barrier, end: end), to: [self])
    // Another node leads, or will soon: the read follows it.
    case .readRefused(.notLeader): driver.reads.add(self)
    case .readRefused(.noQuorum(let heard)): self.fail(.noQuorum(heard: heard))
    default: preconditionFailure("\(response) is not a response to a read")
    }
  }

  func fail(_ error: ReadError) { self.reply.resume(returning: .failure(error)) }

  func stop(_ failure: NodeFailure, isBegun: Bool) { self.fail(.stopped(failure)) }
}

/// The leader's answer to this node's question for its reads, or why there is none.
struct BarrierAnswer: Request {
  /// The number of the question.
  let question: UInt64
  let result: Result<ReadBarrierResponse, TransportError>

  func begin(in driver: inout EngineDriver) { driver.hear(self) }

  func answer(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  /// The reads wait in the driver, which answers them itself.
  func stop(_ failure: NodeFailure, isBegun: Bool) {}
}

/// Another node's question for its reads.
struct BarrierQuestion: PeerRequest {
  let request: ReadBarrierRequest
  /// How long a quorum has to confirm that this node leads.
  let limit: Duration
  let contact: Contact
  let reply: Reply<ReadBarrierResponse, RequestError>

  func input(from sender: Sender, _ ticket: Ticket) -> Input {
    let policy: ReadPolicy = self.request.acceptsLease ? .lease : .readIndex
    return .readRequested(policy.wish(within: self.limit), ticket)
  }

  func answer(in response: Response, of driver: inout EngineDriver) -> ReadBarrierResponse? {
    switch response {
    // The lease held after the question came; that it may end before the answer arrives is no harm.
    case .readable(let barrier, _): .granted(barrier)
    case .readRefused(.notLeader): .notLeader(driver.engine.vote)
    case .readRefused(.noQuorum): .unconfirmed
    default: nil
    }
  }
}
