import Raft
import RaftCodec
import RaftSockets
import TestNetwork
import TestPace
import Testing

@testable import RaftTCPTransport

/// Bad input at a raft port: the connection ends with a reason, and the cluster beside it lives on.
@Suite("What a raft port makes of bad input", .realTime, .serialized, .timeLimit(.minutes(5)))
struct PortTests {
  /// Runs the body beside a cluster of two, which must work afterwards.
  private static func besideCluster(
    over change: @Sendable (inout TCPTransport.Configuration) -> Void = { _ in },
    _ body: (RaftServer) async throws -> Void
  ) async throws {
    // Bad input may keep the second server busy, which must not cost the first one its leadership.
    var configuration = RaftServer.configuration
    configuration.electionTimeoutMin = .seconds(40)
    configuration.electionTimeoutMax = .seconds(60)
    try await withServers(2, configuration) {
      $0 == 2 ? change(&$1) : ()
    } _: { servers in
      let leader = try await found(servers)
      _ = try await leader.write("before")
      try await body(servers[1])
      #expect(try await leader.write("after") == 2)
      #expect(servers.allSatisfy { $0.node.metrics.failure == nil })
    }
  }

  /// What is sent, and the reason that the port then states.
  struct Broken: CustomTestStringConvertible, Sendable {
    let testDescription: String
    let bytes: [UInt8]
    let reason: String

    static let all = [
      Broken(
        testDescription: "garbage",
        bytes: Array("GET / HTTP/1.1\r\n\r\n and so on and on".utf8),
        reason: "it sent an invalid message: a frame at byte 0"),
      Broken(
        testDescription: "a corrupt header", bytes: RawFrame.corrupt(at: 9), reason: "checksum"),
      Broken(
        testDescription: "a corrupt body", bytes: RawFrame.corrupt(at: 40), reason: "checksum"),
      Broken(
        testDescription: "a newer frame", bytes: RawFrame.changed(4, to: 2), reason: "version 2"),
      Broken(
        testDescription: "a body of 4 GB", bytes: RawFrame.changed(19, to: 0xFF),
        reason: "more than the 67108864"),
    ]
  }

  @Test("What is no message ends the connection", arguments: Broken.all)
  func broken(_ input: Broken) async throws {
    try await Self.besideCluster { server in
      let before = server.transport.troubleCount
      let peer = try await RawPeer(speakingFramesTo: server)
      try await peer.connection.write(input.bytes)
      let line = await server.lines.next(with: "node 1 at 127.0.0.1:")
      #expect(line?.contains(input.reason) == true, "\(line ?? "")")
      await peer.waitForEnd()
      #expect(server.transport.troubleCount == before + 1)
      await peer.connection.close()
    }
  }

  @Test("A frame that is cut ends with its connection")
  func cut() async throws {
    try await Self.besideCluster { server in
      for count in [3, FrameHeader.size, FrameHeader.size + 5] {
        let peer = try await RawPeer(speakingFramesTo: server)
        try await peer.connection.write(Array(RawFrame.bytes().prefix(count)))
        // One end alone is closed: the port closes the other.
        await peer.connection.finishWriting()
        await peer.waitForEnd()
        await server.lines.next(with: "it ended within a message")
        await peer.connection.close()
      }
    }
  }

  @Test("Unfinished frames share a budget, beyond which a connection is closed")
  func unfinished() async throws {
    try await withServers(1) { servers in
      var peers: [RawPeer] = []
      // Each header announces 48 MiB, of which the first is allocated at once.
      for _ in 0..<140 {
        let peer = try await RawPeer(speakingFramesTo: servers[0])
        try await peer.connection.write(RawFrame.changed(19, to: 3))
        peers.append(peer)
      }
      #expect(await servers[0].lines.next(with: "it ended within a message") != nil)
      for peer in peers { await peer.connection.close() }
    }
  }

