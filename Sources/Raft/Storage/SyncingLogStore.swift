import RaftConcurrency

/// A log store whose ``LogStore/load()`` returns only what is durable, also after a process was killed.
///
/// A node needs no write of its own to start on such a store. So a host syncs once for all its groups, and a
/// full disk does not keep a server from starting.
package protocol SyncingLogStore: LogStore {}

extension LogStore {
  /// Saves a vote outside the engine's sequence of writes, and waits until it is durable.
  func saveDurably(_ vote: Vote) async throws(StorageError) {
    let result = Promise<StorageError?>()
    let completion = IOCompletion(io: IOID(sequence: 0, vote: vote, logID: nil)) {
      result.fulfill($1)
    }
    guard self.save(vote, completion: completion) == .pending else { return }
    if let error = await result.value() ?? .storeClosed { throw error }
  }
}
