import RaftService

/// Three servers in one process: the leader sends bills until it stops, then another one goes on.
@main struct Main {
  static func main() async throws {
    guard CommandLine.arguments.count == 2 else {
      print("usage: leader-service DIRECTORY, for the data of the servers")
      return
    }
    var servers: [RaftServer<Bills>] = []
    for id in 1...3 {
      servers.append(
        try await RaftServer(
          id: NodeID(UInt64(id)), machine: Bills(), at: "127.0.0.1:\(17100 + id)",
          in: "\(CommandLine.arguments[1])/\(id)"))
    }
    let (sent, sending) = AsyncStream.makeStream(of: NodeID.self)
    try await withThrowingTaskGroup(of: Void.self) { [servers] group in
      for server in servers {
        group.addTask { try await server.run() }
        group.addTask {
          await sendBills(on: server.node) { number in
            print("server \(server.node.id) sends bill \(number)")
            sending.yield(server.node.id)
            try? await Task.sleep(for: .milliseconds(100))
          }
        }
      }
      try await servers[0].node.bootstrapOnce(with: servers.map(\.member))
      var count = 0
      for await id in sent {
        count += 1
        if count == 3, let leader = servers.first(where: { $0.node.id == id }) {
          print("server \(id) stops")
          await leader.shutdown()
        }
        if count == 6 { break }
      }
      group.cancelAll()
      try await group.waitForAll()
    }
  }
}
