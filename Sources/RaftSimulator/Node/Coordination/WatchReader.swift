import Raft
import RaftCoordination

/// A client's watch, and a copy of the keys that is made of what it delivers.
final class WatchReader: @unchecked Sendable {
  private let world: NodeWorld
  private let record: CoordinationRecord
  private let prefix: String
  private var client: CoordinationClient
  private var changes: ChangeWatch.Iterator
  private var position = WatchedChanges.Position()
  private var keys: [String: [UInt8]] = [:]
  /// Whether the keys must be read again, since changes of them are forgotten.
  private var isBehind = false

  init(
    _ prefix: String, by client: CoordinationClient, _ world: NodeWorld,
    _ record: CoordinationRecord
  ) {
    self.prefix = prefix
    self.world = world
    self.record = record
    self.client = client
    self.changes = client.watch(prefix, since: 0).makeAsyncIterator()
  }

  /// Goes on with another client, from the last revision that was read.
  func move(to client: CoordinationClient) {
    self.client = client
    self.changes = client.watch(self.prefix, since: self.position.revision).makeAsyncIterator()
  }

  /// Reads for some virtual nanoseconds.
  func read(for time: Int64) async {
    let reading = Task { await self.read() }
    await self.world.sleep(for: time)
    reading.cancel()
    await reading.value
  }

  /// Reads until it has everything, while nothing is wrong with the servers any more.
  func readToTheEnd() async {
    let deadline = self.world.now + 30_000_000_000
    while self.isBehind || !self.record.changes.isComplete(under: self.prefix, at: self.position) {
      guard self.world.violation == nil else { return }
      guard self.world.now < deadline else {
        self.world.fail(
          Finding(
            .watchedChanges,
            "a watch of \(self.prefix) delivers nothing after \(self.position.revision)"))
        return
      }
      await self.read(for: 100_000_000)
    }
    guard self.keys != self.record.changes.keys(under: self.prefix) else { return }
    self.world.fail(
      Finding(
        .watchedChanges,
        "what a watch of \(self.prefix) delivered does not lead to the present keys"))
  }

  private func read() async {
    while !Task.isCancelled, self.world.violation == nil {
      do {
        if self.isBehind { try await self.readKeys() }
        var changes = self.changes
        guard let event = try await changes.next() else { return }
        self.changes = changes
        try self.take(event)
      } catch let error as Finding {
        self.world.fail(error)
      } catch {
        self.move(to: self.client)
        await self.world.sleep(for: 20_000_000)
      }
    }
  }

  private func take(_ event: ChangeWatch.Event) throws(Finding) {
    try self.record.changes.delivered(event, under: self.prefix, after: &self.position)
    switch event {
    case .commit(let commit):
      self.world.coverage.changesWatched += 1
      for change in commit.changes { self.keys[change.key] = change.value }
    case .gap:
      self.world.coverage.watchGaps += 1
      self.isBehind = true
    }
  }

  private func readKeys() async throws {
    let page = try await self.client.entries(under: self.prefix)
    self.keys = Dictionary(uniqueKeysWithValues: page.entries.map { ($0.key, $0.value) })
    self.isBehind = false
  }
}
