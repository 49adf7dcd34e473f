import RaftConcurrency

extension SystemThread {
  /// Starts a thread that serves sockets; signals sent to the process are left to other threads.
  ///
  /// - Throws: `SocketError.system` if the system provides no thread.
  static func serving(
    named name: String, _ body: @escaping @Sendable () -> Void
  ) throws(SocketError) -> SystemThread {
    do {
      return try withSignalsBlocked { () throws(ThreadCreationError) in
        try .start(named: name, body)
      }
    } catch {
      throw .system(operation: "start a thread", code: error.errno)
    }
  }
}
