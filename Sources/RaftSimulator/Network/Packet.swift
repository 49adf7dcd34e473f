import RaftEngine

/// A message on its way.
struct Packet: Hashable {
  enum Content: Hashable {
    case append(AppendHeader, ArraySlice<SimulatedEntry>, SentRequest)
    case appendResponse(AppendOutcome, SentRequest)
    case vote(VoteRequest)
    case voteResponse(VoteResponse, under: Vote)
    case preVote(VoteRequest)
    case preVoteResponse(VoteResponse, under: Vote)
    case snapshot(Vote, SimulatedSnapshot, SentRequest)
    case snapshotResponse(Vote, through: LogID, SentRequest)
    case transfer(TransferRequest)
    case transferResponse(TransferResponse, under: Vote)
  }

  let from: NodeID
  /// The run in which the sender asked.
  let fromRun: Int
  let to: NodeID
  /// The run of the receiver that a response is for; 0 for requests, which any run may serve.
  let run: Int
  let content: Content
  /// Who speaks to whom; responses do not state it.
  var contact: Contact?
  /// The incarnation of the sender's data.
  var incarnation: Incarnation?
  /// The packet's index among all that were sent.
  var number = 0

  /// Whether it is an append that carries a membership.
  var hasMembership: Bool {
    guard case .append(_, let entries, _) = self.content else { return false }
    return entries.contains { $0.membership >= 0 }
  }

  /// Whether it is an append that carries entries.
  var hasEntries: Bool {
    if case .append(_, let entries, _) = self.content { return !entries.isEmpty }
    return false
  }
}
