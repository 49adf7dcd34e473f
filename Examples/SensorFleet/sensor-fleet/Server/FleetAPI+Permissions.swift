import RaftHTTP
import RaftServing

extension FleetAPI {
  /// Checks the right for a request, and limits its body, before that is read.
  static func authorize(_ request: HTTPRequest, by access: AccessControl?) -> HTTPServer.Screening {
    let influx = InfluxRoute(request)
    let rejections = (influx == nil ? [request] : InfluxRoute.withBearerTokens(request)).map {
      access?.rejection(of: $0, needing: Self.right(for: request))
    }
    var rejection = rejections.compactMap(\.self).max { $0.status.code < $1.status.code }
    if request.path == "/ping" || rejections.contains(where: { $0 == nil }) { rejection = nil }
    if influx != nil, Int(request.headers["Content-Length"] ?? "") ?? 0 > Self.batchBytesMax {
      rejection = rejection ?? Self.tooLong
    }
    if let rejection { return .reject(influx?.translated(rejection) ?? rejection) }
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
