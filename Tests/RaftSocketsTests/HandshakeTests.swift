import Testing

@testable import RaftSockets

/// Connections whose handshakes each take longer than a turn of the loop allows.
private final class SlowHandshakes: ConnectionHandler {
  private(set) var connections: [Connection] = []
  private(set) var mostStepsInOneTurn = 0
  private var stepsInThisTurn = 0

  func accept(_ connection: Connection) {
    connection.handler = self
    connection.pauseReading()
    self.connections.append(connection)
  }

  func connection(_ connection: Connection, didReceive bytes: RawSpan) {
    let channel = EchoingChannel { [loop = connection.loop, weak self] in self?.step(on: loop) }
    bytes.withUnsafeBytes { connection.secure(with: channel, received: $0) }
  }

  private func step(on loop: EventLoop) {
    let end = ContinuousClock.now + .milliseconds(11)
    while ContinuousClock.now < end {}
    self.stepsInThisTurn += 1
    self.mostStepsInOneTurn = max(self.mostStepsInOneTurn, self.stepsInThisTurn)
    loop.deferToEndOfTurn { self.stepsInThisTurn = 0 }
  }
}

/// A server's handshake that sends back what it receives, and never completes.
private final class EchoingChannel: SecureChannel {
  let isServer = true
  let isReady = false
  let peer: PeerIdentity? = nil
  private let step: () -> Void
  private var bytes: [UInt8] = []

  init(step: @escaping () -> Void) { self.step = step }

  func take(_ received: UnsafeRawBufferPointer) { self.bytes += received }
  func encrypt(_ bytes: UnsafeRawBufferPointer) {}
  func sendCloseNotify() {}

  func decrypt(into buffer: UnsafeMutableRawBufferPointer) -> Opening {
    if !self.bytes.isEmpty { self.step() }
    return .nothing
  }

  func takeOutgoing() -> [UInt8] {
    defer { self.bytes = [] }
    return self.bytes
  }
}

@Suite("Handshakes", .timeLimit(.minutes(30)))
struct HandshakeTests {
  /// Runs the body with a server that has eight clients at each port, and does not read yet.
  private func withClients(
    ports: Int = 1, _ body: (LoopConfined<SlowHandshakes>, [AsyncConnection]) async throws -> Void
  ) async throws {
    try await withLoop { loop in
      let server = LoopConfined(SlowHandshakes(), to: loop)
      var clients: [AsyncConnection] = []
      for _ in 0..<ports {
        let listener = try await Listener.bind(to: .loopback(port: 0), on: loop) {
          server.onLoop.accept($0)
        }
        for _ in 0..<8 { clients.append(try await connect(to: listener.address, on: loop)) }
      }
      while try await loop.run({ server.onLoop.connections.count }) < clients.count {}
      try await body(server, clients)
    }
  }

  @Test(
    "Slow handshakes are spread over turns of the loop, each of which serves all ports",
    arguments: [1, 2])
  func spreadOverTurns(ports: Int) async throws {
    try await self.withClients(ports: ports) { server, clients in
      let loop = server.loop
      // The first message arrives on a plain connection, and the second within the handshake.
      for message: UInt8 in [1, 2] {
        for client in clients { try await client.write([message]) }
        try await loop.run { for each in server.onLoop.connections { each.resumeReading() } }
        for client in clients { #expect(try await client.read() == [message]) }
        try await loop.run { for each in server.onLoop.connections { each.pauseReading() } }
        #expect(try await loop.run { server.onLoop.mostStepsInOneTurn } == ports)
      }
    }
  }

  @Test("A client that has already closed its connection gets no handshake")
  func abandoned() async throws {
    try await self.withClients { server, clients in
      let loop = server.loop
      for client in clients { await client.close() }
      while try await loop.run({ server.onLoop.connections.contains { !$0.isStale } }) {}
      try await loop.run {
        let hello: [UInt8] = [1]
        for each in server.onLoop.connections {
          each.resumeReading()
          hello.withUnsafeBytes { server.onLoop.connection(each, didReceive: $0.bytes) }
        }
      }
      #expect(try await loop.run { server.onLoop.mostStepsInOneTurn } == 0)
      #expect(try await loop.run { server.onLoop.connections.count(where: \.isOpen) } == 0)
    }
  }

  @Test("Accepting stops while handshakes fill the turns, and then resumes gradually")
  func accepting() {
    let budget = HandshakeBudget()
    let accepts = [9, 10, 30, 9, 9].enumerated().map { (turn: Int, milliseconds: UInt64) in
      budget.spend(nanoseconds: milliseconds * 1_000_000, in: turn)
      return budget.accepts(in: turn + 1)
    }
    #expect(accepts == [64, 0, 0, 4, 8])
  }
}
