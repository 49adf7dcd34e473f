import Raft
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftStoreTesting

/// A group's log for the store suites; another group writes between its appends.
final class GroupBesideAnother: ForwardingLogStore, SyncingLogStore {
  private let store: SharedStore
  let base: any LogStore
  private let other: GroupLog
  private let term: Guarded<UInt64>

  private init(_ store: SharedStore, term: UInt64) {
    (self.store, self.base, self.other, self.term) = (
      store, store.groups[0], store.groups[1], Guarded(term)
    )
  }

  static func open(on disk: any FileSystem, _ configuration: FileStoreConfiguration) async throws
    -> StorePair
  {
    let store = try await SharedStore.open(
      directory: SharedRun.directory, node: 7, sizeMax: 1, configuration: configuration,
      fileSystem: disk)
    do {
      for group in UInt64(1)...2 where !store.groups.contains(where: { $0.group == group }) {
        _ = try await store.create(group, named: "g", incarnation: store.incarnation)
      }
      let term = try await store.groups[1].load().vote?.term.rawValue ?? 0
      return StorePair(log: Self(store, term: term), snapshots: store.groups[0].snapshots)
    } catch {
      await store.close()
      throw error
    }
  }

  func append(_ entries: EntrySlice, completion: IOCompletion) -> Durability {
    self.term.withLock { term in
      term += 1
      _ = self.other.save(
        Vote(leader: LeaderID(term: Term(term), node: 1), isCommitted: false),
        completion: IOCompletion(io: IOID(sequence: term, vote: .initial, logID: nil)) { _, _ in })
    }
    return self.base.append(entries, completion: completion)
  }

  func close() async {
    await self.base.close()
    await self.store.close()
  }
}
