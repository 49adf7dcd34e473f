import RaftHTTP
import RaftSQLite

/// The routes with which clients send, look up, cancel and retry messages.
struct API {
  var server: RaftServer<Webhooks.Machine>
  var allowed: AllowedReceivers

  func respond(to request: HTTPRequest) async -> HTTPResponse {
    let path: [Substring] = request.path.split(separator: "/")
    do {
      switch (request.method, path.first.flatMap { Int64($0) }, path.dropFirst()) {
      case (.post, nil, _):
        return try await self.send(request)
      case (.get, let id?, []):
        let status: String? = try await self.server.read(Status(id: id))
        return status.map { .text("\($0)\n") } ?? HTTPResponse(.notFound)
      case (.delete, let id?, []):
        let wasPending: Bool = try await self.server.write(Cancel(id: id))
        return wasPending ? HTTPResponse() : .text("not pending\n", .conflict)
      case (.post, let id?, ["retry"]):
        let count: Int = try await self.server.retryGivenUpEffects(name: "\(id)")
        return count > 0 ? HTTPResponse() : .text("not kept as failed\n", .conflict)
      default:
        return .text("use POST /?to=URL, GET /ID, DELETE /ID or POST /ID/retry\n", .badRequest)
      }
    } catch {
      return .text("\(error)\n", HTTPStatus((error as? ClusterError)?.httpStatus ?? 500))
    }
  }

  private func send(_ request: HTTPRequest) async throws -> HTTPResponse {
    guard let target = request.queryValue("to"), let receiver = Receiver(target) else {
      return .text("`to` must be HOST:PORT, or an http or https URL without a user\n", .badRequest)
    }
    if let rejection = self.allowed.rejection(of: receiver) {
      return .text("\(rejection)\n", .forbidden)
    }
    let order: String? = request.queryValue("order")
    guard order == nil || order == "any" else {
      return .text("`order` must be `any`, or be left out\n", .badRequest)
    }
    let isAddress: Bool = (try? SocketAddress(parsing: target)) != nil
    let outgoing = Webhooks.Request(
      url: receiver.url, body: request.body,
      contentType: request.headers["content-type"],
      contentEncoding: request.headers["content-encoding"])
    // Version 1 has named the queue by the client's spelling, and a new message must stay behind those in it.
    let ordered: String = isAddress ? target : "\(receiver.address)"
    let queue: String = order == nil ? ordered : "\(receiver.address)\(Send.unorderedSuffix)"
    let send = Send(receiver: queue, request: outgoing)
    let key: String? = request.headers["idempotency-key"]
    do {
      return try await .text("\(self.server.write(send, key: key))\n")
    } catch let error as ClusterError where [.unsupported, .keyReused].contains(error.kind) {
      // A server of version 1 still runs, or the request was first written in the form of that version.
      guard isAddress, let text = String(validating: request.body, as: UTF8.self) else {
        throw error
      }
      return try await .text("\(self.server.write(Send(receiver: target, body: text), key: key))\n")
    }
  }
}
