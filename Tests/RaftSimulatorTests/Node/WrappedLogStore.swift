import Raft
import RaftStoreTesting

/// A log store that does what the one below does, but for one planted difference.
final class WrappedLogStore: ForwardingLogStore {
  /// When a write counts as durable.
  enum Reporting {
    case asBelow
    case tooEarly
  }

  let base: any LogStore
  private let reporting: Reporting
  private let beforeLoad: @Sendable () async -> Void

  init(
    _ base: any LogStore, reporting: Reporting = .asBelow,
    beforeLoad: @escaping @Sendable () async -> Void = {}
  ) {
    self.base = base
    self.reporting = reporting
    self.beforeLoad = beforeLoad
  }

  func load() async throws(StorageError) -> StoredLog {
    await self.beforeLoad()
    return try await self.base.load()
  }

  func append(_ entries: EntrySlice, completion: IOCompletion) -> Durability {
    guard case .tooEarly = self.reporting else {
      return self.base.append(entries, completion: completion)
    }
    _ = self.base.append(entries, completion: IOCompletion(io: completion.io) { _, _ in })
    return .flushed
  }
}
