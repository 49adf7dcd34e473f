import RaftHTTP
import RaftServing

extension FleetAPI {
  /// Checks the right for a request, and limits its body, before that is read.
  static func screen(_ request: HTTPRequest, by access: AccessControl?) -> HTTPServer.Screening {
    if let refusal = access?.refusal(of: request, needing: Self.right(for: request)) {
      return .reject(refusal)
    }
    return switch String(request.path) {
    // A batch must fit into one message to another replica.
    case "/ingest": .limit(bodyBytes: 4 << 20)
    case "/shard/ingest": .limit(bodyBytes: 16 << 20)
    case "/replicate": .accept
    default: .limit(bodyBytes: 64 << 10)
    }
  }

  /// The right that a request needs; those of other servers, and unknown ones, need the highest.
  static func right(for request: HTTPRequest) -> Right {
    switch String(request.path) {
    case "/ingest": .write
    case "/", "/query", "/devices", "/status", "/fleet", "/configuration", "/metrics": .read
    default: .operate
    }
  }
}
