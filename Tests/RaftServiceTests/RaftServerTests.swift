import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftPlatform
import RaftService
import RaftTCPTransport
import TestPace
import Testing

@Suite("A server in one object", .realTime, .timeLimit(.minutes(5)))
struct RaftServerTests {
  private static let limit = Duration.generous

  private static func withDirectory(_ body: (String) async throws -> Void) async throws {
    let directory = try TemporaryDirectory(prefix: "raft-service-tests-")
    defer { directory.remove() }
    try await body(directory.path)
  }

  private static func open(
    _ id: NodeID, at address: String = "127.0.0.1:0", in directory: String
  ) async throws -> RaftServer<RecordingMachine> {
    try await serverWithoutPeers(id: id, machine: RecordingMachine(), at: address, in: directory)
  }

  /// Runs the body beside a server, and shuts it down.
  private static func with(
    _ server: RaftServer<RecordingMachine>,
    _ body: (RaftNode<RecordingMachine>) async throws -> Void
  ) async throws {
    async let end: Void = server.run()
    try await withCleanup({ try await body(server.node) }, cleanup: { await server.shutdown() })
    try await end
  }

  @Test("It founds a cluster, and has what was written when it starts again")
  func restart() async throws {
    try await Self.withDirectory { directory in
      let first = try await serverWithoutPeers(
        id: 1, machine: RecordingMachine(), at: "127.0.0.1:0", in: directory, metadata: ["api": "a"]
      )
      #expect(first.member.metadata == ["api": "a"])
      #expect(!first.member.address.hasSuffix(":0"))
      try await Self.with(first) { node in
        try await node.bootstrap(with: [first.member])
        try await node.wait(for: .servingLeader, within: Self.limit)
        #expect(try await node.write([1]) == 1)
      }
      let second = try await serverWithoutPeers(
        id: 1, machine: RecordingMachine(), at: "127.0.0.1:0", in: directory,
        advertising: "server-1:7")
      #expect(second.member.address == "server-1:7")
      try await Self.with(second) { node in
        try await node.wait(for: .servingLeader, within: Self.limit)
        #expect(try await node.write([2]) == 2)
        #expect(try await node.read(.local) { $0.bytes } == [1, 2])
      }
    }
  }

