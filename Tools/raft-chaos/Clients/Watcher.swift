import RaftConcurrency
import RaftHTTP

/// Follows all keys by their changes, at any server: in the end it has what a list shows.
///
/// A lock is never given to another holder before it is free.
final class Watcher: Sendable {
  private struct State {
    var keys: [String: ServerClient.StoredValue] = [:]
    var revision: UInt64 = 0
    var changes = 0
    var gaps = 0
    var findings: [String] = []
  }

  private let client: ServerClient
  private let state = Guarded(State())

  init(client: ServerClient) {
    self.client = client
  }

  /// What was seen, by name.
  var counts: [(effect: String, count: Int)] {
    self.state.withLock { state in
      [("changes watched", state.changes), ("times that a watcher was too far behind", state.gaps)]
    }
  }

  /// Watches until it is cancelled.
  func run() async {
    while !Task.isCancelled { await self.look() }
  }

  /// Takes the next changes of any server.
  private func look() async {
    let revision = self.state.withLock { $0.revision }
    switch await self.client.watch(since: revision, at: self.client.anybody) {
    case .done(let page): self.state.withLock { Self.take(page, into: &$0) }
    case .rejected(let reason) where reason.contains("TooFarBehind"):
      if let (revision, keys) = await self.client.listAll() {
        self.state.withLock { state in
          (state.revision, state.keys) = (revision, keys)
          state.gaps += 1
        }
      }
    default: try? await ContinuousClock().sleep(for: .milliseconds(50))
    }
  }

  private static func take(_ page: KeyPage, into state: inout State) {
    for change in page.entries {
      if change.revision <= state.revision {
        state.findings.append("a watch gave \(change.revision) after \(state.revision)")
      }
      if change.key == RetryingClients.lock, change.found != nil,
        let holder = state.keys[change.key]
      {
        state.findings.append("the lock of \(holder) was given away at \(change.revision)")
      }
      state.keys[change.key] = change.found
      state.changes += 1
    }
    state.revision = page.revision
  }

  /// Watches to the end, when nobody writes any more; returns the violations.
  func finish() async -> [String] {
    let end = ContinuousClock.now.advanced(by: .seconds(30))
    while ContinuousClock.now < end {
      guard let (revision, listed) = await self.client.listAll() else { continue }
      while self.state.withLock({ $0.revision }) < revision, ContinuousClock.now < end {
        await self.look()
      }
      let (seen, watched, findings) = self.state.withLock { ($0.revision, $0.keys, $0.findings) }
      // The lock may have ended meanwhile.
      guard seen == revision else { continue }
      let keys = Set(listed.keys).union(watched.keys).filter { listed[$0] != watched[$0] }
      return findings
        + keys.sorted().prefix(5).map { key in
          "a watcher has \(String(describing: watched[key])) at \(key), and a list "
            + "\(String(describing: listed[key]))"
        }
    }
    return ["a watcher does not reach the end of the changes"]
  }
}
