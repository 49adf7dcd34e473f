import Foundation
import RaftHTTP
import RaftService

/// Runs one server of the queue until the process gets SIGTERM or Ctrl-C.
func serve(_ number: Int, of cluster: Cluster, in folder: String) async throws {
  let member = cluster.members[number - 1]
  let server = try await RaftServer(
    id: member.id, machine: JobQueue(), at: member.address, in: folder)
  let clients = try await HTTPServer.bind(to: "\(cluster.servers[number - 1])") { request in
    await answer(request, by: server.node)
  }
  async let end: Void = server.runUntilTerminated()
  // The same server bootstraps the cluster, when it is started for the first time.
  if number == 1 { try await server.node.bootstrapOnce(with: cluster.members) }
  print("server \(number) listens on \(clients.address)")
  try await end
}

/// `POST /commands` applies a command, `GET /jobs` lists the jobs; both in JSON.
///
/// Status 503 means: ask another server. The command may have taken effect, but a retry is safe.
func answer(_ request: HTTPRequest, by node: RaftNode<JobQueue>) async -> HTTPResponse {
  do {
    switch (request.method, request.path) {
    case (.post, "/commands"):
      let command = try JSONDecoder().decode(JobQueue.Command.self, from: Data(request.body))
      if let fault = command.fault { return .text("\(fault)\n", .badRequest) }
      if case .take(let worker, _) = command {
        // Workers without a job ask again and again, so a "no" shall need no entry in the log. Only the
        // leader says it: it knows the cluster's time, by which leases end.
        try await node.linearizableRead()
        if let now = node.clusterTime, try await node.read({ $0.next(for: worker, at: now) == nil })
        {
          return try .json(encoding: JobQueue.Response.empty)
        }
      }
      return try .json(encoding: try await node.write(command))
    case (.get, "/jobs"):
      return try .json(encoding: try await node.read(.linearizable) { $0.jobs })
    default:
      return .text("there are POST /commands and GET /jobs\n", .notFound)
    }
  } catch let error as DecodingError {
    return .text("\(error)\n", .badRequest)
  } catch {
    return .text("\(error)\n", .serviceUnavailable)
  }
}

extension JobQueue.Command {
  /// Why no server accepts the command; `nil` if there is no reason.
  var fault: String? {
    switch self {
    case .add(let name, let work):
      work.utf8.count <= 1024 ? Self.fault(ofName: name) : "the work has more than 1024 bytes"
    case .take(let worker, _): Self.fault(ofName: worker)
    case .renew, .giveBack, .finish: nil
    }
  }

  /// The results are files with the names of the jobs.
  private static func fault(ofName name: String) -> String? {
    let letters = Set("abcdefghijklmnopqrstuvwxyz0123456789-")
    let isName = 1...64 ~= name.count && name.allSatisfy(letters.contains)
    return isName ? nil : "a name has 1 to 64 small letters, digits and hyphens"
  }
}

extension HTTPResponse {
  static func json(encoding value: some Encodable) throws -> HTTPResponse {
    .json(String(decoding: try JSONEncoder().encode(value), as: UTF8.self))
  }
}
