import Foundation
import RaftHTTP

/// A client of all servers: it asks one after the other until it has a response.
actor QueueClient {
  private let servers: [SocketAddress]
  private let http: HTTPClient
  /// The server that responded last.
  private var index = 0

  enum Failure: Error, CustomStringConvertible {
    /// The servers accept no such request.
    case refused(String)
    /// The last failure, after many. The request may have taken effect.
    case noResponse(String)

    var description: String {
      switch self {
      case .refused(let reason): reason
      case .noResponse(let reason): "no server responded in time: \(reason)"
      }
    }
  }

  init(of cluster: Cluster) throws {
    self.servers = cluster.servers
    self.http = HTTPClient(on: try EventLoop.start(named: "client"))
  }

  func send(_ command: JobQueue.Command) async throws -> JobQueue.Response {
    try await self.send(
      HTTPRequest(.post, "/commands", body: [UInt8](try JSONEncoder().encode(command))))
  }

  func jobs() async throws -> [JobQueue.Job] {
    try await self.send(HTTPRequest(.get, "/jobs"))
  }

  private func send<Reply: Decodable>(_ request: HTTPRequest) async throws -> Reply {
    let deadline = ContinuousClock.now + .seconds(30)
    while true {
      let index = self.index
      let failure: String
      do {
        let response = try await self.http.send(
          request, to: self.servers[index], within: .seconds(3))
        switch response.status {
        case .ok: return try JSONDecoder().decode(Reply.self, from: Data(response.body))
        case .badRequest: throw Failure.refused(response.text)
        default: failure = response.text
        }
      } catch let error as HTTPClientError {
        failure = "\(error)"
      }
      guard ContinuousClock.now < deadline else { throw Failure.noResponse(failure) }
      // Another request may have moved on already.
      if self.index == index { self.index = (index + 1) % self.servers.count }
      try await ContinuousClock().sleep(for: .milliseconds(50))
    }
  }
}