  @Test("It takes stores and transport settings, runs work on its thread, and logs its events")
  func options() async throws {
    let messages = Guarded<[String]>([])
    var options = ServerOptions(address: "127.0.0.1:0")
    options.transport.messageBytesMax = 1 << 18
    options.wrapTransport = { Wrapper(base: $0) }
    options.logger = NodeLogger(level: .notice) { record in
      messages.withLock { $0.append(record.description) }
    }
    let store = MemoryLogStore()
    let server = try await RaftServer(
      id: 1, machine: RecordingMachine(), logStore: store, snapshotStore: MemorySnapshotStore(),
      options: options)
    try await server.run {
      await withTaskExecutorPreference(server.executor) {
        _ = try? await server.node.bootstrap(with: [server.member])
        _ = try? await server.node.wait(for: .servingLeader, within: Self.limit)
        await #expect(throws: WriteError.self) {
          try await server.node.write([UInt8](repeating: 0, count: 1 << 18))
        }
        #expect((try? await server.node.write([1])) == 1)
        // The short entry does not keep the memory of the rejected one.
        let entries = try? await store.entries(from: 0, through: 9, byteLimit: .max)
        #expect(entries?.last { $0.byteCount == 1 }?.chunk.bytes.capacity ?? .max < 100)
      }
    }
    let log = messages.withLock { $0 }
    #expect(log.contains("became leader leader=1 node=1 term=1"), "\(log)")
    #expect(log.last == "node stopped node=1")
    #expect(!log.contains { $0.hasPrefix("node started") })
  }

  @Test("Corruption is logged, and stops a server that the quorum does not need")
  func corruption() async throws {
    try await Self.withDirectory { directory in
      func start(_ id: NodeID) async throws -> (
        server: RaftServer<RecordingMachine>, logged: Promise<String>
      ) {
        let logged = Promise<String>()
        var options = ServerOptions(address: "127.0.0.1:0")
        (options.stopsOnCorruption, options.repairsCorruption) = (true, false)
        options.logger = NodeLogger(level: .error) { logged.fulfill($0.message) }
        let store = try await FileStore.open(directory: "\(directory)/\(id)", node: id)
        let server = try await RaftServer(
          id: id, machine: RecordingMachine(), logStore: store.log, snapshotStore: store.snapshots,
          options: options)
        return (server, logged)
      }
      let (voter, learner) = try await (start(1), start(2))
      let end = Task { try await learner.server.run() }
      try await Self.with(voter.server) { node in
        try await node.bootstrap(with: [voter.server.member])
        try await node.wait(for: .servingLeader, within: Self.limit)
        _ = try await node.addLearner(learner.server.member)
        for (server, logged) in [voter, learner] {
          _ = await server.node.metricsUpdates.first { $0.applied != nil }
          server.node.triggers.buildSnapshot()
          _ = await server.node.metricsUpdates.first { $0.snapshot != nil }
          let snapshots = "\(directory)/\(server.node.id)/snapshots"
          for name in try SystemFileSystem().names(in: snapshots) {
            #expect(Output.write("other", toFile: "\(snapshots)/\(name)"))
          }
          #expect(await logged.value(within: Self.limit) == "corruption found")
        }
        let failure = await #expect(throws: NodeFailure.self) { try await end.value }
        #expect(failure?.description.contains("\(directory)/2/snapshots/") == true)
        #expect(try await node.write([1]) == 1)
      }
    }
  }

  @Test("A server that has stopped releases its node")
  func released() async throws {
    weak var retained: MemoryLogStore?
    do {
      let log = MemoryLogStore()
      retained = log
      var options = ServerOptions(address: "127.0.0.1:0")
      options.logger = NodeLogger { _ in }
      let server = try await RaftServer(
        id: 1, machine: RecordingMachine(), logStore: log, snapshotStore: MemorySnapshotStore(),
        options: options)
      try await server.run { _ = try? await server.node.bootstrap(with: [server.member]) }
    }
    let deadline = ContinuousClock.now + Self.limit
    while retained != nil, ContinuousClock.now < deadline { await Task.yield() }
    #expect(retained == nil)
  }

  @Test("A record is one line, whatever its values contain")
  func lines() throws {
    let logged = Promise<NodeLogger.Record>()
    NodeLogger { logged.fulfill($0) }.log(
      .error, "it failed", ["level": 1, "key": "a\n\"\u{1B} é"])
    var record = try #require(logged.current)
    record.time = Timestamp(nanoseconds: 951_782_400_007_000_000)
    let (time, key) = ("2000-02-29T00:00:00.007Z", #""a\n\"\u001b é""#)
    #expect(record.line(.text) == "\(time) error it failed key=\(key) level=1")
    #expect(
      record.line(.json)
        == #"{"time":"\#(time)","level":"error","message":"it failed","key":\#(key),"fields.level":"1"}"#
    )
  }

  @Test("If its port is in use, its directory is free again")
  func rejected() async throws {
    try await Self.withDirectory { directory in
      let first = try await Self.open(1, in: "\(directory)/1")
      await #expect(throws: (any Error).self) {
        _ = try await Self.open(2, at: first.member.address, in: "\(directory)/2")
      }
      let second = try await Self.open(2, in: "\(directory)/2")
      for server in [first, second] { try await Self.with(server) { _ in } }
    }
  }

  @Test("A server that never ran frees its directory and its port by shutdown()")
  func neverRan() async throws {
    try await Self.withDirectory { directory in
      let first = try await Self.open(1, in: directory)
      await first.shutdown()
      try await first.run()
      let second = try await Self.open(1, at: first.member.address, in: directory)
      #expect(second.member.address == first.member.address)
      await second.shutdown()
    }
  }

  @Test("A server advertises the host name that it was given, not the resolved address")
  func name() async throws {
    try await Self.withDirectory { directory in
      let server = try await Self.open(1, at: "localhost:0", in: directory)
      await server.shutdown()
      #expect(server.member.address.hasPrefix("localhost:"))
      #expect(server.member.address != "localhost:0")
      let error = await #expect(throws: TCPTransportError.self) {
        _ = try await Self.open(1, at: "0.0.0.0:0", in: directory)
      }
      #expect(error?.description.contains("advertising") == true)
      let open = try await serverWithoutPeers(
        id: 1, machine: RecordingMachine(), at: "127.0.0.1:0", in: directory,
        advertising: "server-1:0")
      await open.shutdown()
      #expect(open.member.address.hasPrefix("server-1:"))
      #expect(open.member.address != "server-1:0")
    }
  }

  @Test("SIGTERM ends it in order, and a second signal ends the process", .exitsProcess)
  func terminated() async {
    await #expect(processExitsWith: .exitCode(7)) {
      try await Self.withDirectory { directory in
        let server = try await Self.open(1, in: directory)
        let signals = Task { await terminate() }
        try await server.runUntilTerminated()
        await signals.value
      }
      exit(7)
    }
    await #expect(processExitsWith: .signal(SIGTERM)) {
      try await Self.withDirectory { directory in
        let server = try await Self.open(1, in: directory)
        let signals = Task { await terminate() }
        try await server.runUntilTerminated()
        await signals.value
        kill(getpid(), SIGTERM)
      }
      exit(7)
    }
  }
}

/// A transport that does not pass the limit of commands on.
private struct Wrapper: Transport {
  let base: any Transport

  func connection(to member: Member) -> any PeerConnection { self.base.connection(to: member) }
}

/// Sends this process SIGTERM as soon as it handles the signal; before, the signal would end it at
/// once.
private func terminate() async {
  var action = sigaction()
  // The handler is the first field, under another name on each system.
  while sigaction(SIGTERM, nil, &action) == 0,
    withUnsafeBytes(of: action, { $0.load(as: Int.self) }) == 0
  {
    await Task.yield()
  }
  kill(getpid(), SIGTERM)
}