  @Test("A newer protocol and unknown messages are rejected, and the connection goes on")
  func newer() async throws {
    try await Self.besideCluster { server in
      let peer = try await RawPeer(speakingFramesTo: server)
      var contact = Sample.contact
      contact.protocolVersion = 2
      try await peer.connection.write(RawFrame.bytes(.snapshotProgress(0), contact))
      #expect(
        try await peer.nextMessage()
          == .refusal(.contact(.unknownProtocol(version: 2, newestKnown: 1))))
      await server.lines.next(with: "it sent an unknown message")
      try await peer.connection.write(RawFrame.changed(5, to: 200))
      guard case .refusal(.unsupported)? = try await peer.nextMessage() else {
        Issue.record("a message of an unknown kind is not rejected as such")
        return
      }
      // One that is known, but is no request.
      try await peer.connection.write(RawFrame.bytes(.snapshotProgress(0)))
      #expect(
        try await peer.nextMessage()
          == .refusal(.unsupported("messages of the kind snapshotProgress")))
      try await peer.connection.write(RawFrame.bytes())
      guard case .refusal(.contact(.wrongIncarnation))? = try await peer.nextMessage() else {
        Issue.record("a message after those is not handled")
        return
      }
      await peer.connection.close()
    }
  }

  @Test(
    "Append responses carry the status only if the client asked for it", arguments: [true, false])
  func status(isRequested: Bool) async throws {
    try await withServers(2) { servers in
      let peer = try await RawPeer(to: servers[1])
      try await peer.askForFrames(withStatus: isRequested)
      let heartbeat = WireMessage.heartbeat(Sample.append([]).header)
      try await peer.connection.write(
        RawFrame.bytes(heartbeat, Contact(cluster: nil, sender: 1, receiver: 2)))
      let response = try await peer.nextMessage()
      #expect(response?.kind == (isRequested ? .appendReplyWithStatus : .appendReply))
      await peer.connection.close()
    }
  }

  @Test("A peer that never reads its responses is disconnected")
  func neverReads() async throws {
    try await Self.besideCluster { server in
      let peer = try await RawPeer(speakingFramesTo: server)
      let request = RawFrame.bytes(.snapshotProgress(0))
      let many = Array(repeatElement(request, count: 2000).joined())
      // The network holds some of the responses, and the port a mebibyte.
      while (try? await peer.connection.write(many)) != nil {}
      await server.lines.next(with: "node 1 at 127.0.0.1:")
      await peer.connection.close()
    }
  }

  /// Responds to each call with 512 KiB, and records its name.
  private final class LongResponder: GroupResponder {
    let calls = Lines()

    func respond(to request: ServiceRequest, in group: UInt64) -> [UInt8]? {
      self.calls.add(request.name)
      return [UInt8](repeating: 1, count: 512 << 10)
    }

    func connectionEnded(with server: NodeID) {}
  }

  @Test("A host keeps the long responses of many groups for a peer that reads them late")
  func lateReader() async throws {
    try await withServers(1) { servers in
      let (server, responder, count) = (servers[0], LongResponder(), 48)
      let endpoint = ServerEndpoint(of: server.node) { _ in nil }
      await server.port.close()
      _ = try await server.transport.serve(endpoint, at: server.port.address)
      let host = try NodeHost(
        id: 1, on: nil, clock: SystemClock(), memoryBytesMax: 1 << 26, flightRecords: 0)
      let network = GroupNetwork(over: server.transport, at: endpoint, as: server.member, for: host)
      defer { network.close() }
      network.serve(responder)
      let peer = try await RawPeer(to: server)
      var contact = Contact(group: 1, cluster: nil, sender: 2, receiver: 1)
      try await peer.askForFrames(from: contact)
      for group in 1...count {
        contact.group = UInt64(group)
        try await peer.connection.write(RawFrame.bytes(.call("fetch", []), contact))
        await responder.calls.next(with: "fetch")
      }
      var (reader, received) = (FrameReader(bodyBytesMax: 1 << 20), 0)
      while received < count, let bytes = try await peer.connection.read() {
        received += try reader.frames(in: bytes).count { $0.message.kind == .callReply }
      }
      #expect(received == count && server.transport.troubleCount == 0)
      await peer.connection.close()
    }
  }

  @Test("A host does not respond to the commit notice of a group")
  func commitNotice() async throws {
    try await withServers(1) { servers in
      let server = servers[0]
      let endpoint = ServerEndpoint(of: server.node) { _ in nil }
      await server.port.close()
      _ = try await server.transport.serve(endpoint, at: server.port.address)
      let host = try NodeHost(
        id: 1, on: nil, clock: SystemClock(), memoryBytesMax: 1 << 26, flightRecords: 0)
      let network = GroupNetwork(over: server.transport, at: endpoint, as: server.member, for: host)
      defer { network.close() }
      let peer = try await RawPeer(to: server)
      let contact = Contact(group: 1, cluster: nil, sender: 2, receiver: 1)
      try await peer.askForFrames(from: contact)
      let header = AppendHeader(
        vote: .initial, previous: nil, committed: nil, promise: 0, session: 1)
      var writer = ByteWriter()
      for exchange in [Lane.oneWay, 5] {
        Frame(contact: contact, exchange: exchange, message: .heartbeat(header))
          .encode(into: &writer)
      }
      try await peer.connection.write(writer.bytes)
      var (reader, frames) = (FrameReader(bodyBytesMax: 1 << 20), [Frame]())
      while frames.isEmpty, let bytes = try await peer.connection.read() {
        frames += try reader.frames(in: bytes)
      }
      #expect(frames.map(\.exchange) == [5])
      await peer.connection.close()
    }
  }

  @Test("A peer that says nothing is let go, and so is one that asks for frames wrongly")
  func silent() async throws {
    // Without a cluster, whose own connections would time out and use up the lines of a second.
    try await withServers(2) {
      $1.idleTimeout = .milliseconds(300)
    } _: { servers in
      let peer = try await RawPeer(speakingFramesTo: servers[1])
      await peer.waitForEnd()
      await servers[1].lines.next(with: "it sent nothing for 0.3 seconds")
      await peer.connection.close()
    }
    try await Self.besideCluster { server in
      let anonymous = try await RawPeer(to: server)
      try await anonymous.connection.write(
        Array("GET /frames HTTP/1.1\r\nHost: x\r\nUpgrade: raft-frames\r\n\r\n".utf8))
      let response = try await anonymous.connection.read() ?? []
      #expect(String(decoding: response, as: UTF8.self).hasPrefix("HTTP/1.1 400 "))
      await server.lines.next(with: "a client at 127.0.0.1:")
      await anonymous.connection.close()
    }
  }

  @Test("The end of a connection that was idle for long is no sign that the peer has ended")
  func idleEnd() async throws {
    let change: @Sendable (inout TCPTransport.Configuration) -> Void = {
      $0.idleTimeout = .milliseconds(1500)
    }
    try await Self.besideCluster(over: change) { server in
      let peer = try await RawPeer(speakingFramesTo: server)
      // The idle time is the input; a longer one changes nothing.
      try await ContinuousClock().sleep(for: .milliseconds(900))
      await peer.connection.close()
      // The port notices the end before it accepts another connection.
      let next = try await RawPeer(speakingFramesTo: server)
      _ = await server.node.hasLeaderContact
      let records = try FlightRecording(server.node.flightRecording()).entries.map(\.record)
      #expect(!records.contains { $0.input.kind == .connectionEnded })
      await next.connection.close()
    }
  }

  @Test("Connections beyond the limit wait for others to end")
  func tooMany() async throws {
    try await withServers(1) {
      $1.connectionsMax = 2
    } _: { servers in
      _ = try await found(servers)
      let first = try await RawPeer(speakingFramesTo: servers[0])
      let second = try await RawPeer(speakingFramesTo: servers[0])
      let third = try await RawPeer(to: servers[0])
      let consent = Task { try await third.askForFrames() }
      // Both are served while the third one waits.
      for peer in [first, second] {
        try await peer.connection.write(RawFrame.bytes(.snapshotProgress(0)))
        #expect(try await peer.nextMessage() != nil)
      }
      await first.connection.close()
      try await consent.value
      await second.connection.close()
      await third.connection.close()
    }
  }
}
