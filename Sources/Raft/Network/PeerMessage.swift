/// A message of another server, with the function that responds to it.
package enum PeerMessage: Sendable {
  /// Responds to a message; must be called once.
  package typealias ResponseHandler<Response> = @Sendable (Result<Response, RequestError>) -> Void

  case append(AppendRequest, ResponseHandler<AppendResponse>)
  case vote(VoteRequest, Contact, ResponseHandler<VoteResponse>)
  case preVote(VoteRequest, Contact, ResponseHandler<VoteResponse>)
  case snapshot(SnapshotRequest, ResponseHandler<SnapshotResponse>)
  case transfer(TransferRequest, Contact, ResponseHandler<TransferResponse>)
  case readBarrier(ReadBarrierRequest, Contact, ResponseHandler<ReadBarrierResponse>)
  /// A connection from this peer ended.
  case connectionEnded(NodeID)
}

extension RaftNode {
  /// Hands the messages of other servers to a handler, in the order of their arrival, instead of
  /// running the node; for tests of transports.
  ///
  /// Messages are accepted as soon as this function returns, until the returned task is cancelled.
  package func forwardMessages(
    to handler: @escaping @Sendable (PeerMessage) -> Void
  ) -> Task<Void, Never> {
    let core = self.core
    var batch = Mailbox.Batch()
    _ = core.mailbox.take(into: &batch)
    return Task {
      await withTaskCancellationHandler {
        var batch = Mailbox.Batch()
        while !Task.isCancelled {
          guard core.mailbox.take(into: &batch) else {
            await core.mailbox.wait()
            continue
          }
          for event in batch.events {
            if let message = PeerMessage(event) { handler(message) }
          }
          batch.events.removeAll()
        }
        await core.stop()
      } onCancel: {
        core.post(.stop(.shutdown))
      }
    }
  }
}

extension PeerMessage {
  /// The message in an event; `nil` if it is of another kind.
  fileprivate init?(_ event: Event) {
    switch event {
    case .append(let request, let response):
      self = .append(request, response)
    case .request(let query as VotePeerRequest, _) where query.isPreVote:
      self = .preVote(query.request, query.contact) { query.reply.resume(returning: $0) }
    case .request(let query as VotePeerRequest, _):
      self = .vote(query.request, query.contact) { query.reply.resume(returning: $0) }
    case .request(let offer as SnapshotOffer, _):
      self = .snapshot(offer.request) { offer.reply.resume(returning: $0) }
    case .request(let query as TransferPeerRequest, _):
      self = .transfer(query.request, query.contact) { query.reply.resume(returning: $0) }
    case .request(let query as ReadIndexPeerRequest, _):
      self = .readBarrier(query.request, query.contact) {
        query.reply.resume(returning: $0)
      }
    case .input(.connectionEnded(let peer)):
      self = .connectionEnded(peer)
    default:
      return nil
    }
  }
}
