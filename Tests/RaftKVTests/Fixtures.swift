import Raft
import RaftMemoryStore

extension String {
  /// The words of a command line.
  var words: [String] { self.split(separator: " ").map(String.init) }
}

extension ApplyContext {
  /// The context of an entry of the first leader.
  init(at index: UInt64, milliseconds: UInt64 = 0) {
    self.init(
      logID: LogID(term: 1, node: 1, index: LogIndex(index)),
      timestamp: Timestamp(nanoseconds: milliseconds * 1_000_000))
  }
}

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
