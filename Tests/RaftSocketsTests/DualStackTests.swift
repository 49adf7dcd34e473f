import RaftPlatform
import TestPace
import Testing

@testable import RaftSockets

@Suite("Listening at [::]", .realTime, .timeLimit(.minutes(5)))
struct DualStackTests {
  // Without the socket option, this fails only where net.ipv6.bindv6only is 1.
  @Test("Clients connect over IPv4, and over IPv6 if the machine has it")
  func bothFamilies() async throws {
    try await withLoop { loop in
      var hosts: [String] = ["127.0.0.1"]
      let loopback = try SocketAddress(parsing: "[::1]:0")
      if let trial = try? await Listener.bind(to: loopback, on: loop, accepting: serveEcho) {
        await trial.close()
        hosts.append("::1")
      }
      let all = try SocketAddress(parsing: "[::]:0")
      let listener = try await Listener.bind(to: all, on: loop, accepting: serveEcho)
      for host in hosts {
        let target = try SocketAddress(host: host, port: listener.address.port)
        let connection = try await connect(to: target, on: loop)
        try await connection.write([1, 2, 3])
        await connection.finishWriting()
        #expect(try await readAll(connection) == [1, 2, 3])
      }
    }
  }

  @Test("A system without IPv6 listens at all addresses of IPv4 instead")
  func withoutIPv6() throws {
    let all = try SocketAddress(parsing: "[::]:0")
    let descriptor: Int32 = try SystemSocket.listen(at: all, backlog: 1, hasIPv6: { false })
    defer { close(descriptor) }
    #expect(SystemSocket.localAddress(of: descriptor)?.host == "0.0.0.0")
  }
}
