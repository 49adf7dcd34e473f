import Foundation
import Raft
import RaftConcurrency
import RaftTransportTesting

/// The transport of `Codable` messages, over the least that a network can do: it passes JSON to a function.
///
/// That function ignores its timeout and cancellation, so the transport alone must keep the contract.
struct MessageTransports: TransportFactory {
  typealias Network = Guarded<[String: MessageReceiver]>

  private static let messageBytesMax: Int = 1 << 20

  let commandBytesMax: Int? = 1 << 19
  let reportsEndedConnections: Bool = false

  func makeNetwork() -> Network { Guarded([:]) }

  func removeNetwork(_ network: Network) {}

  func open<Machine: StateMachine>(
    _ node: RaftNode<Machine>, at address: String?, in network: Network
  ) -> TransportDoor {
    let address: String = "node-\(node.id)"
    network.withLock { $0[address] = MessageReceiver(for: node) }
    let transport = MessageTransport(messageBytesMax: Self.messageBytesMax) { request, member, _ in
      guard let receiver = network.withLock({ $0[member.address] }) else {
        throw TransportError.unreachable("nobody listens at \(member.address)")
      }
      let body: Data = try JSONEncoder().encode(request)
      precondition(body.count <= Self.messageBytesMax, "a message of \(body.count) bytes")
      let arrived = try JSONDecoder().decode(TransportRequest.self, from: body)
      let reply: Data = try await Task {
        try JSONEncoder().encode(await receiver.respond(to: arrived))
      }.value
      return try JSONDecoder().decode(TransportResponse.self, from: reply)
    }
    return TransportDoor(address: address, transport: transport) {
      network.withLock { $0[address] = nil }
    }
  }
}
