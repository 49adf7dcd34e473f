import Raft
import RaftConcurrency
import RaftSessions

/// The changes of keys with a prefix, one transaction after the other, without a gap.
///
/// Made by ``CoordinationClient/watch(_:since:)``. It asks for changes only while somebody reads, and
/// keeps about a mebibyte of them at most. The servers keep the last 10,000 changes. A reader that falls
/// behind them gets ``Event/gap(revision:)``: it reads the keys again, and goes on reading the watch,
/// which continues from that revision. So does a reader that has seen changes which were lost when the
/// cluster was restored from a backup.
///
/// No event means that nothing has changed: if no server confirms that for 5 seconds, because it is
/// cut off, removed, or without a leader, the watch throws. The watch of a `RaftServer` is woken by
/// the changes that the server applies, and asks for that confirmation once a second. In an idle
/// group of a host it asks nothing while the host reaches the leader and a majority.
///
/// It ends if the task is cancelled. After an error, watch again from the last revision.
public struct ChangeWatch: AsyncSequence, Sendable {
  /// What a reader gets.
  public enum Event: Hashable, Sendable {
    /// The next transaction, with its changes of keys that have the prefix.
    case commit(Coordination.Commit)
    /// Changes through this revision are forgotten, or later ones were lost in a restore.
    case gap(revision: UInt64)
  }

  /// The element type.
  public typealias Element = Event
  let client: CoordinationClient
  let prefix: String
  let revision: UInt64

  /// Begins an iteration.
  public func makeAsyncIterator() -> Iterator {
    Iterator(watch: self, revision: self.revision)
  }

  /// Asks a server, and retries for long enough to outlast an election; `nil` in a cancelled task.
  private func ask(_ query: Coordination.Query) async throws -> Coordination.Answer? {
    let clock = self.client.clock
    var failingSince: Instant?
    while !Task.isCancelled {
      let result = await clock.result(before: clock.now() + .seconds(10)) {
        () -> Result<Coordination.Answer, any Error> in
        do { return .success(try await self.client.read(query)) } catch { return .failure(error) }
      }
      guard !Task.isCancelled else { break }
      switch result {
      case nil: throw CoordinationError.watchTimedOut
      case .success(let response): return response
      case .failure(let error):
        let start = failingSince ?? clock.now()
        guard clock.now() - start < .seconds(5) else { throw error }
        failingSince = start
      }
      await clock.sleep(for: self.client.pause)
    }
    return nil
  }

  /// Waits until there may be changes, or a server has to confirm that there are none.
  private func wait(for commit: Promise<Void>?) async {
    let clock = self.client.clock
    guard let commit, let replica = self.client.replica else {
      return await clock.sleep(for: self.client.pause)
    }
    _ = await commit.race { await replica.waitUntilUnconfirmed(on: clock) }
  }

  /// Reads the changes in order.
  public struct Iterator: AsyncIteratorProtocol {
    let watch: ChangeWatch
    /// Everything through this one was asked for.
    var revision: UInt64
    var commits: ArraySlice<Coordination.Commit> = []

    /// The next element, as soon as there is one; `nil` in a cancelled task.
    ///
    /// - Throws: What the client's reading closure or its node throws;
    ///   ``CoordinationError/watchTimedOut``.
    public mutating func next() async throws -> Event? {
      let client = self.watch.client
      while !Task.isCancelled {
        if let commit = self.commits.popFirst() { return .commit(commit) }
        let query = Coordination.Query.changes(under: self.watch.prefix, since: self.revision)
        let commit = client.replica?.signals.nextCommit()
        guard let response = try await self.watch.ask(query) else { break }
        guard case .changes(let changes) = response else { throw CoordinationError.wrongAnswer }
        switch changes {
        case .tooFarBehind(let revision):
          self.revision = revision
          return .gap(revision: revision)
        case .commits(let commits, let revision):
          if revision == self.revision { await self.watch.wait(for: commit) }
          self.commits = commits[...]
          self.revision = revision
        }
      }
      return nil
    }
  }
}
