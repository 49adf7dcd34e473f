import Raft
import RaftCommandLine
import RaftFiles
import RaftHTTP
import RaftPlatform
import RaftServing
import TestPace
import TestServers
import Testing

@testable import raft_kv

#if TLS
import RaftHTTPTransport
#endif

@Suite("The remedies that servers name", .realTime, .timeLimit(.minutes(10)), .serialized)
struct RemedyTests {
  #if SQLite
  private static let stores = ["file", "sqlite"]
  #else
  private static let stores = ["file"]
  #endif

  @Test("After an orderly stop, each server has a snapshot")
  func snapshotAtStop() async throws {
    try await Trio.with(isNumbered: true) { trio in
      for server in trio.servers { try await server.start() }
      try await trio.run("put", "early", "v")
      for server in trio.servers { try await trio.expect(["early"], at: server) }
      try await trio.stop()
      for server in trio.servers {
        let names: [String] = try trio.files.names(in: server.data + "/snapshots")
        #expect(names.contains { $0.hasSuffix(".snapshot") })
      }
    }
  }

  @Test("Neither a removal nor a wrong address costs the majority")
  func leave() async throws {
    try await Trio.withKeys { trio in
      try await trio.run("transfer", "1")
      await trio.servers[2].kill()
      #expect(try await trio.run("leave", "2", ending: 1).contains("too few voters"))
      let unused = try ServerLocation(data: "")
      let join = try await trio.run("join", "2", "\(unused.api)", "\(unused.raft)", ending: 1)
      #expect(join.contains("too few voters"))
      // Earlier clients know this error.
      let text = await trio.ask(trio.servers[0], "/leave", #"{"node_id":2}"#)
      #expect(text.contains("ForwardToLeader") && text.contains(#""reason":"NoQuorum""#))
      try await trio.run("put", "more", "v")
      try await trio.run("leave", "3")
      try await trio.run("leave", "2")
      try await trio.run("put", "more", "w")
    }
  }

  @Test(
    "A corrupt server waits with its data, and heals when the others are started",
    arguments: [true, false])
  func waiting(repairs: Bool) async throws {
    try await Trio.withKeys { trio in
      try await trio.stop()
      let first = trio.servers[0]
      try trio.corrupt("middle", at: first)
      for _ in 1...2 {
        if first.isRunning { try await first.stop(within: .generous) }
        try await first.start(with: repairs ? [] : ["--repair", "off"])
        try await trio.wait(for: repairs ? "Start the other servers" : "start them", at: first)
      }
      #expect(await trio.ask(first, "/livez") == "ok\n")
      if repairs {
        #expect(try await trio.run("status", ending: 1).contains("waits for an intact copy"))
      }
      #expect(access(first.data + ".damaged-1", F_OK) != 0)
      let locked = try await trio.run("recover", "--id", "1", "--data", first.data, ending: 2)
      #expect(locked.contains("stop the server first"))
      for server in trio.servers.dropFirst() { try await server.start() }
      try await trio.expect(["early", "middle", "late"], at: first)
      #expect(first.failures.isEmpty && (access(first.data + ".damaged-1", F_OK) != 0) == repairs)
    }
  }

  #if TLS
  @Test("Servers repair each other under TLS")
  func encrypted() async throws {
    try await Trio.withKeys { trio in
      try await trio.stop()
      let certificates = IssuedCertificates(in: "\(trio.directory)/tls", cluster: "test")
      let keys = ["early", "middle", "late"]
      for (server, key) in zip(trio.servers, keys) {
        try trio.corrupt(key, at: server)
        try certificates.issue(member: UInt64(server.id))
        try await server.start(with: ["--tls", certificates.directory(ofMember: UInt64(server.id))])
      }
      var configuration = HTTPClient.Configuration()
      configuration.security = try certificates.issue(client: "admin")
      try await HTTPClient.with(configuration) { http in
        let secure = Trio(servers: trio.servers, http: http, directory: trio.directory)
        for server in trio.servers {
          try await secure.expect(keys, at: server)
          #expect(server.logLines.contains { $0.contains("fetched from node") })
        }
      }
    }
  }
  #endif

  @Test(
    "Corrupt data is recovered as far as it is intact", arguments: Self.stores,
    TestDepth.cases(["in place", "set aside", "named"], sample: ["set aside"]))
  func salvage(store: String, location: String) async throws {
    try await Trio.withKeys(store: store) { trio in
      try await trio.stop()
      let (first, data) = (trio.servers[0], trio.servers[0].data)
      for server in trio.servers { try trio.corrupt("middle", at: server) }
      if location != "in place" {
        // As earlier releases leave it, with a new empty store.
        try trio.files.rename(data, to: data + ".damaged-1")
        try await first.start()
        try await first.stop(within: .generous)
        #expect(Output.write("", toFile: data + ".rebuilding"))
      }
      if location == "named" { first.data += ".damaged-1" }
      let look = try await trio.recover(first.data)
      #expect(look.contains("corrupt: ") && look.contains("lost: any entries"), "\(look)")
      #expect(access(first.data + ".rebuilding", F_OK) != 0)
      for server in trio.servers { try await server.start() }
      // The database has applied what the log has lost.
      let keys = store == "file" ? ["early"] : ["early", "middle", "late"]
      for server in trio.servers { try await trio.expect(keys, at: server) }
    }
  }

  @Test(
    "A corrupt identity, snapshot or database costs nothing while the log is whole",
    arguments: Self.stores)
  func wholeLog(store: String) async throws {
    try await Trio.withKeys(store: store) { trio in
      let (first, data) = (trio.servers[0], trio.servers[0].data)
      _ = await trio.ask(first, "/trigger/snapshot", "")
      var names: [String] = []
      _ = try await Program.await {
        names = try trio.files.names(in: data + "/snapshots").filter { $0.hasSuffix(".snapshot") }
        return !names.isEmpty
      }
      try await trio.stop()
      for name in ["IDENTITY", store == "file" ? "snapshots/\(names[0])" : "state.sqlite"] {
        #expect(Output.write(String(repeating: "\0", count: 9000), toFile: "\(data)/\(name)"))
      }
      _ = try await trio.recover(data)
      try await first.start()
      try await trio.expect(["early", "middle", "late"], at: first)
    }
  }

  #if SQLite
  @Test(
    "A map that another program has changed after a kill is replaced, and never served",
    .needsPrograms("sqlite3"))
  func otherProgram() async throws {
    try await Trio.withKeys(store: "sqlite") { trio in
      let first = trio.servers[0]
      await first.kill()
      let shell = try await ChildProcess.start(
        "/usr/bin/env", ["sqlite3", first.data + "/state.sqlite", "UPDATE kv SET value = 'w'"],
        standardError: "/dev/null")
      #expect(await shell.end(within: .generous) == .exited(0))
      try await first.start()
      try await trio.expect(["early", "middle", "late"], at: first)
      #expect(access(first.data + "/corrupt.sqlite", F_OK) == 0)
    }
  }
  #endif

  @Test("What an earlier rebuild has left is not taken for the data of an emptied directory")
  func formerEvidence() async throws {
    try await Trio.withKeys(store: "file") { trio in
      let data = trio.servers[0].data
      try await trio.stop()
      try trio.files.rename(data, to: data + ".damaged-1")
      try await trio.servers[0].start()
      try await trio.servers[0].stop(within: .generous)
      let look = try await trio.run("recover", "--id", "1", "--data", data, ending: 1)
      #expect(!look.contains("--last"), "\(look)")
    }
  }

  @Test(
    "An interrupted installation is completed by the next call, also one of release 0.4.0",
    arguments: ["log", "IDENTITY"])
  func interrupted(before last: String) async throws {
    try await Trio.withKeys { trio in
      try await trio.stop()
      let (first, data) = (trio.servers[0], trio.servers[0].data)
      try trio.corrupt("late", at: first)
      _ = try await trio.recover(data)
      try trio.files.createDirectory(data + "/salvage.done")
      for name in [last, "snapshots"] {
        try trio.files.rename("\(data)/\(name)", to: "\(data)/salvage.done/\(name)")
      }
      let again = try await trio.run("recover", "--id", "1", "--data", data, ending: 1)
      #expect(again.contains("start it"))
      try await first.start()
      try await trio.expect(["early", "middle"], at: first)
    }
  }

  @Test("A stale marker does not block a restore, nor a missing or cut backup a rejoin")
  func restore() async throws {
    try await Trio.withKeys { trio in
      let (file, third) = ("\(trio.directory)/backup", trio.servers[2])
      try await trio.run("backup", file)
      try await trio.stop()
      for server in trio.servers {
        try trio.files.removeAll(server.data)
        #expect(Output.write("", toFile: server.data + ".rebuilding"))
      }
      // A marker in the directory is named.
      try trio.files.createDirectory(third.data)
      #expect(Output.write("", toFile: third.data + "/rebuilding"))
      try trio.files.remove(third.data + ".rebuilding")
      for server in trio.servers { try await server.start(with: ["--restore", file]) }
      try await trio.wait(for: "no cluster to rebuild from", at: third)
      #expect(third.logLines.contains { $0.contains("delete \(third.data)/rebuilding") })
      await third.kill()
      try trio.files.remove(third.data + "/rebuilding")
      try await third.start(with: ["--restore", file])
      for server in trio.servers { try await trio.expect(["early", "middle", "late"], at: server) }
      #expect(Output.write("", toFile: file + ".cut"))
      for path in [file, file + ".gone", file + ".cut"] {
        await third.kill()
        try trio.files.removeAll(third.data)
        try await third.start(with: ["--restore", path])
        try await trio.expect(["early", "middle", "late"], at: third)
      }
    }
  }
}

extension Trio {
  fileprivate var files: SystemFileSystem { SystemFileSystem() }

