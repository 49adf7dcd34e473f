import Raft

extension RaftServer {
  /// Handles a request of `raftctl`.
  func respond(toOperator request: ServiceRequest) async throws -> [UInt8]? { nil }
}
