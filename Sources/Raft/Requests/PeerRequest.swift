/// A request of another node.
protocol PeerRequest: Request {
  associatedtype Output: Sendable

  /// The message header.
  var contact: Contact { get }
  var reply: Reply<Output, RequestError> { get }

  /// The input for the engine.
  func input(from sender: Sender, _ requestID: RequestID) -> Input

  /// Translates the engine's response; `nil` if the engine rejects the request.
  func response(in response: Response, of driver: inout EngineDriver) -> Output?
}

extension PeerRequest {
  func begin(in driver: inout EngineDriver) {
    if let rejection = driver.rejection(of: self.contact) {
      return self.reject(with: rejection, in: &driver)
    }
    let sender = Sender(
      node: self.contact.sender, cluster: self.contact.cluster,
      incarnation: self.contact.senderIncarnation)
    driver.step(self.input(from: sender, driver.register(for: .request(self))))
  }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    guard let respond = self.response(in: response, of: &driver) else {
      return self.reject(with: RequestError(response), in: &driver)
    }
    self.reply.resume(returning: .success(respond))
  }

  func reject(with error: RequestError, in driver: inout EngineDriver) {
    if self is SnapshotOffer { driver.noteRejection(error, of: self.contact.sender) }
    self.reply.resume(returning: .failure(error))
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) {
    self.reply.resume(returning: .failure(.stopped(failure)))
  }
}

extension RequestError {
  /// Translates the engine's rejection of a message.
  init(_ response: Response) {
    switch response {
    case .rejected(.malformed): self = .malformed
    case .rejected(.busy): self = .busy
    case .rejected(.stopping(let reason)): self = .stopped(.protocolViolated(reason))
    default: preconditionFailure("\(response) is not a response to a message")
    }
  }
}

/// A candidate's vote request or pre-vote.
struct VotePeerRequest: PeerRequest {
  let request: VoteRequest
  let contact: Contact
  let isPreVote: Bool
  let reply: Reply<VoteResponse, RequestError>

  func input(from sender: Sender, _ requestID: RequestID) -> Input {
    self.isPreVote
      ? .preVoteRequested(self.request, from: sender, requestID)
      : .voteRequested(self.request, from: sender, requestID)
  }

  func response(in response: Response, of driver: inout EngineDriver) -> VoteResponse? {
    guard case .vote(var respond) = response else { return nil }
    respond.incarnation = driver.incarnation
    return respond
  }
}

/// A leader's request that this node take over.
struct TransferPeerRequest: PeerRequest {
  let request: TransferRequest
  let contact: Contact
  let reply: Reply<TransferResponse, RequestError>

  func input(from sender: Sender, _ requestID: RequestID) -> Input {
    .transferRequested(self.request, requestID)
  }

  func response(in response: Response, of driver: inout EngineDriver) -> TransferResponse? {
    guard case .transfer(let respond) = response else { return nil }
    return respond
  }
}

/// A leader's offer of a snapshot.
struct SnapshotOffer: PeerRequest {
  let request: SnapshotRequest
  let reply: Reply<SnapshotResponse, RequestError>

  var contact: Contact { self.request.contact }

  func input(from sender: Sender, _ requestID: RequestID) -> Input {
    .snapshotOffered(self.request.vote, self.request.snapshot, from: sender, requestID)
  }

  func response(in response: Response, of driver: inout EngineDriver) -> SnapshotResponse? {
    guard case .snapshot(let vote) = response else { return nil }
    return SnapshotResponse(vote: vote, incarnation: driver.incarnation)
  }
}
