import Raft
import RaftCluster

extension RaftServer {
  /// The state of ``ServerOptions/restore``, if this server is empty.
  func seed() async throws(StorageError) -> ClusterSeed? { nil }
}
