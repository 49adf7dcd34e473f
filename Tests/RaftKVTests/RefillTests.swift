import Raft
import RaftCommandLine
import RaftHTTP
import RaftPlatform
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("Servers that lost what they had confirmed", .realTime, .timeLimit(.minutes(5)))
struct RefillTests {
  @Test("Log reversion is rejected for a server that lost nothing; followers redirect")
  func nothingLost() async throws {
    try await ServerUnderTest.withCluster([1, 2]) { servers in
      let lost = #"{"Err":{"NothingLost":{"node_id":2}}}"#
      #expect(try await servers[0].text("/allow-log-reversion", #"{"node_id":2}"#) == lost)
      let other = try await servers[1].text("/allow-log-reversion", #"{"node_id":2}"#)
      #expect(other.hasPrefix(#"{"Err":{"ForwardToLeader":{"leader_id":1,"#))
      let client = KVClient([servers[1].api], http: servers[1].http, timeout: .ample)
      let error = await #expect(throws: ClientError.self) {
        try await client.allowLogReversion(of: 2)
      }
      #expect(error?.description.contains("\(LogReversionError.nothingLost(2))") == true)
      #expect(try await servers[0].ask("/allow-log-reversion", "2").status == .badRequest)
    }
  }

  @Test("A decision of unknown outcome is not repeated")
  func unknown() async throws {
    try await ScriptedServer.with([[.text("late", .serviceUnavailable)]]) { servers, _, client in
      let error = await #expect(throws: ClientError.self) {
        try await client.allowLogReversion(of: 3)
      }
      guard case .outcomeUnknown? = error else {
        Issue.record("not reported as unknown: \(String(describing: error))")
        return
      }
      #expect(servers[0].requests == [#"/allow-log-reversion {"node_id":3}"#])
    }
  }

  @Test("The subcommand takes a server's number")
  func arguments() throws {
    guard case .refill(let id, _) = try Invocation(["refill", "3"]) else {
      Issue.record("not understood")
      return
    }
    #expect(id == 3)
    #expect(throws: UsageError.self) { try Invocation(["refill", "any"]) }
    #expect(throws: UsageError.self) { try Invocation(["refill"]) }
  }

  @Test(
    "A server that comes back with an older directory is named, and gets what it lost on request")
  func olderDirectory() async throws {
    try await Program.withCluster { servers, directory in
      func run(_ words: String...) async throws -> Program.Outcome {
        try await Program.run(words + servers.clusterOption)
      }
      let id: NodeID = 2
      let server = try #require(servers.server(id))
      let data = "\(directory)/node-\(id)"
      await server.kill()
      try await Program.command("/bin/cp", "-a", data, "\(data)-older")
      try await server.start()
      #expect(try await run("put", "k", "v").ending == .exited(0))
      #expect(try await Program.await { try await servers.lags()[id] == "0" })
      await server.kill()
      try await Program.command("/bin/rm", "-r", data)
      try await Program.command("/bin/mv", "\(data)-older", data)
      try await server.start()

      let fault = "node \(id) is not up to date: the peer lost entries"
      #expect(try await Program.await { try await run("status").output.contains(fault) })
      let refilled = try await run("refill", "\(id)")
      #expect(refilled.ending == .exited(0))
      #expect(refilled.output == "server \(id) may receive the lost entries again\n")
      #expect(try await Program.await { try await servers.lags()[id] == "0" })
      #expect(try await run("status").output.contains("is not up to date") == false)
      #expect(try await run("refill", "\(id)").ending == .exited(1))
    }
  }
}
