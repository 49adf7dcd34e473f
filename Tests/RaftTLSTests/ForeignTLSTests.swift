#if TLS
import Raft
import RaftCommandLine
import RaftFiles
import RaftHTTP
import RaftHTTPTransport
import RaftMemoryStore
import RaftTLS
import Synchronization
import TestPace
import Testing

/// Sends requests with the program curl, which has a TLS of its own.
final class Curl: HTTPRequestSender {
  private let certificates: String
  private let directory: String
  private let count = Atomic(0)

  init(certificates: String, directory: String) {
    self.certificates = certificates
    self.directory = directory
  }

  func send(
    _ request: HTTPRequest, to address: SocketAddress, within limit: Duration
  ) async throws(HTTPClientError) -> HTTPResponse {
    let number = self.count.add(1, ordering: .relaxed).newValue
    let names = ["body", "head", "response"].map { "\(self.directory)/\(number).\($0)" }
    let files = SystemFileSystem()
    defer { for name in names { try? files.remove(name) } }
    do {
      try files.replaceFile(at: names[0], with: request.body)
      let fields = request.headers.flatMap { ["--header", "\($0.name): \($0.value)"] }
      let child = try await ChildProcess.start(
        "/usr/bin/env",
        [
          "curl",
          "--silent", "--show-error", "--max-time", "\(limit / .seconds(1))", "--cacert",
          "\(self.certificates)/ca.crt", "--cert", "\(self.certificates)/tls.crt", "--key",
          "\(self.certificates)/tls.key", "--request", "\(request.method)", "--data-binary",
          "@\(names[0])", "--dump-header", names[1], "--output", names[2],
          "https://\(address)\(request.target)",
        ] + fields, standardError: "\(self.directory)/errors")
      guard await child.end(within: limit + .seconds(5)) == .exited(0) else {
        throw HTTPClientError.connectionLost(address, reason: "curl failed")
      }
      let head = String(decoding: try files.readFile(at: names[1]), as: UTF8.self)
        .split(separator: "\r\n")
      var response = HTTPResponse(
        HTTPStatus(Int(head[0].split(separator: " ")[1]) ?? 0),
        body: (try? files.readFile(at: names[2])) ?? [])
      for field in head.dropFirst() {
        let parts = field.split(separator: ": ", maxSplits: 1)
        response.headers.append(String(parts[0]), parts.count > 1 ? String(parts[1]) : "")
      }
      return response
    } catch let error as HTTPClientError {
      throw error
    } catch {
      throw .unreachable(address, reason: "\(error)")
    }
  }
}

@Suite("The TLS of others", .needsPrograms("curl"), .realTime, .timeLimit(.minutes(5)))
struct ForeignTLSTests {
  @Test("A cluster replicates over another TLS client, with certificates of both sides")
  func cluster() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-tls-")
    defer { directory.remove() }
    let certificates = try Certificates(in: directory)
    let loop = try EventLoop.start(named: "test-tls")
    var configuration = Configuration()
    configuration.heartbeatInterval = .milliseconds(500).scaled
    // The founder leads at once, and stays the leader however long the processes take.
    configuration.electionTimeoutMin = .seconds(30)
    configuration.electionTimeoutMax = .seconds(60)
    configuration.appendTimeout = .generous
    var nodes: [RaftNode<Sum>] = []
    var members: [Member] = []
    for id in [1, 2, 3] as [UInt64] {
      let own = try certificates.issue(.member(id), as: "\(id)")
      try directory.makeDirectory("curl-\(id)")
      let curl = Curl(certificates: own, directory: "\(directory.path)/curl-\(id)")
      let node = try RaftNode(
        id: NodeID(id), machine: Sum(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(),
        transport: HTTPTransport(sending: curl, for: Sum.self),
        configuration: configuration)
      let handler = RaftHTTPHandler(node)
      var port = HTTPServer.Configuration.raftPort()
      port.security = try .tls(certificates: own)
      let server = try await HTTPServer.bind(to: .loopback(port: 0), on: loop, port) {
        await handler.respond(to: $0)
      }
      nodes.append(node)
      members.append(Member(id: NodeID(id), address: "\(server.address)"))
    }
    try await withThrowingTaskGroup(of: Void.self) { group in
      for node in nodes { group.addTask { try await node.run() } }
      try await nodes[0].bootstrap(with: members)
      try await nodes[0].wait(for: .servingLeader, within: .generous)
      #expect(try await nodes[0].write(20) == 20)
      #expect(try await nodes[0].write(22) == 42)
      group.cancelAll()
    }
    await loop.shutdown()
  }
}
#endif
