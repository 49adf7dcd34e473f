import RaftCommandLine
import RaftJSON

/// Writes lines to the cluster, many at once.
struct Loader: Sendable {
  let client: KVClient
  let source: LineSource
  let concurrency: Int
  /// How long each task waits after a write.
  var pause = Duration.zero

  /// Writes all lines; calls the closure for each acknowledged one, on any thread.
  ///
  /// - Throws: ``ClientError`` for the first line that could not be written; the other tasks stop
  ///   then.
  func run(
    whenAcknowledged: @escaping @Sendable (Line, KVClient.Receipt) -> Void
  ) async throws(ClientError) {
    try await runWorkers(count: self.concurrency) { () async throws(ClientError) in
      while !Task.isCancelled, let line = self.source.next() {
        let receipt = try await self.client.write(.set(key: Key(line.key), value: line.text))
        whenAcknowledged(line, receipt)
        if self.pause > .zero { try? await ContinuousClock().sleep(for: self.pause) }
      }
    }
    if Task.isCancelled { throw .cancelled }
  }
}
