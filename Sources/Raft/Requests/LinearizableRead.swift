/// A linearizable read on any node: gets a read index, and waits until the machine has applied it.
///
/// A leader confirms its own leadership; any other node requests the index from the leader: see
/// `EngineDriver+Reads.swift`.
struct LinearizableRead: Request {
  /// How the leader may confirm that it leads.
  let options: ReadOptions
  let deadline: Instant
  /// Until when it waits for the machine of a leader, if that is later.
  var end = Instant.distantFuture
  let reply: Reply<ReadPermit, ReadError>

  func begin(in driver: inout EngineDriver) {
    guard driver.engine.isLeader else {
      driver.reads.add(self)
      return
    }
    var options = self.options
    options.timeout = max(0, driver.now.nanoseconds(to: self.deadline))
    driver.step(.readRequested(options, driver.register(for: .request(self))))
  }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    switch response {
    case .readable(let barrier, let end):
      driver.reads.grant(ReadPermit(barrier: barrier, end: end), to: [self])
    // This node has stepped down, so the read is retried at the next leader.
    case .readRejected(.notLeader): driver.reads.add(self)
    case .readRejected(.noQuorum(let responders)): self.fail(.noQuorum(heard: responders))
    default: preconditionFailure("\(response) is not a response to a read")
    }
  }

  func fail(_ error: ReadError) { self.reply.resume(returning: .failure(error)) }

  func stop(_ failure: NodeFailure, isBegun: Bool) { self.fail(.stopped(failure)) }
}

/// The leader's response to this node's read index request, or the transport's error.
struct ReadIndexResult: Request {
  /// The number of the request.
  let batch: UInt64
  let result: Result<ReadBarrierResponse, TransportError>

  func begin(in driver: inout EngineDriver) { driver.receive(self) }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  /// Does nothing: the reads wait in the driver, which fails them itself.
  func stop(_ failure: NodeFailure, isBegun: Bool) {}
}

/// A read index request from another node.
struct ReadIndexPeerRequest: PeerRequest {
  let request: ReadBarrierRequest
  /// How long a quorum has to confirm that this node leads.
  let limit: Duration
  let contact: Contact
  let reply: Reply<ReadBarrierResponse, RequestError>

  func input(from sender: Sender, _ requestID: RequestID) -> Input {
    let policy: ReadPolicy = self.request.acceptsLease ? .lease : .readIndex
    return .readRequested(policy.options(within: self.limit), requestID)
  }

  func response(in response: Response, of driver: inout EngineDriver) -> ReadBarrierResponse? {
    // The sender may not have been told yet that the read index is committed.
    if case .readable = response {
      driver.step(.commitAwaited(at: self.contact.sender, byWriters: false))
    }
    return switch response {
    // The lease held after the request arrived, so it may safely expire before the response does.
    case .readable(let barrier, _): .granted(barrier)
    case .readRejected(.notLeader): .notLeader(driver.engine.vote)
    case .readRejected(.noQuorum): .unconfirmed
    default: nil
    }
  }
}
