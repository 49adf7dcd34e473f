import RaftHTTP
import RaftServing

extension FleetAPI {
  /// Checks the right for a request, and limits its body, before that is read.
  static func authorize(_ request: HTTPRequest, by access: AccessControl?) -> HTTPServer.Screening {
    let influx = InfluxRoute(request)
    let refusals = (influx == nil ? [request] : InfluxRoute.withBearerTokens(request)).map {
      access?.refusal(of: $0, needing: Self.right(for: request))
    }
    var refusal = refusals.compactMap(\.self).max { $0.status.code < $1.status.code }
    if request.path == "/ping" || refusals.contains(where: { $0 == nil }) { refusal = nil }
    if influx != nil, Int(request.headers["Content-Length"] ?? "") ?? 0 > Self.batchBytesMax {
      refusal = refusal ?? Self.tooLong
    }
    if let refusal { return .reject(influx?.translated(refusal) ?? refusal) }
    return switch String(request.path) {
    case _ where Self.right(for: request) == .write: .limit(bodyBytes: Self.batchBytesMax)
    case "/shard/ingest": .limit(bodyBytes: 16 << 20)
    case "/replicate": .accept
    default: .limit(bodyBytes: 64 << 10)
    }
  }

  /// The right that a request needs; those of other servers, and unknown ones, need the highest.
  static func right(for request: HTTPRequest) -> Permission {
    switch String(request.path) {
    case "/ingest", "/write", "/api/v2/write", "/api/v3/write_lp": .write
    case "/", "/query", "/devices", "/status", "/fleet", "/configuration", "/metrics": .read
    default: .operate
    }
  }
}
