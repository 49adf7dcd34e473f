import Raft
import RaftCollections
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftService
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("Servers with peers, as processes", .realTime, .timeLimit(.minutes(5)))
struct PeersTests {
  @Test("The node ID is the position among the peers, unless it is given")
  func ids() throws {
    func id(_ words: String...) throws -> NodeID? {
      let common = ["serve", "--api-addr", "b:1", "--peers", "a:2,B:2,c:2", "--store", "memory"]
      guard case .serve(let options) = try Invocation(common + words) else { return nil }
      return options.id
    }
    #expect(try id("--raft-addr", "b:2") == 2)
    #expect(try id("--raft-addr", "0.0.0.0:2", "--advertise-raft-addr", "c:0") == 3)
    #expect(try id("--raft-addr", "b:2", "--id", "7") == 7)
    #expect(try #require(try id("--raft-addr", "d:2")).rawValue >= 1000)
    #expect(throws: UsageError.self) { try id("--raft-addr", "b:0") }
  }

  @Test("Scheduled backups are off unless a directory is given")
  func schedule() throws {
    func schedule(_ words: String...) throws -> BackupSchedule? {
      let common = [
        "serve", "--api-addr", "b:1", "--raft-addr", "b:2", "--id", "1", "--store", "memory",
      ]
      guard case .serve(let options) = try Invocation(common + words) else { return nil }
      return options.autopilot.backups
    }
    #expect(try schedule() == nil)
    #expect(try schedule("--backup-dir", "d") == BackupSchedule(in: "d"))
    #expect(
      try schedule("--backup-dir", "d", "--backup-interval", "60", "--backups-kept", "2")
        == BackupSchedule(in: "d", every: .seconds(60), keeping: 2))
    #expect(throws: UsageError.self) { try schedule("--backups-kept", "2") }
    #expect(throws: UsageError.self) { try schedule("--backup-dir", "") }
    #expect(throws: UsageError.self) { try schedule("--backup-dir", "d", "--backups-kept", "0") }
  }

  @Test("A rolling restart under load fails no write at servers that are ready")
  func rollingRestart() async throws {
    try await Trio.with { trio in
      try await trio.start()
      /// The number of restarts of each server, doubled; it is odd while the server is not ready.
      let phases = Guarded([0, 0, 0])
      let (acknowledged, turnedAway) = (Guarded<[String: String]>([:]), Guarded<[String]>([]))
      let isOver = Promise<Void>()
      try await withThrowingDiscardingTaskGroup { group in
        defer { isOver.fulfill(()) }
        for client in 0..<6 {
          group.addTask {
            for number in 0... {
              guard isOver.current == nil else { return }
              let (index, key) = ((client + number) % 3, "\(client)/\(number)")
              guard case let phase = phases.withLock({ $0[index] }), phase % 2 == 0 else {
                continue
              }
              let response = await trio.set(key, at: trio.servers[index])
              if response.hasPrefix(#"{"Ok":"#) {
                acknowledged.withLock { $0[key] = response }
              } else {
                // Only a closed port may fail a write, and only before it has any effect.
                #expect(
                  phases.withLock { $0[index] } != phase && !response.hasPrefix("{"), "\(response)")
                turnedAway.withLock { $0.append(key) }
              }
            }
          }
        }
        for (index, server) in trio.servers.enumerated() {
          let count = acknowledged.withLock { $0.count } + 20
          try #require(try await Program.await { acknowledged.withLock { $0.count } >= count })
          phases.withLock { $0[index] += 1 }
          try await server.stop(within: .generous)
          try await server.start()
          try await trio.awaitReady(server)
          phases.withLock { $0[index] += 1 }
        }
      }
      var stored: [String: UInt64] = [:]
      let client = KVClient(trio.servers.map(\.api), http: trio.http, timeout: .ample)
      try await client.list(under: Key("")) { stored[$0.key.text] = $0.value.version }
      // A write that was applied twice would have a later version.
      let versions = try acknowledged.withLock { $0 }.mapValues {
        try JSONDocument($0).root["Ok"]["log_id"]["index"].uint64()
      }
      #expect(stored == versions, "turned away: \(turnedAway.withLock { $0 })")
    }
  }

  @Test("A server rejoins by itself after a lost disk and after corruption, and drains on SIGTERM")
  func healing() async throws {
    try await Trio.with(["--transport", "http"]) { trio in
      try await trio.start()
      let (first, third) = (trio.servers[0], trio.servers[2])
      #expect(await trio.ask(first, "/list-nodes").contains(#""data":"\#(third.api)""#))
      #expect(await trio.set("a", at: third).hasPrefix(#"{"Ok":"#))
      for server in trio.servers {
        let isPurged = try await Program.await {
          _ = await trio.ask(server, "/trigger/snapshot", "")
          _ = await trio.ask(server, "/trigger/purge", #"{"through":1000}"#)
          return await trio.ask(server, "/metrics/text").contains("\nraft_log_index_purged ")
        }
        #expect(isPurged)
      }
      for isCorrupt in [false, true] {
        try await third.stop(within: .generous)
        if isCorrupt {
          for name in ["IDENTITY", "log/00000000000000000001.log"] {
            #expect(
              Output.write(String(repeating: "x", count: 200), toFile: "\(third.data)/\(name)"))
          }
        } else {
          third.data += "-new"
        }
        try await third.start(with: isCorrupt ? ["--shutdown-delay", "600000"] : [])
        #expect(await trio.ask(third, "/init", "[]").contains("NotAllowed"))
        try await trio.awaitReady(third)
        #expect(await trio.ask(third, "/follower_read", #""a""#).contains(#""value":"v""#))
      }
      #expect(access("\(third.data).damaged-1", F_OK) == 0)
      #expect(try await Program.await { access("\(third.data).rebuilding", F_OK) != 0 })
      third.child?.signal(SIGTERM)
      #expect(
        try await Program.await { await trio.ask(third, "/readyz").contains("shutting down") })
      #expect(await trio.ask(third, "/livez") == "ok\n")
      #expect(await trio.set("b", at: third).hasPrefix(#"{"Ok":"#))
    }
  }

  @Test("An /init that waits for a majority survives a restart")
  func pendingInit() async throws {
    try await Trio.with { trio in
      let servers = trio.servers.prefix(2).enumerated().map { number, server in
        let location = ServerLocation(api: server.api, raft: server.raft, data: server.data)
        return ServerProcess(number + 1, at: location) { $0.serve(Program.path, id: number + 1) }
      }
      let members = trio.servers.enumerated().map {
        #"[\#($0 + 1),{"raft_addr":"\#($1.raft)","data":"\#($1.api)"}]"#
      }
      let result = await outcome {
        try await servers[0].start()
        let body = "[\(members.joined(separator: ","))]"
        #expect(await trio.ask(servers[0], "/init", body) == #"{"Ok":null}"#)
        #expect(await trio.ask(servers[0], "/init", body).contains("NotAllowed"))
        await servers[0].kill()
        for server in servers { try await server.start() }
        try await trio.awaitReady(servers[1])
      }
      for server in servers { await server.kill() }
      try result.get()
    }
  }

  @Test("A backup starts a new cluster, whose servers ignore it from then on")
  func backup() async throws {
    try await Trio.with { trio in
      try await trio.start()
      #expect(await trio.set("a", at: trio.servers[1]).hasPrefix(#"{"Ok":"#))
      let (file, first) = ("\(trio.directory)/backup", trio.servers[0])
      await first.kill()
      let cluster = trio.servers.map { "\($0.api)" }.joined(separator: ",")
      let taken = try await Program.run(["backup", file, "--cluster", cluster])
      #expect(taken.ending == .exited(0), "\(taken.errors)")
      let nowhere = try await Program.run(["backup", "\(file)/x", "--cluster", cluster])
      #expect(nowhere.ending == .exited(2))
      #expect(await trio.set("b", at: trio.servers[1]).hasPrefix(#"{"Ok":"#))
      for server in trio.servers {
        await server.kill()
        server.data += "-new"
      }
      // A cut file is no corruption of the server's own data.
      #expect(Output.write("", toFile: "\(file).cut"))
      let cut = try await Program.run(
        ServerLocation(data: first.data).serve("", id: 1).dropFirst()
          + ["--peers", "\(first.raft),\(trio.servers[1].raft)", "--restore", "\(file).cut"])
      #expect(cut.ending == .exited(1) && cut.errors.contains("truncated"), "\(cut.errors)")
      try await trio.start(["--restore", file])
      #expect(await trio.set("c", at: first).hasPrefix(#"{"Ok":"#))
      try await first.stop(within: .generous)
      try await first.start(with: ["--restore", file])
      var keys: [String] = []
      try await KVClient(trio.servers.map(\.api), http: trio.http, timeout: .ample)
        .list(under: Key("")) { keys.append($0.key.text) }
      #expect(keys == ["a", "c"])
    }
  }

  #if TLS
  @Test("Probes need no credentials, and a backup does")
  func credentials() async throws {
    try await Trio.with { trio in
      let (server, file) = (trio.servers[0], "\(trio.directory)/access")
      #expect(Output.write("operate token rule\n", toFile: file))
      let certificates = IssuedCertificates(in: "\(trio.directory)/tls", cluster: "test")
      try certificates.issue(member: 1)
      try await server.start(with: [
        "--access", file, "--tls", certificates.directory(ofMember: 1), "--tls-mode", "allow",
      ])
      #expect(await trio.ask(server, "/metrics").hasPrefix("say who you are"))
      #expect(await trio.ask(server, "/backup", "").hasPrefix("say who you are"))
      #expect(await trio.ask(server, "/livez") == "ok\n")
      #expect(
        try await Program.await { await trio.ask(server, "/readyz").contains("waiting for peers") })
    }
  }
  #endif
}
