import Foundation
import Hummingbird
import NIOCore
import RaftService

/// The routes of each server.
func makeRouter(for server: RaftServer<Notebook>, behind tokenCheck: TokenCheck) -> Router<
  NotesContext
> {
  let router = Router(context: NotesContext.self, options: .autoGenerateHeadEndpoints)
  router.get("livez") { _, _ in response(to: server.liveness) }
  router.get("readyz") { _, _ in await response(to: server.readiness) }
  router.get("metrics") { _, _ in await server.prometheusText }
  // A middleware applies to the routes that follow it, so the probes and the metrics need no token.
  router.add(middleware: tokenCheck)
  router.add(middleware: ClusterErrors())
  router.get("notes/{name}") { _, context in
    let name = try context.noteName()
    guard let text = try await server.read({ $0.texts[name] }) else { throw HTTPError(.notFound) }
    return text
  }
  router.put("notes/{name}") { request, context in
    let save = try await SaveNote(name: context.noteName(), text: request.text())
    try await server.write(save, key: request.idempotencyKey())
    return HTTPResponse.Status.noContent
  }
  router.post("notes/{name}") { request, context in
    let append = try await AppendLine(name: context.noteName(), line: request.text())
    let length = try await server.write(append, key: request.idempotencyKey())
    return "\(length)\n"
  }
  router.get("events") { request, context in
    try await streamEvents(of: server, for: request, context: context)
  }
  return router
}

private func response(to probe: ProbeResult) -> EditedResponse<String> {
  EditedResponse(status: .init(code: probe.httpStatus), response: probe.description)
}

/// The context of a request, with its connection.
struct NotesContext: RequestContext {
  var coreContext: CoreRequestContextStorage
  let channel: any Channel

  init(source: ApplicationRequestContextSource) {
    self.coreContext = .init(source: source)
    self.channel = source.channel
  }

  fileprivate func noteName() throws -> String {
    guard let name = try self.parameters.require("name").removingPercentEncoding else {
      throw HTTPError(.badRequest, message: "the name is not percent-encoded UTF-8")
    }
    return name
  }
}

extension Request {
  fileprivate func text() async throws -> String {
    let body = try await self.body.collect(upTo: 65536)
    guard let text = String(validating: body.readableBytesView, as: UTF8.self) else {
      throw HTTPError(.badRequest, message: "the text is not UTF-8")
    }
    return text
  }

  /// The header `Idempotency-Key`, whose length `server.write` checks.
  fileprivate func idempotencyKey() throws -> String? {
    guard let key = self.headers[.init("Idempotency-Key")!] else { return nil }
    // The HTTP parser replaces bytes that are not UTF-8, which could make two keys equal.
    guard key.allSatisfy(\.isASCII) else {
      throw HTTPError(.badRequest, message: "the idempotency key is not ASCII")
    }
    return key
  }
}

/// Gives the cluster's errors their statuses.
private struct ClusterErrors: RouterMiddleware {
  func handle(
    _ request: Request, context: NotesContext,
    next: (Request, NotesContext) async throws -> Response
  ) async throws -> Response {
    do { return try await next(request, context) } catch let error as ClusterError {
      throw HTTPError(.init(code: error.httpStatus), message: error.description)
    }
  }
}
