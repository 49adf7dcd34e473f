import Raft

/// A way to a peer that takes appends without waiting.
final class SimulatedStream: AppendStreaming, ForwardingConnection {
  private let connection: SimulatedConnection
  private static let limit: Int64 = 400_000_000

  init(connection: SimulatedConnection) {
    self.connection = connection
  }

  var base: any PeerConnection { self.connection }

  func stream(_ request: AppendRequest, reply: AppendReply) {
    self.connection.send(
      request.message, limit: Self.limit, .asSent, self.connection.delivery(of: request),
      reply: { reply($0) })
  }
}
