import Foundation
import RaftHTTP
import RaftService

/// Runs one server of the queue until the process gets SIGTERM or Ctrl-C.
func serve(_ number: Int, of cluster: Cluster, in directory: String) async throws {
  let server = try await RaftServer(
    JobQueue(), at: cluster.peers[number - 1], in: directory, peers: cluster.peers)
  try await server.runUntilTerminated {
    try await HTTPServer.bind(to: "\(cluster.servers[number - 1])") {
      await respond($0, by: server)
    }
    .serveUntilCancelled()
  }
}

/// `POST /commands` applies a command, `GET /jobs` lists the jobs; both in JSON.
func respond(_ request: HTTPRequest, by server: RaftServer<JobQueue>) async -> HTTPResponse {
  do {
    switch (request.method, request.path) {
    case (.post, "/commands"):
      let command = try JSONDecoder().decode(JobQueue.Command.self, from: Data(request.body))
      // Workers without a job ask again and again, so a "no" shall need no entry in the log.
      if case .take(let worker, _) = command,
        try await server.read({ $0.next(for: worker, at: SystemClock().timestamp()) == nil })
      {
        return try .json(encoding: JobQueue.Response.empty)
      }
      return try .json(encoding: try await server.write(command))
    case (.get, "/jobs"):
      return try .json(encoding: try await server.read { $0.jobs })
    default:
      return .text("there are POST /commands and GET /jobs\n", .notFound)
    }
  } catch {
    return .text("\(error)\n", HTTPStatus((error as? ClusterError)?.httpStatus ?? 400))
  }
}

extension HTTPResponse {
  static func json(encoding value: some Encodable) throws -> HTTPResponse {
    .json(String(decoding: try JSONEncoder().encode(value), as: UTF8.self))
  }
}
