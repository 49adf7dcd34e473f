import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftPlatform
import TestPace
import Testing

@testable import raft_kv

@Suite("The program as a process", .realTime, .timeLimit(.minutes(5)))
struct ProcessTests {
  @Test("A mistyped option is rejected with a hint and status 64")
  func usage() async throws {
    let outcome = try await Program.run(["serve", "--ip", "1"])
    #expect(
      outcome
        == Program.Outcome(
          ending: .exited(64), output: "",
          errors: """
            raft-kv: unknown option --ip; did you mean --id?
            Try 'raft-kv serve --help'.

            """))
  }

  @Test("Help goes to standard output, with status 0")
  func help() async throws {
    let outcome = try await Program.run(["--help"])
    #expect(
      outcome == Program.Outcome(ending: .exited(0), output: Invocation.help(), errors: ""))
  }

  @Test("A server says where it listens, and shuts down gracefully on a signal")
  func serveAndStop() async throws {
    for signal in [SIGTERM, SIGINT] {
      try await Program.withDirectory { directory in
        let child = try await Program.start(
          Program.serve(3, "--data", "\(directory)/data"), in: directory)
        let line = try #require(await child.line(within: .generous))
        let ready = try JSONDocument(line).root["ready"]
        #expect(try ready["id"].uint64() == 3)
        #expect(try ready["data"].string() == "\(directory)/data")
        #expect(try SocketAddress(parsing: ready["api_addr"].string()).port != 0)
        #expect(try SocketAddress(parsing: ready["raft_addr"].string()).port != 0)
        child.signal(signal)
        #expect(await child.end(within: .generous) == .exited(0))
        #expect(Program.errors(in: directory).hasSuffix("Z info server stopped node=3\n"))
      }
    }
  }

  @Test(
    "Neither port has plain text beyond loopback unless that is chosen", arguments: ["api", "raft"])
  func plainText(port: String) async throws {
    let other: String = port == "api" ? "raft" : "api"
    let words: [String] = [
      "serve", "--id", "1", "--store", "memory", "--\(port)-addr", "0.0.0.0:0",
      "--advertise-\(port)-addr", "127.0.0.1:0", "--\(other)-addr", "127.0.0.1:0",
    ]
    let outcome: Program.Outcome = try await Program.run(words)
    #expect(outcome.ending == .exited(ExitCode.unusable.rawValue))
    #expect(outcome.errors.contains("--tls") && outcome.errors.contains("--allow-plain-text"))
    try await Program.withDirectory { directory in
      let child = try await Program.start(words + ["--allow-plain-text"], in: directory)
      defer { child.signal(SIGKILL) }
      #expect(await child.line(within: .generous)?.contains("ready") == true)
    }
  }

  @Test("With --log-format json, the reason for a failed start is JSON too")
  func jsonLog() async throws {
    try await Program.withDirectory { directory in
      let words = Program.serve(
        3, "--store", "memory", "--tls", "\(directory)/none", "--log-format", "json", "--log-level",
        "error")
      let outcome = try await Program.run(words)
      #expect(outcome.ending == .exited(ExitCode.unusable.rawValue))
      let record = try JSONDocument(outcome.errors).root
      #expect(try record["message"].string() == "server failed")
      #expect(try record["reason"].string().contains("\(directory)/none"))
    }
  }

  @Test("A server that is started to outlive its terminal does")
  func hangup() async throws {
    let line = Program.serve(3, "--store", "memory").joined(separator: " ")
    let child = try await ChildProcess.start(
      "/bin/sh", ["-c", "trap '' HUP; exec \"$0\" \(line)", Program.path],
      standardError: "/dev/null")
    _ = try #require(await child.line(within: .generous))
    child.signal(SIGHUP)
    #expect(await child.end(within: .milliseconds(500)) == nil)
    child.signal(SIGTERM)
    #expect(await child.end(within: .generous) == .exited(0))
  }

  @Test("A flight recording survives SIGKILL, and the next process continues it")
  func recording() async throws {
    try await Program.withDirectory { directory in
      let data = "\(directory)/data"
      var sizes: [Int] = []
      for _ in 0..<2 {
        let child = try await Program.start(Program.serve(3, "--data", data), in: directory)
        _ = try #require(await child.line(within: .generous))
        child.signal(SIGKILL)
        #expect(await child.end(within: .generous) == .killed(signal: SIGKILL))
        let bytes = try #require(FileContent.bytes(of: "\(data)/flight-recording"))
        #expect(bytes.count == 4096 + 8192 * 256)
        #expect(bytes.starts(with: Array("RAFTFREC".utf8)))
        // Records have 256 bytes behind a page of header; the first word is the record's number.
        let records = stride(from: 4096, to: bytes.count, by: 256)
        sizes.append(records.filter { bytes[$0..<$0 + 8].contains { $0 != 0 } }.count)
      }
      #expect(sizes[0] >= 2)
      #expect(sizes[1] >= sizes[0] + 2)
    }
  }

  @Test("A port that is in use is reported in one line, with status 2")
  func portInUse() async throws {
    try await Program.withDirectory { directory in
      let first = try await Program.start(Program.serve(1, "--store", "memory"), in: directory)
      defer { first.signal(SIGKILL) }
      let line = try #require(await first.line(within: .generous))
      let api = try JSONDocument(line).root["ready"]["api_addr"].string()
      for option in ["--api-addr", "--raft-addr"] {
        let other = option == "--api-addr" ? "--raft-addr" : "--api-addr"
        let outcome = try await Program.run(
          ["serve", "--id", "2", "--store", "memory", option, api, other, "127.0.0.1:0"])
        #expect(outcome.ending == .exited(2))
        #expect(
          outcome.errors.drop { $0 != " " }
            == " error server failed node=2 reason=\"\(option): \(api) is already in use: choose another port, or stop the "
            + "process that listens there\"\n")
      }
    }
  }

  @Test(
    "A data directory that belongs to another, is in use or is newer is reported, with status 2")
  func badDirectories() async throws {
    try await Program.withDirectory { directory in
      let data = "\(directory)/data"
      let first = try await Program.start(Program.serve(1, "--data", data), in: directory)
      defer { first.signal(SIGKILL) }
      _ = try #require(await first.line(within: .generous))
      let inUse = try await Program.run(Program.serve(1, "--data", data))
      #expect(inUse.ending == .exited(2))
      #expect(
        inUse.errors.contains("reason=\"the data directory \(data) cannot be used: process "))
      first.signal(SIGTERM)
      #expect(await first.end(within: .generous) == .exited(0))

      let foreign = try await Program.run(Program.serve(2, "--data", data))
      #expect(foreign.ending == .exited(2))
      #expect(foreign.errors.contains("node 1"))

      let identity = try #require(fopen("\(data)/IDENTITY", "r+"))
      fseek(identity, 4, SEEK_SET)
      // A single changed byte would be corrected.
      for _ in 1...2 { fputc(99, identity) }
      fclose(identity)
      let newer = try await Program.run(Program.serve(1, "--data", data))
      #expect(newer.ending == .exited(2))
      #expect(newer.errors.contains("was written by a newer version"))

      let noDirectory = try await Program.run(Program.serve(1, "--data", "\(data)/IDENTITY/x"))
      #expect(noDirectory.ending == .exited(2))
      for outcome in [inUse, foreign, newer, noDirectory] {
        #expect(outcome.errors.split(separator: "\n").count == 1, "\(outcome.errors)")
      }
    }
  }

  @Test("Clients without a server say so with status 1, and an unreadable path with 2")
  func clients() async throws {
    try await Program.withDirectory { directory in
      let server = try await Program.start(Program.serve(1, "--store", "memory"), in: directory)
      let line = try #require(await server.line(within: .generous))
      let api = try JSONDocument(line).root["ready"]["api_addr"].string()
      func expect(_ text: String, from address: String) async throws {
        try await withGrowingLimit(from: .seconds(1)) { limit in
          let seconds = "\(limit.components.seconds)"
          let outcome = try await Program.run([
            "get", "k", "--timeout", seconds, "--cluster", address,
          ])
          #expect(outcome.ending == .exited(1))
          return outcome.errors.contains(text)
        }
      }
      try await expect("last response: \(api) does not lead", from: api)
      server.signal(SIGKILL)
      try await expect("127.0.0.1:1 is unreachable", from: "127.0.0.1:1")
      let path = try await Program.run(["load", "/no/such/path"])
      #expect(
        path
          == Program.Outcome(
            ending: .exited(2), output: "",
            errors: "raft-kv: /no/such/path cannot be read: No such file or directory\n"))
    }
  }

  @Test("A server that was started for a process does not run for another one")
  func wrongParent() async throws {
    let outcome = try await Program.run(Program.serve(1, "--store", "memory", "--parent", "1"))
    #expect(outcome.ending == .exited(1))
    #expect(
      outcome.errors == "raft-kv: process 1, which --parent names, did not start this one\n")
  }
}
