import Hummingbird
import RaftService

/// The routes of each server.
func makeRouter(for server: RaftServer<Notebook>) -> Router<BasicRequestContext> {
  let router = Router(options: .autoGenerateHeadEndpoints)
  router.add(middleware: ClusterErrors())
  router.get("notes/{name}") { _, context in
    let name = try context.parameters.require("name")
    guard let text = try await server.read({ $0.texts[name] }) else { throw HTTPError(.notFound) }
    return text
  }
  router.put("notes/{name}") { request, context in
    let name = try context.parameters.require("name")
    let body = try await request.body.collect(upTo: 65536)
    try await server.write(SaveNote(name: name, text: String(buffer: body)))
    return HTTPResponse.Status.noContent
  }
  router.get("readyz") { _, _ in
    let probe = await server.readiness
    return EditedResponse(status: .init(code: probe.httpStatus), response: probe.description)
  }
  router.get("metrics") { _, _ in await server.prometheusText }
  return router
}

/// Gives the cluster's errors their statuses.
private struct ClusterErrors: RouterMiddleware {
  func handle(
    _ request: Request, context: BasicRequestContext,
    next: (Request, BasicRequestContext) async throws -> Response
  ) async throws -> Response {
    do { return try await next(request, context) } catch let error as ClusterError {
      throw HTTPError(.init(code: error.httpStatus), message: error.description)
    }
  }
}
