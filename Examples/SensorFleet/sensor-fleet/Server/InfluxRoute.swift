import RaftCodec
import RaftHTTP
import RaftJSON

/// A route of InfluxDB's HTTP API, which has its own conventions for tokens and responses.
enum InfluxRoute {
  case v1, v2

  /// The route of a request; `nil` for the fleet's own routes.
  init?(_ request: HTTPRequest) {
    switch request.path {
    case "/write", "/ping": self = .v1
    case "/query" where request.method == .post: self = .v1
    case "/api/v2/write", "/api/v3/write_lp": self = .v2
    default: return nil
    }
  }

  /// The database or bucket of a write; `nil` if it names none, or is not of these routes.
  ///
  /// A retention policy has points of its own in InfluxDB. Unless it is the default one, it is part
  /// of the name, as in the bucket `plant/week`.
  static func database(of request: HTTPRequest) -> String? {
    guard let route = InfluxRoute(request) else { return nil }
    var name: String =
      switch route {
      case .v1: "\(request.queryValue("db") ?? "")/\(request.queryValue("rp") ?? "")"
      case .v2: request.queryValue("bucket") ?? ""
      }
    if let defaultPolicy = ["/", "/autogen"].first(where: name.hasSuffix) {
      name.removeLast(defaultPolicy.count)
    }
    return name.isEmpty ? nil : name
  }

  /// Reads times in the request's precision, which is nanoseconds by default.
  static func times(of request: HTTPRequest) throws(FieldError) -> TimestampReader {
    let word = request.queryValue("precision") ?? ""
    let units: [String: TimestampReader.Unit] = [
      "": .ns, "n": .ns, "ns": .ns, "u": .us, "us": .us, "\u{B5}": .us, "ms": .ms, "s": .s, "m": .s,
      "h": .s,
    ]
    var times = TimestampReader()
    times.unit = units[word]
    times.secondsInUnit = ["m": 60, "h": 3600][word] ?? 1
    guard times.unit != nil else {
      throw FieldError("precision", "it must be one of ns, us, ms, s, m, h, not '\(word)'")
    }
    return times
  }

  /// The request once with each token that it may mean, as a bearer token; a password is a token.
  static func withBearerTokens(_ request: HTTPRequest) -> [HTTPRequest] {
    let words = (request.headers["Authorization"] ?? "").split(separator: " ", maxSplits: 1)
    var token = words.count == 2 ? String(words[1]) : ""
    if words.first?.lowercased() == "basic" {
      token = String(decoding: Base64.bytes(token) ?? [], as: UTF8.self)
    }
    let password = String(token.drop { $0 != ":" }.dropFirst())
    let tokens = [token, password, request.queryValue("p") ?? ""].filter { !$0.isEmpty }
    guard !tokens.isEmpty else { return [request] }
    return tokens.map { token in
      var request = request
      request.headers["Authorization"] = "Bearer \(token)"
      return request
    }
  }

  /// Accepts `CREATE DATABASE`, which clients send before they write, and no other statement.
  static func response(toStatement request: HTTPRequest) -> HTTPResponse {
    let text = request.queryValue("q") ?? HTTPRequest(.get, "/?\(request.text)").queryValue("q")
    guard let text, text.lowercased().hasPrefix("create database "), !text.dropLast().contains(";")
    else { return .text("InfluxQL is not supported: use GET /query?device=NAME\n", .badRequest) }
    return FleetAPI.response { $0.write(["results": [["statement_id": 0]]] as JSON) }
  }

  /// The outcome of a write, with the reason why rows are not confirmed, if there is one.
  static func response(to rows: ReadingBatch, problem: String?) -> HTTPResponse {
    if let problem { return .text(problem, .serviceUnavailable) }
    let errors = rows.rejected.prefix(10).map { "line \($0.row), \($0.field): \($0.problem)" }
    var response: HTTPResponse =
      errors.isEmpty
      ? HTTPResponse(.noContent)
      : .text(
        (rows.parts.isEmpty ? "unable to parse: " : "partial write: ")
          + "\(errors.joined(separator: "; ")) dropped=\(rows.rejectedCount)", .badRequest)
    if rows.leftOutCount > 0 { response.headers["X-Left-Out-Fields"] = "\(rows.leftOutCount)" }
    return response
  }

  /// The response with the fields that clients expect, and its text as JSON if it is an error.
  func translated(_ response: HTTPResponse) -> HTTPResponse {
    var response = response
    response.headers["X-Influxdb-Version"] = "1.8-sensor-fleet"
    response.headers["X-Influxdb-Build"] = "OSS"
    guard response.status.code >= 400 else { return response }
    let codes = [
      400: "invalid", 401: "unauthorized", 403: "forbidden", 404: "not found",
      405: "method not allowed", 413: "request too large", 415: "unsupported media type",
      503: "unavailable",
    ]
    let (code, text) = (codes[response.status.code] ?? "internal error", response.text.trimmed)
    let json: JSON =
      self == .v1 ? ["error": .string(text)] : ["code": .string(code), "message": .string(text)]
    response.body = json.bytes()
    response.headers["Content-Type"] = "application/json"
    if response.status == .serviceUnavailable { response.headers["Retry-After"] = "1" }
    return response
  }
}
