internal import Raft
internal import RaftCodec

/// A message to a peer, with the closure that takes the response.
struct PendingRequest {
  /// The message.
  enum Content {
    case append(AppendRequest)
    case message(WireMessage)
    /// No message: the lane reports success as soon as it is connected.
    case nothing
  }

  let contact: Contact
  let content: Content
  /// Called once, on the loop or on the calling thread.
  let response: (Result<WireMessage, LaneFailure>) -> Void
}

/// Why a message got no response.
enum LaneFailure: Error {
  /// The peer does not support frames: the message may be sent as JSON.
  case speaksJSON
  /// The message could not be sent, or its response was lost.
  case failed(TransportError)
}
