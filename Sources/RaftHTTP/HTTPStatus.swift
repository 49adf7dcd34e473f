/// The three-digit status of a response.
public struct HTTPStatus: Hashable, Sendable {
  /// The number, 100 to 599.
  public let code: Int

  /// Creates a status; the number must be from 100 to 599.
  public init(_ code: Int) {
    precondition((100...599).contains(code), "\(code) is not an HTTP status")
    self.code = code
  }

  /// 200: the request succeeded.
  public static let ok = HTTPStatus(200)
  /// 201: a resource was created.
  public static let created = HTTPStatus(201)
  /// 204: the request succeeded; there is no body.
  public static let noContent = HTTPStatus(204)
  /// 304: the client's copy is still valid.
  public static let notModified = HTTPStatus(304)
  /// 307: retry the request at another address.
  public static let temporaryRedirect = HTTPStatus(307)
  /// 400: the request is malformed.
  public static let badRequest = HTTPStatus(400)
  /// 401: the client has not said who it is.
  public static let unauthorized = HTTPStatus(401)
  /// 403: the client lacks the permission.
  public static let forbidden = HTTPStatus(403)
  /// 404: the resource does not exist.
  public static let notFound = HTTPStatus(404)
  /// 405: the resource does not support this method.
  public static let methodNotAllowed = HTTPStatus(405)
  /// 408: the request did not arrive in time.
  public static let requestTimeout = HTTPStatus(408)
  /// 409: the present state does not allow it.
  public static let conflict = HTTPStatus(409)
  /// 413: the body exceeds the server's limit.
  public static let contentTooLarge = HTTPStatus(413)
  /// 414: the request line exceeds the server's limit.
  public static let uriTooLong = HTTPStatus(414)
  /// 415: the body's format is not supported.
  public static let unsupportedMediaType = HTTPStatus(415)
  /// 417: the server does not support the expectation.
  public static let expectationFailed = HTTPStatus(417)
  /// 421: the request is for another server.
  public static let misdirectedRequest = HTTPStatus(421)
  /// 422: the request is well-formed, but cannot be carried out.
  public static let unprocessableContent = HTTPStatus(422)
  /// 426: the client must use another protocol.
  public static let upgradeRequired = HTTPStatus(426)
  /// 429: too many requests.
  public static let tooManyRequests = HTTPStatus(429)
  /// 431: the header fields exceed the server's limits.
  public static let headerFieldsTooLarge = HTTPStatus(431)
  /// 500: the server failed.
  public static let internalServerError = HTTPStatus(500)
  /// 501: the server does not support this.
  public static let notImplemented = HTTPStatus(501)
  /// 502: an upstream server failed.
  public static let badGateway = HTTPStatus(502)
  /// 503: the server is temporarily unable to handle the request.
  public static let serviceUnavailable = HTTPStatus(503)
  /// 504: an upstream server did not respond.
  public static let gatewayTimeout = HTTPStatus(504)
  /// 505: the HTTP version is not supported.
  public static let versionNotSupported = HTTPStatus(505)

  /// The standard phrase for the number.
  public var reason: String {
    HTTPStatus.reasons[self.code] ?? "Status"
  }

  /// Whether a response with this status never has a body.
  var forbidsBody: Bool {
    self.code < 200 || self.code == 204 || self.code == 304
  }

  private static let reasons: [Int: String] = [
    100: "Continue", 200: "OK", 201: "Created", 202: "Accepted", 204: "No Content",
    206: "Partial Content", 301: "Moved Permanently", 302: "Found", 303: "See Other",
    304: "Not Modified", 307: "Temporary Redirect", 308: "Permanent Redirect",
    400: "Bad Request", 401: "Unauthorized", 403: "Forbidden", 404: "Not Found",
    405: "Method Not Allowed", 406: "Not Acceptable", 408: "Request Timeout", 409: "Conflict",
    410: "Gone", 411: "Length Required", 412: "Precondition Failed", 413: "Content Too Large",
    414: "URI Too Long", 415: "Unsupported Media Type", 417: "Expectation Failed",
    421: "Misdirected Request", 422: "Unprocessable Content", 426: "Upgrade Required",
    428: "Precondition Required",
    429: "Too Many Requests", 431: "Request Header Fields Too Large",
    500: "Internal Server Error", 501: "Not Implemented", 502: "Bad Gateway",
    503: "Service Unavailable", 504: "Gateway Timeout", 505: "HTTP Version Not Supported",
  ]
}

extension HTTPStatus: CustomStringConvertible {
  /// The number and its phrase.
  public var description: String { "\(self.code) \(self.reason)" }
}
