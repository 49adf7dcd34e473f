import Foundation
import Raft
import RaftHTTP
import Testing

@testable import keyvalue

@Test("Three servers on real files and sockets lose their leader, and no write")
func failover() async throws {
  let root: String = "\(FileManager.default.temporaryDirectory.path)/keyvalue-\(UUID())"
  defer { try? FileManager.default.removeItem(atPath: root) }
  var servers: [Server] = []
  for id in [1, 2, 3] as [NodeID] {
    servers.append(
      try await Server(
        id: id, raftAddress: "127.0.0.1:0", apiAddress: "127.0.0.1:0", directory: "\(root)/\(id)"))
  }
  try await withThrowingTaskGroup(of: Void.self) { group in
    for server in servers { group.addTask { try await server.run() } }
    try await servers[0].node.bootstrap(
      with: servers.map { Member(id: $0.node.id, address: "\($0.raftPort.address)") })

    let first: Server = try await write(.put(key: "before", value: "1"), among: servers)
    await first.node.shutdown()
    let rest: [Server] = servers.filter { $0.node.id != first.node.id }
    let second: Server = try await write(.put(key: "after", value: "2"), among: rest)

    let end: LogID = try #require(second.node.metrics.committed)
    for server in rest {
      try await server.node.waitUntilApplied(through: end)
      #expect(try await server.node.read(.local) { $0.values } == ["before": "1", "after": "2"])
    }
    group.cancelAll()
  }
}

/// Repeats a change, which is idempotent, until a leader takes it; returns that leader.
private func write(_ change: Change, among servers: [Server]) async throws -> Server {
  let end: ContinuousClock.Instant = .now + .seconds(60)
  while true {
    for server in servers {
      do {
        _ = try await server.node.write(change)
        return server
      } catch {
        guard ContinuousClock.now < end else { throw error }
      }
    }
    try await Task.sleep(for: .milliseconds(50))
  }
}
