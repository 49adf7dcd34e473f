import RaftConcurrency

/// A transport for a whole server: it also receives at an address, and carries service calls.
///
/// A `RaftServer` or `RaftHost` over it has all its features, such as writes at any server, formation,
/// locks and backups. See `docs/advanced/transports.md`.
public protocol ServerTransport: Transport, ServiceCaller {
  /// Begins to deliver the messages and calls that arrive at this `host:port` to the endpoint.
  ///
  /// It is called at most once. A transport sends and calls whether it serves or not.
  ///
  /// - Returns: The `host:port` at which it listens, with the actual port if port 0 was requested.
  func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String

  /// The executor that runs the node's core; by default threads of the library.
  ///
  /// If it is the event loop of the transport's sockets, a message needs no change of threads.
  var executor: any TaskExecutor { get }

  /// Stops serving, frees the address, and ends the calls in flight with an error.
  ///
  /// It may be called more than once.
  func close() async
}

extension ServerTransport {
  /// Threads of the library, which do not depend on the global pool.
  public var executor: any TaskExecutor { TaskThreads.library }
}
