extension HTTPServer {
  /// Serves requests at this `host:port`, on a thread of its own.
  ///
  /// Handlers have no timeout, as those that write to a node need it: only the node knows whether
  /// a command took effect, and it has limits of its own.
  ///
  /// - Throws: `SocketAddressError` if the text is no address, or `SocketError`.
  public static func bind(
    to address: String, handler: @escaping Handler
  ) async throws -> HTTPServer {
    try await self.bind(
      to: SocketAddress(parsing: address), on: EventLoop.start(named: "http"),
      Configuration(handlerTimeout: nil), handler: handler)
  }
}
