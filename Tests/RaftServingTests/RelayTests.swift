import RaftCommandLine
import RaftPlatform
import TestPace
import Testing

@testable import RaftServing

@Suite("Relays between ports", .realTime)
struct RelayTests {
  private static let way = DirectedLink(from: 1, to: 2)
  private static let timeout: Int32 = 30_000

  /// The two ends of a connection, which goes from 1 to 2 through the relay if there is one.
  private static func withConnection(
    through relay: Relay?, _ body: (_ client: Int32, _ server: Int32) throws -> Void
  ) throws {
    defer { relay?.stop() }
    let listener = try LocalSocket.listening()
    defer { close(listener.descriptor) }
    let port = try relay?.listen(for: Self.way, to: listener.port) ?? listener.port
    let client = try #require(LocalSocket.connecting(to: port))
    defer { close(client) }
    try #require(Self.isReady(listener.descriptor) && Self.isReady(client, for: POLLOUT))
    let server = try #require(LocalSocket.accepted(by: listener.descriptor))
    defer { close(server) }
    try body(client, server)
  }

  private static func isReady(
    _ socket: Int32, for event: Int32 = POLLIN, within milliseconds: Int32 = Self.timeout
  ) -> Bool {
    var watched = pollfd(fd: socket, events: Int16(event), revents: 0)
    return poll(&watched, 1, milliseconds) > 0
  }

  @discardableResult
  private static func put(_ bytes: some Collection<UInt8>, into socket: Int32) -> Int {
    max(0, send(socket, Array(bytes), bytes.count, Int32(RAFT_SEND)))
  }

  /// The next bytes: none at the end of the stream, and `nil` if nothing comes in time.
  private static func take(from socket: Int32, within limit: Int32 = Self.timeout) -> [UInt8]? {
    guard Self.isReady(socket, within: limit) else { return nil }
    return [UInt8](unsafeUninitializedCapacity: 1 << 16) { buffer, count in
      count = max(0, recv(socket, buffer.baseAddress, 1 << 16, 0))
    }
  }

  @Test(
    "What is sent on a way that is cut is held back and arrives later; other ways are left alone",
    arguments: [true, false])
  func holding(_ isForward: Bool) throws {
    let relay = try Relay()
    try Self.withConnection(through: relay) { client, server in
      let (near, far) = isForward ? (client, server) : (server, client)
      relay.hold([
        isForward ? Self.way : DirectedLink(from: 2, to: 1), DirectedLink(from: 1, to: 3),
      ])
      Self.put([5], into: near)
      Self.put([7], into: far)
      #expect(Self.take(from: near) == [7])
      #expect(Self.take(from: far, within: 100) == nil)
      relay.hold([])
      #expect(Self.take(from: far) == [5])
    }
  }

  @Test("Each direction takes at least half of the round trip, and so does the end of a stream")
  func delay() throws {
    try Self.withConnection(through: Relay(delay: LinkDelay(roundTrip: 21))) { client, server in
      for (near, far, bytes) in [
        (client, server, [UInt8(1)]), (server, client, [2]), (client, server, []),
      ] {
        let start = raft_monotonic_time()
        if bytes.isEmpty { shutdown(near, Int32(SHUT_WR)) } else { Self.put(bytes, into: near) }
        #expect(Self.take(from: far) == bytes)
        #expect(raft_monotonic_time() - start >= 10_500_000)
      }
    }
  }

  @Test("With jitter and a late reader, all bytes arrive in order before the end of the stream")
  func order() throws {
    let relay = try Relay(delay: LinkDelay(roundTrip: 1, jitter: 3))
    try Self.withConnection(through: relay) { client, server in
      let block = (0..<65_521).map { UInt8(truncatingIfNeeded: $0 % 251) }
      var (sent, received): ([UInt8], [UInt8]) = ([], [])
      // Until all buffers are full, so that the relay has to write parts of its pieces.
      while sent.count < 256 << 20, Self.isReady(client, for: POLLOUT, within: 50) {
        sent += block[..<Self.put(block, into: client)]
      }
      #expect(sent.count < 256 << 20, "the relay takes bytes without a bound")
      shutdown(client, Int32(SHUT_WR))
      while case let bytes = try #require(Self.take(from: server)), !bytes.isEmpty {
        received += bytes
      }
      let isEqual = received.count == sent.count && memcmp(received, sent, sent.count) == 0
      #expect(isEqual)
    }
  }

  @Test("Bytes are due within the jitter, to the nanosecond, and are not written earlier")
  func dueTimes() throws {
    try Self.withConnection(through: nil) { client, server in
      let delay = LinkDelay(roundTrip: 3, jitter: 1)
      var flow = RelayFlow(Self.way, from: server, to: server, delay: delay)
      var (buffer, times) = ([UInt8](repeating: 0, count: 8), Set<UInt64>())
      for byte in UInt8(0)..<20 {
        Self.put([byte], into: client)
        try #require(Self.isReady(server))
        flow.receive(through: &buffer, at: 0)
        let due = try #require(flow.nextDue)
        times.insert(due)
        flow.deliver(at: due - 1)
        #expect(flow.cost > 0)
        flow.deliver(at: due)
        #expect(flow.cost == 0 && Self.take(from: client) == [byte])
      }
      #expect(times.count > 1 && times.allSatisfy { (1_500_000...2_000_000).contains($0) })
    }
  }

  @Test("A connection to a port at which nothing listens ends")
  func rejection() throws {
    let relay = try Relay(delay: LinkDelay(roundTrip: 2))
    defer { relay.stop() }
    let closed = try LocalSocket.listening()
    close(closed.descriptor)
    let port = try relay.listen(for: Self.way, to: closed.port)
    let client = try #require(LocalSocket.connecting(to: port))
    defer { close(client) }
    #expect(Self.take(from: client) == [])
  }
}
