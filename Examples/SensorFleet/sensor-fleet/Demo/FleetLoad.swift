import RaftCommandLine
import RaftConcurrency
import SensorFleetModel

/// Clients that send readings until they are stopped, and record the acknowledged ones.
struct FleetLoad: Sendable {
  let source: ReadingSource
  let client: FleetClient
  let ledger: FleetLedger
  /// The number of concurrent batches.
  let clients: Int
  /// How long each client waits between two batches.
  let pause: Duration

  /// Sends until the promise is fulfilled or the source is empty; returns the first error.
  func run(until stop: Promise<Void>) async -> ClientError? {
    await (0..<self.clients).concurrentMap { _ in await self.send(until: stop) }.compactMap(\.self)
      .first
  }

  private func send(until stop: Promise<Void>) async -> ClientError? {
    while stop.current == nil, !Task.isCancelled, let batch = self.source.next() {
      do throws(ClientError) {
        let stored = try await self.client.store(batch)
        let missing = stored.missing
        self.ledger.note(missing.isEmpty ? batch : batch.filter { !missing.contains($0) })
        self.ledger.note(stored.acceptances)
        self.ledger.noteUnknown(missing)
      } catch {
        switch error {
        case .outOfTime: self.ledger.noteUnknown(batch)
        case .notFound, .rejected: return error
        }
      }
      if self.pause > .zero { try? await ContinuousClock().sleep(for: self.pause) }
    }
    return nil
  }
}
