import Raft
import RaftCommandLine
import RaftHTTP
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("Servers that all have new addresses", .realTime, .timeLimit(.minutes(5)))
struct RelocateTests {
  @Test(
    "What is no list of servers with their addresses is rejected",
    arguments: [
      "", "1", "1=a:1", "a=a:1/a:2", "1=a:1/a:2/a:3", "1=a:1/a:0", "1=0.0.0.0:1/a:2",
      "1=a:1/a:2,1=a:3/a:4",
    ])
  func arguments(members: String) throws {
    let words = ["relocate", "--id", "1", "--data", "n1"]
    _ = try Invocation(words + ["--members", "1=a:1/a:2, 2=[::1]:1/b:2"])
    #expect(throws: UsageError.self) { try Invocation(words + ["--members", members]) }
  }

  @Test("They form their cluster again, and lose nothing", .linuxOnly("the address 127.0.0.2"))
  func allMove() async throws {
    try await Program.withCluster { servers, directory in
      let put = ["put", "k", "v", "--cluster", "\(servers.all[0].api)"]
      #expect(try await Program.run(put).ending == .exited(0))
      var moved: [ChildProcess] = []
      let result = await outcome { try await Self.move(servers, in: directory, &moved) }
      for child in moved { await Self.kill(child) }
      try result.get()
    }
  }

  /// All addresses of 127.0.0.0/8 are this machine's.
  private static func moved(_ address: SocketAddress) -> String { "127.0.0.2:\(address.port)" }

  private static func move(
    _ servers: ServerList<NodeID>, in directory: String, _ moved: inout [ChildProcess]
  ) async throws {
    let members = servers.all.map { "\($0.id)=\(Self.moved($0.api))/\(Self.moved($0.raft))" }
      .joined(separator: ",")
    func relocate(_ id: NodeID, _ directory: String) -> [String] {
      ["relocate", "--id", "\(id)", "--data", directory, "--members", members]
    }
    let running = try await Program.run(relocate(1, "\(directory)/node-1"))
    #expect(running.ending == .exited(2))
    #expect(running.errors.contains("stop the server first"))
    await servers.killAll()
    let nowhere = try await Program.run(relocate(1, "\(directory)/node-9"))
    #expect(nowhere.ending == .exited(2))
    #expect(nowhere.errors.contains("there is no server's data"))

    // A mistake is taken back with the addresses that hold.
    let first = "\(directory)/node-1"
    func relocateFirst(to members: String) -> [String] {
      ["relocate", "--id", "1", "--data", first, "--members", members]
    }
    let wrong = try await Program.run(relocateFirst(to: "1=127.0.0.3:1/127.0.0.3:2"))
    #expect(wrong.ending == .exited(0) && FileContent.bytes(of: "\(first)/relocation") != nil)
    let present = "1=\(servers.all[0].api)/\(servers.all[0].raft)"
    let right = try await Program.run(relocateFirst(to: present))
    #expect(right.output == "server 1 knows these addresses already\n")
    #expect(FileContent.bytes(of: "\(first)/relocation") == nil)

    for server in servers.all {
      let data = "\(directory)/node-\(server.id)"
      let reported = try await Program.run(relocate(server.id, data))
      #expect(reported.ending == .exited(0))
      #expect(reported.output.contains("server 3: \(servers.all[2].raft) is now 127.0.0.2:"))
    }
    for server in servers.all {
      let child = try await Program.start(
        [
          "serve", "--id", "\(server.id)", "--api-addr", Self.moved(server.api),
          "--raft-addr", Self.moved(server.raft), "--data", "\(directory)/node-\(server.id)",
        ], in: directory)
      moved.append(child)
      _ = try #require(await child.line(within: .generous))
    }
    let cluster = ["--cluster", Self.moved(servers.all[0].api)]
    let found = try await Program.run(["get", "k"] + cluster)
    #expect(found.ending == .exited(0))
    #expect(found.output == "v\n")
    // The leader responds at an address that the membership has now.
    let isSettled = try await Program.await {
      try await Program.run(["status"] + cluster).ending == .exited(0)
    }
    #expect(isSettled)
    let isForgotten = try await Program.await {
      !servers.all.contains {
        FileContent.bytes(of: "\(directory)/node-\($0.id)/relocation") != nil
      }
    }
    #expect(isForgotten)
  }

  private static func kill(_ child: ChildProcess) async {
    child.signal(9)
    _ = await Task { await child.end(within: .generous) }.value
  }
}
