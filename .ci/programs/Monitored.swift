// The servers and hosts of check-monitoring.
import RaftHTTP
import RaftSQLite
import RaftService

struct Mailer: ReplicatedState {
  typealias Effect = String

  /// An older build lacks an operation, and pauses when it meets that.
  static let operations: Operations<Mailer> =
    CommandLine.arguments.contains("old")
    ? ["store": Store.self, "send": Send.self, "forget": Forget.self]
    : ["store": Store.self, "send": Send.self, "forget": Forget.self, "clear": Clear.self]
  var text = ""
}

struct Store: ReplicatedOperation {
  var text: String

  func apply(to mailer: inout Mailer, in step: Step<Mailer>) { mailer.text = self.text }
}

struct Clear: ReplicatedOperation {
  func apply(to mailer: inout Mailer, in step: Step<Mailer>) { mailer.text = "" }
}

struct Send: ReplicatedOperation {
  func apply(to mailer: inout Mailer, in step: Step<Mailer>) { step.perform("letter") }
}

struct Forget: ReplicatedOperation {
  struct Unlisted: ReplicatedOperation {
    func apply(to mailer: inout Mailer, in step: Step<Mailer>) {}
  }

  func apply(to mailer: inout Mailer, in step: Step<Mailer>) {
    step.schedule(Unlisted(), at: step.now)
  }
}

struct ReceiverIsDown: Error {}

@main struct Program {
  /// Usage: `PROGRAM server|host memory|sqlite PEERS ADDRESS API DIRECTORY [old]`.
  static func main() async throws {
    guard CommandLine.arguments[2] == "memory" else {
      return try await Self.serve {
        SQLMachine(in: $0)
      } alongside: { _ in
        while !Task.isCancelled { try await ContinuousClock().sleep(for: .seconds(60)) }
      } write: { path, server in
        try await server.execute("CREATE TABLE IF NOT EXISTS t (x); PRAGMA max_page_count = 20")
        if path == "/fill" { try await server.execute("INSERT INTO t VALUES (zeroblob(500000))") }
      }
    }
    try await Self.serve { _ in
      Mailer()
    } alongside: { server in
      try await server.performEffects { _, _ in throw ReceiverIsDown() }
    } write: { path, server in
      switch path {
      case "/send": try await server.write(Send())
      case "/forget": try await server.write(Forget())
      case "/clear": try await server.write(Clear())
      default:
        let text = String(repeating: "x", count: path == "/fill" ? 300_000 : 10)
        try await server.write(Store(text: text), within: .seconds(3))
      }
    }
  }

  static func serve<Machine: StateMachine>(
    _ machine: @escaping @Sendable (String) -> Machine,
    alongside work: @escaping @Sendable (RaftServer<Machine>) async throws -> Void,
    write: @escaping @Sendable (String, RaftServer<Machine>) async throws -> Void
  ) async throws {
    let words = CommandLine.arguments
    let (peers, directory) = (words[3].split(separator: ",").map(String.init), words[6])
    func listen(
      metrics: @escaping @Sendable () async -> String,
      server: @escaping @Sendable () async throws -> RaftServer<Machine>
    ) async throws -> HTTPServer {
      try await HTTPServer.bind(to: words[5]) { request in
        guard request.path != "/metrics" else { return await .text(metrics()) }
        do { try await write(String(request.path), server()) } catch {
          return .text("\(error)\n", .serviceUnavailable)
        }
        return .text("done\n")
      }
    }
    guard words[1] == "host" else {
      let server = try await RaftServer(
        machine(directory), at: words[4], in: directory, peers: peers
      ) {
        $0.allowsOperators = true
      }
      let port = try await listen(metrics: { await server.prometheusText }, server: { server })
      defer { withExtendedLifetime(port) {} }
      return try await server.runUntilTerminated { try await work(server) }
    }
    let host = try await RaftHost(at: words[4], in: directory, peers: peers) {
      machine($0.directory)
    } configure: {
      $0.server.allowsOperators = true
    }
    host.runOnEachReplica { _, server in try await work(server) }
    let port = try await listen {
      await host.prometheusText
    } server: {
      if (try? await host.group("tenant")) == nil { try await host.createGroup("tenant") }
      return try await host.group("tenant")
    }
    defer { withExtendedLifetime(port) {} }
    try await host.runUntilTerminated()
  }
}
