extension HTTPServer {
  /// The decision about a request whose body has not been read.
  ///
  /// A rejected request does not reach the handler, and its body takes no memory: the server discards
  /// it, sends the response, and closes the connection.
  public enum Screening: Sendable {
    /// The request is handled, within the server's limits.
    case accept
    /// The request is rejected with 413 if its body is longer than this.
    case limit(bodyBytes: Int)
    /// The request is rejected with this response.
    case reject(HTTPResponse)
  }
}
