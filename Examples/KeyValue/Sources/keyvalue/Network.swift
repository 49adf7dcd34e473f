import Foundation
import Raft
import RaftHTTP

/// The messages between nodes, as JSON over HTTP.
struct Network: Sendable {
  let loop: EventLoop
  let client: HTTPClient

  init() throws {
    self.loop = try EventLoop.start(named: "network")
    self.client = HTTPClient(on: self.loop)
  }

  /// Sends the messages of a node.
  var transport: MessageTransport {
    MessageTransport(messageBytesMax: 4 << 20) { request, member, timeout in
      let post = HTTPRequest(.post, "/raft", body: [UInt8](try JSONEncoder().encode(request)))
      let response: HTTPResponse
      do {
        let address = try SocketAddress(parsing: member.address)
        response = try await self.client.send(post, to: address, within: timeout)
      } catch let error as HTTPClientError where error.delivery == .notSent {
        throw TransportError.unreachable("\(error)")
      }
      guard response.status == .ok else { throw TransportError.remote(response.text) }
      return try JSONDecoder().decode(TransportResponse.self, from: Data(response.body))
    }
  }

  /// Passes the messages that arrive at this address to a node.
  func listen<Machine>(at address: String, for node: RaftNode<Machine>) async throws -> HTTPServer {
    let receiver = MessageReceiver(for: node)
    let configuration = HTTPServer.Configuration(limits: .replication, handlerTimeout: nil)
    return try await HTTPServer.bind(
      to: SocketAddress(parsing: address), on: self.loop, configuration
    ) { post in
      do {
        let request = try JSONDecoder().decode(TransportRequest.self, from: Data(post.body))
        let response: TransportResponse = await receiver.respond(to: request)
        return HTTPResponse(body: [UInt8](try JSONEncoder().encode(response)))
      } catch {
        return .text("\(error)", .badRequest)
      }
    }
  }

  func close() async {
    await self.client.close()
    await self.loop.shutdown()
  }
}
