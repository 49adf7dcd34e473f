import Raft
import RaftMemoryStore

extension FrozenState {
  /// The content of a snapshot of this state.
  func bytes() async throws -> [UInt8] {
    let writer = try await MemorySnapshotStore().begin(
      SnapshotMeta(lastLogID: LogID(term: 1, node: 1, index: 1), membership: .none))
    try await self.write(to: SnapshotSink(writer))
    let reader = try await writer.commit().read()
    var bytes: [UInt8] = []
    while let piece = try await reader.next() { bytes += piece }
    return bytes
  }
}