  /// Calls the body with three peers that have all applied the keys `early`, `middle` and `late`.
  ///
  /// Their first stop stores no snapshot, so only their logs have the keys.
  fileprivate static func withKeys(store: String = "file", _ body: (Trio) async throws -> Void)
    async throws
  {
    let withoutSnapshots: [String] = ["--snapshot-after", "0", "--snapshot-after-bytes", "0"]
    try await Trio.with(["--store", store], isNumbered: true) { trio in
      for server in trio.servers { try await server.start(with: withoutSnapshots) }
      for key in ["early", "middle", "late"] { try await trio.run("put", key, "v") }
      for server in trio.servers { try await trio.expect(["early", "middle", "late"], at: server) }
      try await body(trio)
    }
  }

  @discardableResult
  fileprivate func run(_ words: String..., ending: Int32 = 0) async throws -> String {
    let cluster = ["--cluster", self.servers.map { "\($0.api)" }.joined(separator: ",")]
    let outcome = try await Program.run(
      words + (words[0] == "recover" ? [] : cluster),
      within: .generous)
    #expect(outcome.ending == .exited(ending), "\(words): \(outcome.errors)")
    return outcome.output + outcome.errors
  }

  fileprivate func wait(for text: String, at server: ServerProcess<Int>) async throws {
    let isThere = try await Program.await(within: .generous) {
      await self.ask(server, "/readyz").contains(text)
    }
    try #require(isThere, "\(server.logTail)")
  }

