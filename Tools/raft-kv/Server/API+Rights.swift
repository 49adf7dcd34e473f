import RaftHTTP
import RaftServing

extension API {
  /// The right that a request needs; unknown ones need the highest.
  static func right(for request: HTTPRequest) -> Permission {
    switch String(request.path) {
    case "/write", "/write_many": .write
    case "/read", "/local_read", "/linearizable_read", "/lease_read", "/follower_read",
      "/get_linearizer", "/metrics", "/metrics/text", "/list-nodes", "/list", "/watch", "/commands":
      .read
    default: .operate
    }
  }
}
