internal import Raft
internal import RaftConcurrency
internal import RaftStoreTesting

/// A message that reached a server, with the function that sends its response.
enum ReceivedMessage: Sendable {
  case append(AppendRequest, PendingResponse<AppendResponse>)
  case vote(VoteRequest, Contact, PendingResponse<VoteResponse>)
  case preVote(VoteRequest, Contact, PendingResponse<VoteResponse>)
  case snapshot(SnapshotRequest, PendingResponse<SnapshotResponse>)
  case transfer(TransferRequest, Contact, PendingResponse<TransferResponse>)
  case readBarrier(ReadBarrierRequest, Contact, PendingResponse<ReadBarrierResponse>)

  /// The message; `nil` for the end of a connection.
  init?(_ message: PeerMessage) {
    switch message {
    case .append(let request, let response): self = .append(request, PendingResponse(response))
    case .vote(let request, let contact, let response):
      self = .vote(request, contact, PendingResponse(response))
    case .preVote(let request, let contact, let response):
      self = .preVote(request, contact, PendingResponse(response))
    case .snapshot(let request, let response): self = .snapshot(request, PendingResponse(response))
    case .transfer(let request, let contact, let response):
      self = .transfer(request, contact, PendingResponse(response))
    case .readBarrier(let request, let contact, let response):
      self = .readBarrier(request, contact, PendingResponse(response))
    case .connectionEnded: return nil
    }
  }

  /// The kind of the message, with an article.
  var kind: String {
    switch self {
    case .append(let request, _): request.entries.isEmpty ? "a heartbeat" : "an append"
    case .vote: "a vote request"
    case .preVote: "a pre-vote request"
    case .snapshot: "a snapshot"
    case .transfer: "a transfer request"
    case .readBarrier: "the question for a read"
    }
  }

  /// The error if another kind of message was expected.
  func unexpected(insteadOf kind: String) -> ExpectationFailure {
    ExpectationFailure(expected: "\(kind) arrives at the peer", found: "\(self.kind) arrives")
  }

  /// Responds with an error, unless a response was sent.
  func fail(_ error: RequestError) {
    switch self {
    case .append(_, let response): response(.failure(error))
    case .vote(_, _, let response), .preVote(_, _, let response): response(.failure(error))
    case .snapshot(_, let response): response(.failure(error))
    case .transfer(_, _, let response): response(.failure(error))
    case .readBarrier(_, _, let response): response(.failure(error))
    }
  }
}

/// The function that responds to a message; only the first call counts.
final class PendingResponse<Response: Sendable>: Sendable {
  private let send: GuardedClosure<PeerMessage.ResponseHandler<Response>?>

  init(_ send: @escaping PeerMessage.ResponseHandler<Response>) {
    self.send = GuardedClosure(send)
  }

  func callAsFunction(_ result: Result<Response, RequestError>) {
    self.send.replace(with: nil)?(result)
  }
}
