internal import Raft
internal import RaftCodec

extension RequestError {
  /// The error as a rejection on the wire.
  var rejection: Refusal {
    switch self {
    case .refused(let reason): .contact(reason)
    case .busy: .overloaded
    case .malformed, .unavailable, .interrupted, .stopped: .failed(String(describing: self))
    }
  }
}

extension TransportError {
  /// The error for the sender of a rejected message.
  init(_ rejection: Refusal) {
    self =
      switch rejection {
      case .contact(let reason): .refused(reason)
      case .notMember(let logID): .remote("this node was removed by the membership at \(logID)")
      case .unsupported(let what): .unsupported(what)
      case .overloaded: .remote("it is busy")
      case .failed(let reason): .remote(reason)
      }
  }
}
