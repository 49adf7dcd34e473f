import Raft

/// A transport that delays all messages to one node, and so its responses too.
struct DelayedTransport: Transport {
  private let direct: any Transport
  private let late: NodeID
  private let delay: Duration

  init(_ direct: any Transport, to late: NodeID, by delay: Duration) {
    self.direct = direct
    self.late = late
    self.delay = delay
  }

  var commandBytesMax: Int? { self.direct.commandBytesMax }

  func connection(to member: Member) -> any PeerConnection {
    let connection = self.direct.connection(to: member)
    guard member.id == self.late, let stream = connection as? any AppendStreaming else {
      return connection
    }
    return DelayedConnection(direct: stream, delay: self.delay)
  }
}

private struct DelayedConnection: AppendStreaming, ForwardingConnection {
  let direct: any AppendStreaming
  let delay: Duration

  var base: any PeerConnection { self.direct }

  func stream(_ request: AppendRequest, reply: AppendReply) {
    Task {
      await self.willSend()
      self.direct.stream(request, reply: reply)
    }
  }

  /// A task that is cancelled waits no longer.
  func willSend() async { try? await ContinuousClock().sleep(for: self.delay) }
}
