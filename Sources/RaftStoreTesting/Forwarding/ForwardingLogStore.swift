package import Raft

/// A log store that forwards every call that it does not implement to another store.
///
/// Outlines are not forwarded, so that they see the reads of the conforming store. Nor is a shortage.
package protocol ForwardingLogStore: LogStore {
  /// The store that receives the calls.
  var base: any LogStore { get }

  /// Intercepts each write that has a completion; `body` performs it on the base.
  func write(_ completion: IOCompletion, _ body: (IOCompletion) -> Durability) -> Durability
}

extension ForwardingLogStore {
  package func write(_ completion: IOCompletion, _ body: (IOCompletion) -> Durability) -> Durability
  {
    body(completion)
  }

  package func load() async throws(StorageError) -> StoredLog { try await self.base.load() }

  package func adopt(_ cluster: ClusterID, completion: IOCompletion) -> Durability {
    self.write(completion) { self.base.adopt(cluster, completion: $0) }
  }

  package func save(_ vote: Vote, completion: IOCompletion) -> Durability {
    self.write(completion) { self.base.save(vote, completion: $0) }
  }

  package func append(_ entries: EntrySlice, completion: IOCompletion) -> Durability {
    self.write(completion) { self.base.append(entries, completion: $0) }
  }

  package func truncate(after last: LogID?) { self.base.truncate(after: last) }

  package func purge(through logID: LogID) { self.base.purge(through: logID) }

  package func note(committed: LogID) { self.base.note(committed: committed) }

  package func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) async throws(StorageError) -> [EntrySlice] {
    try await self.base.entries(from: first, through: last, byteLimit: byteLimit)
  }

  package func close() async { await self.base.close() }
}
