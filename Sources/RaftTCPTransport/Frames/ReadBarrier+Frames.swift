internal import Raft
internal import RaftCodec

// In frames, the request is called *read index*, and a response may leave the position out. A
// leader always has one.

extension ReadIndexRequest {
  init(_ request: ReadBarrierRequest) {
    self.init(policy: request.acceptsLease ? .lease : .readIndex)
  }
}

extension ReadBarrierRequest {
  init(_ request: ReadIndexRequest) {
    self.init(acceptsLease: request.policy == .lease)
  }
}

extension ReadIndexReply {
  init(_ response: ReadBarrierResponse) {
    self =
      switch response {
      case .granted(let barrier): .granted(barrier)
      case .notLeader(let vote): .notLeader(vote)
      case .unconfirmed: .unconfirmed
      }
  }
}

extension ReadBarrierResponse {
  init(_ reply: ReadIndexReply) throws(TransportError) {
    switch reply {
    case .granted(let barrier?): self = .granted(barrier)
    case .granted(nil): throw .malformed("a leader without a log")
    case .notLeader(let vote): self = .notLeader(vote)
    case .unconfirmed: self = .unconfirmed
    }
  }
}
