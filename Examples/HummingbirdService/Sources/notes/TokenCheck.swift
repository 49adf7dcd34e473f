import Hummingbird

// The whole module would clash with Hummingbird's `HTTPResponse`.
import class RaftHTTP.HTTPServer

/// Rejects the requests that lack the token in `API_TOKEN`, before their bodies are read.
struct TokenCheck: RouterMiddleware {
  private let token: HTTPServer.Token

  /// Fails if the variable is missing, unless the API listens on loopback.
  init(host: String, port: Int) throws {
    self.token = try HTTPServer.Token(at: .init(host: host, port: UInt16(port)))
  }

  func handle(
    _ request: Request, context: NotesContext,
    next: (Request, NotesContext) async throws -> Response
  ) async throws -> Response {
    guard self.token.admits(authorization: request.headers[.authorization]) else {
      return Response(status: .unauthorized, headers: [.wwwAuthenticate: "Bearer"])
    }
    return try await next(request, context)
  }
}