  /// Waits until the server is ready, and has exactly these of the three keys.
  fileprivate func expect(_ keys: [String], at server: ServerProcess<Int>) async throws {
    try await self.wait(for: "ok\n", at: server)
    for key in ["early", "middle", "late"] {
      var text = ""
      _ = try await Program.await {
        text = await self.ask(server, "/follower_read", "\"\(key)\"")
        return text.hasPrefix(#"{"Ok""#)
      }
      #expect(text.contains(#""value":"v""#) == keys.contains(key), "\(key): \(text)")
    }
  }

  fileprivate func stop() async throws {
    for server in self.servers { try await server.stop(within: .generous) }
  }

  /// Changes a byte of the entry that sets this key.
  fileprivate func corrupt(_ key: String, at server: ServerProcess<Int>) throws {
    for name in try self.files.names(in: server.data + "/log") where name.hasSuffix(".log") {
      let path = "\(server.data)/log/\(name)"
      try self.files.removeParity(of: path)
      var bytes = try self.files.readFile(at: path)
      guard let range = bytes.firstRange(of: "\"\(key)\"".utf8) else { continue }
      bytes[range.lowerBound + 1] ^= 1
      return try self.files.replaceFile(at: path, with: bytes)
    }
    Issue.record("no entry has the key")
  }

  /// Examines and recovers the first server, and returns the examination.
  fileprivate func recover(_ data: String) async throws -> String {
    let look = try await self.run("recover", "--id", "1", "--data", data)
    let last = try #require(look.split(separator: "--last ").last?.split(separator: " ").first)
    try await self.run(
      "recover", "--id", "1", "--data", data, "--unsafe", "--last", "\(last)", "--reason", "Ann")
    return look
  }
}
