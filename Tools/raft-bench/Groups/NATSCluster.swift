import RaftCommandLine
import RaftHTTP
import RaftPlatform
import RaftServing

/// Three processes of nats-server, in which each stream of JetStream is a Raft group with files.
struct NATSCluster: GroupCluster {
  let servers = ServerList<Int>()
  private let streams: Int

  init(streams: Int, in directory: String) throws {
    guard let program = ServerSystem.path(of: "nats-server") else {
      throw Failure(.unusable, "--peer needs the program nats-server")
    }
    self.streams = streams
    let locations = try (1...3).map { try ServerLocation(data: "\(directory)-\($0)") }
    for (id, location) in zip(1..., locations) {
      let command = [
        "/usr/bin/setpriv", "--pdeathsig", "KILL", program, "--jetstream", "--store_dir",
        location.data,
        "--name", "n\(id)", "--addr", "127.0.0.1", "--port", "\(location.api.port)",
        "--cluster_name",
        "bench", "--cluster", "nats://\(location.raft)", "--routes",
        locations.map { "nats://\($0.raft)" }.joined(separator: ","),
      ]
      self.servers.add(ServerProcess(id, at: location) { _ in command })
    }
  }

  func waitUntilReady(_ server: ServerProcess<Int>) async throws {
    try await self.request([("$JS.API.INFO", "")], at: server, atOnce: 1)
  }

  func createGroups() async throws {
    let requests = (0..<self.streams).map {
      ("$JS.API.STREAM.CREATE.g\($0)", #"{"name":"g\#($0)","storage":"file","num_replicas":3}"#)
    }
    try await self.request(requests, at: self.servers.all[2], atOnce: 16)
  }

  func writeToAll() async throws {
    try await self.request(
      (0..<self.streams).map { ("g\($0)", "x") }, at: self.servers.all[2], atOnce: 1000)
  }

  /// Sends each request until it has a response without an error.
  private func request(
    _ requests: [(subject: String, body: String)], at server: ServerProcess<Int>, atOnce count: Int
  )
    async throws
  {
    let socket = try await self.servers.find("nats-server") { Self.connect(to: server.api.port) }
    defer { close(socket) }
    var text = "CONNECT {\"verbose\":false}\r\nSUB reply.* 1\r\n"
    var (open, sent) = (Set(requests.indices), [Int: ContinuousClock.Instant]())
    var (input, buffer) = ([UInt8](), [UInt8](repeating: 0, count: 1 << 16))
    let deadline = ContinuousClock.now + .seconds(300)
    while !open.isEmpty {
      guard .now < deadline, !Task.isCancelled else {
        throw Failure(.failed, "nats-server does not respond")
      }
      sent = sent.filter {
        open.contains($0.key) && $0.value + .milliseconds(count > 16 ? 250 : 1000) > .now
      }
      for index in open.filter({ sent[$0] == nil }).sorted().prefix(count - sent.count) {
        let (subject, body) = requests[index]
        text += "PUB \(subject) reply.\(index) \(body.utf8.count)\r\n\(body)\r\n"
        sent[index] = .now
      }
      guard write(socket, text, text.utf8.count) == text.utf8.count else { break }
      try await ContinuousClock().sleep(for: .milliseconds(5))
      input += buffer[..<max(0, recv(socket, &buffer, buffer.count, Int32(MSG_DONTWAIT)))]
      // Each response is the line "MSG reply.N …", and a line of JSON.
      let end =
        input.indices.last { input[$0] == 10 && $0 > 1 && input[$0 - 2] == UInt8(ascii: "}") } ?? -1
      let lines = String(decoding: input[..<(end + 1)], as: UTF8.self).split(separator: "\r\n")
      input.removeFirst(end + 1)
      text = lines.contains("PING") ? "PONG\r\n" : ""
      for (head, body) in zip(lines, lines.dropFirst()) where head.hasPrefix("MSG reply.") {
        if !body.contains("\"error\""), let index = Int(head.dropFirst(10).prefix { $0 != " " }) {
          open.remove(index)
        }
      }
    }
    guard open.isEmpty else { throw Failure(.failed, "nats-server closed the connection") }
  }

  /// A blocking socket.
  private static func connect(to port: UInt16) -> Int32? {
    guard let socket = LocalSocket.connecting(to: port) else { return nil }
    _ = fcntl(socket, F_SETFL, 0)
    var first: UInt8 = 0
    if recv(socket, &first, 1, Int32(MSG_PEEK)) == 1 { return socket }
    close(socket)
    return nil
  }
}
