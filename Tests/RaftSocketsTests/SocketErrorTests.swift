import RaftPlatform
import Testing

@testable import RaftSockets

@Suite("What is said of sockets that the system rejects")
struct SocketErrorTests {
  @Test(
    "A connection that is not made is not taken for a port that cannot be listened at",
    arguments: [
      (EADDRNOTAVAIL, "127.0.0.1:7 could not be reached: this machine has no local port left"),
      (EACCES, "127.0.0.1:7 could not be reached: this machine does not permit it"),
      (EPERM, "127.0.0.1:7 could not be reached: this machine does not permit it"),
      (ECONNREFUSED, "127.0.0.1:7 refused the connection: no process listens there"),
    ])
  func connecting(_ code: Int32, _ words: String) {
    let error = SocketError.connecting(to: .loopback(port: 7), code)
    #expect(error.description.hasPrefix(words), "\(error)")
  }
}
