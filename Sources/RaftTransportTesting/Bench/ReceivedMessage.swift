internal import Raft
internal import RaftConcurrency
internal import RaftStoreTesting

/// A message that reached a server, with the function that sends its response.
enum ReceivedMessage: Sendable {
  case append(AppendRequest, PendingAnswer<AppendResponse>)
  case vote(VoteRequest, Contact, PendingAnswer<VoteResponse>)
  case preVote(VoteRequest, Contact, PendingAnswer<VoteResponse>)
  case snapshot(SnapshotRequest, PendingAnswer<SnapshotResponse>)
  case transfer(TransferRequest, Contact, PendingAnswer<TransferResponse>)
  case readBarrier(ReadBarrierRequest, Contact, PendingAnswer<ReadBarrierResponse>)

  /// The message; `nil` for the end of a connection.
  init?(_ message: PeerMessage) {
    switch message {
    case .append(let request, let answer): self = .append(request, PendingAnswer(answer))
    case .vote(let request, let contact, let answer):
      self = .vote(request, contact, PendingAnswer(answer))
    case .preVote(let request, let contact, let answer):
      self = .preVote(request, contact, PendingAnswer(answer))
    case .snapshot(let request, let answer): self = .snapshot(request, PendingAnswer(answer))
    case .transfer(let request, let contact, let answer):
      self = .transfer(request, contact, PendingAnswer(answer))
    case .readBarrier(let request, let contact, let answer):
      self = .readBarrier(request, contact, PendingAnswer(answer))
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
    case .append(_, let answer): answer(.failure(error))
    case .vote(_, _, let answer), .preVote(_, _, let answer): answer(.failure(error))
    case .snapshot(_, let answer): answer(.failure(error))
    case .transfer(_, _, let answer): answer(.failure(error))
    case .readBarrier(_, _, let answer): answer(.failure(error))
    }
  }
}

/// The function that responds to a message; only the first call counts.
final class PendingAnswer<Response: Sendable>: Sendable {
  private let send: Guarded<PeerMessage.Answer<Response>?>

  init(_ send: @escaping PeerMessage.Answer<Response>) {
    self.send = Guarded(send)
  }

  func callAsFunction(_ result: Result<Response, RequestError>) {
    self.send.withLock { $0.take() }?(result)
  }
}
