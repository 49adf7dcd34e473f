extension HTTPServer {
  /// How much a server does at once.
  ///
  /// What exceeds it is rejected with 503 and `Retry-After` before its handler is called. Clients
  /// share the server: while it is full, an address that uses less than its share is still served,
  /// and so is a connection that was rejected and has waited. So there may be twice as much in
  /// flight for a while.
  public struct LoadLimits: Sendable {
    /// How many requests may be in flight at once; `nil`, the default, for as many as there are
    /// connections.
    public var requests: Int?
    /// Which requests count towards ``requests``; by default all.
    ///
    /// The others are always served. Called on the loop's thread.
    public var isCounted: @Sendable (HTTPRequest) -> Bool = { _ in true }
    /// How many bytes of bodies may be in memory at once: of requests that arrive or are in flight,
    /// and of responses that clients have not read.
    ///
    /// Bodies of up to 16 KiB do not count. One body of the largest accepted size always fits.
    public var bodyBytes = 256 << 20
    /// The response to a request that is rejected; the server adds `Retry-After`.
    public var refusal = HTTPResponse.text(
      "the server is busy, and has done nothing: retry the request later\n", .serviceUnavailable)

    /// Creates the default limits.
    public init() {}
  }
}
