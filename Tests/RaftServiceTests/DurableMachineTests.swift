import RaftConcurrency
import RaftService
import RaftSessions
import RaftTCPTransport
import TestPace
import TestServers
import Testing

/// A database of numbers that keeps only what is committed, and after a power cut what is synced.
private final class Disk: DurableStore {
  struct Content {
    var numbers: [Int] = []
    var position: LogID?
    var notes: [LogIndex: [UInt8]] = [:]
  }

  let state = Guarded((open: Content(), committed: Content(), synced: Content()))
  let calls = Guarded((applied: 0, frozen: 0, restored: 0))

  var byteCount: UInt64 { 1000 }
  var numbers: [Int] { self.state.withLock { $0.committed.numbers } }

  func commit(through position: LogID, notes: [UInt8]) {
    self.state.withLock {
      $0.open.position = position
      if !notes.isEmpty { $0.open.notes[position.index] = notes }
      $0.committed = $0.open
    }
  }

  func sync(discardingNotesThrough index: LogIndex?) {
    self.state.withLock { state in
      state.open.notes = state.open.notes.filter { note in index.map { note.key > $0 } ?? true }
      (state.committed, state.synced) = (state.open, state.open)
    }
  }

  func notes() -> [[UInt8]] { self.state.withLock { Array($0.open.notes.values) } }
  func close() { self.state.withLock { $0.open = $0.committed } }
  func cutPower() { self.state.withLock { ($0.open, $0.committed) = ($0.synced, $0.synced) } }
}

/// Appends a number, and responds with the count.
private struct Numbers: DurableStateMachine {
  private struct Frozen: FrozenState {
    let numbers: [Int]

    func write(to sink: SnapshotSink) async throws {
      for number in self.numbers { try await sink.write { $0.write(number) } }
    }
  }

  let disk: Disk
  var durableStore: (any DurableStore)? { self.disk }

  func recover() -> LogID? { self.disk.state.withLock { $0.open.position } }

  func apply(_ number: Int, in context: ApplyContext) -> Int {
    self.disk.calls.withLock { $0.applied += 1 }
    return self.disk.state.withLock {
      $0.open.numbers.append(number)
      return $0.open.numbers.count
    }
  }

  func freeze() -> any FrozenState {
    self.disk.calls.withLock { $0.frozen += 1 }
    return Frozen(numbers: self.disk.numbers)
  }

  func restore(from meta: SnapshotMeta, reading content: any SnapshotReader) async throws {
    var (reader, numbers) = (try await content.readToEnd(), [Int]())
    while !reader.isAtEnd { numbers.append(try reader.read()) }
    self.disk.calls.withLock { $0.restored += 1 }
    self.disk.state.withLock { $0.open = Disk.Content(numbers: numbers) }
    self.disk.commit(through: meta.lastLogID, notes: [])
  }
}

@Suite("Machines with a database", .realTime, .timeLimit(.minutes(5)))
struct DurableMachineTests {
  private typealias Server = RaftServer<SessionMachine<Numbers>>

  private static let limit = LoopbackSite.limit

  private static func start(
    _ disk: Disk, at site: LoopbackSite, index: Int = 0,
    _ configure: (inout ServerOptions) -> Void = { _ in }
  ) async throws -> (server: Server, end: Task<Void, any Error>, store: any SnapshotStore) {
    var store: (any SnapshotStore)?
    let (server, end) = try await site.start(
      SessionMachine(Numbers(disk: disk)), in: "data", at: index
    ) {
      $0.configuration.entriesKept = 0
      $0.configuration.purgeBatch = 1
      configure(&$0)
    } snapshots: {
      store = $0
      return $0
    }
    return (server, end, try #require(store))
  }

  private static func mark(_ server: RaftServer<some StateMachine>) async throws {
    try await server.read(within: Self.limit) { _ in }
    let applied = try #require(server.node.metrics.applied)
    server.node.triggers.buildSnapshot()
    try await server.node.wait(for: .snapshot(atLeast: applied.index), within: Self.limit)
  }

  private static func storageError(of end: Task<Void, any Error>) async throws -> StorageError {
    do { try await end.value } catch NodeFailure.storage(let error) { return error }
    throw ClusterError(.invalid, "the server did not stop for its storage")
  }

  private static func write(
    _ command: SessionCommand<Int>, key: String? = nil, to server: Server
  ) async throws -> Int? {
    switch try await server.write(command, key: key, within: Self.limit) {
    case .done(let count): count
    case .opened(let session): Int(session.rawValue)
    default: nil
    }
  }

  @Test(
    "After a restart, nothing is restored, and sessions and locks are as before",
    arguments: [true, false])
  func restart(isPowerCut: Bool) async throws {
    try await LoopbackSite.with { site in
      let disk = Disk()
      var (server, _, store) = try await Self.start(disk, at: site)
      let id = try #require(try await Self.write(.open(lifetime: .seconds(600)), to: server))
      let once = { (serial: Int) in
        SessionCommand.once(
          serial, .init(SessionID(UInt64(id)), serial: UInt64(serial), settled: 0))
      }
      _ = try await Self.write(once(1), to: server)
      try await Self.mark(server)
      _ = try await Self.write(once(2), to: server)
      let token = try await server.withLock("lock", within: Self.limit) {
        _ = try await $0.write(.plain(3), within: Self.limit)
        return $0.token
      }
      #expect(try await store.latest()?.meta.form == .handle)
      await site.stopAll()
      if isPowerCut { disk.cutPower() }

      (server, _, store) = try await Self.start(disk, at: site)
      for serial in 1...2 { #expect(try await Self.write(once(serial), to: server) == serial) }
      #expect(try await server.withLock("lock", within: Self.limit) { $0.token } > token)
      #expect(disk.numbers == [1, 2, 3])
      #expect(disk.calls.withLock { $0 == (isPowerCut ? 5 : 3, 0, 0) })
    }
  }

  @Test("The response of a key survives a restart, before and after a mark")
  func keys() async throws {
    try await LoopbackSite.with { site in
      let disk = Disk()
      for run in 0..<4 {
        let server = try await site.cluster(Numbers(disk: disk), in: "data", of: 1)[0]
        for number in 0...run {
          #expect(
            try await server.write(number, key: "\(number)", within: Self.limit) == number + 1)
        }
        if run > 0 { try await Self.mark(server) }
        await site.stopAll()
      }
      #expect(disk.numbers == [0, 1, 2, 3])
      // The notes before the previous mark are gone.
      #expect(disk.notes().count { $0.first == 1 || $0.count > 29 } == 1)
    }
  }

  @Test("A database behind its mark does not serve")
  func behind() async throws {
    try await LoopbackSite.with { site in
      let server = try await Self.start(Disk(), at: site).server
      _ = try await Self.write(.plain(1), to: server)
      try await Self.mark(server)
      await site.stopAll()
      let end = try await Self.start(Disk(), at: site).end
      let error = try await Self.storageError(of: end)
      #expect(error.kind == .corrupted && error.message.contains("was synced through"))
    }
  }

  @Test("The database of another cluster does not serve")
  func foreign() async throws {
    try await LoopbackSite.with { site in
      let disks = [Disk(), Disk()]
      for (disk, name) in zip(disks, ["one", "other"]) {
        try await site.cluster(Numbers(disk: disk), in: name, of: 1)[0].write(1, within: Self.limit)
        await site.stopAll()
      }
      let end = try await site.start(Numbers(disk: disks[1]), in: "one").end
      let error = try await Self.storageError(of: end)
      #expect(error.kind == .foreign)
    }
  }

  @Test("A new member gets the state by one transfer of any duration, and keeps only a mark")
  func transfer() async throws {
    try await withGrowingLimit(from: .seconds(1), Self.needsOneTransfer)
  }

  private static func needsOneTransfer(timeout: Duration) async throws -> Bool {
    var isOne = true
    try await LoopbackSite.with { site in
      let (first, second) = (Disk(), Disk())
      let hurried: (inout ServerOptions) -> Void = {
        $0.configuration.snapshotTimeout = timeout
        $0.configuration.entriesKeptForPeers = 1
        // The 24,000 bytes take longer than that timeout.
        $0.transport.snapshotBytesPerSecondMax = Int(.seconds(16_000) / timeout)
        $0.transport.messageBytesMax = 4096
        $0.configuration.appendBytesMax = 1024
      }
      let leader = try await Self.start(first, at: site, hurried).server
      _ = try await Self.write(.plain(0), key: "key", to: leader)
      for part in 0..<60 {
        _ = try await leader.node.write(contentsOf: (0..<50).map { .plain(part * $0) })
      }
      try await Self.mark(leader)
      let (member, _, store) = try await Self.start(second, at: site, index: 1, hurried)
      try await LoopbackSite.until {
        _ = try await Self.write(.plain(-1), to: leader)
        try await Self.mark(leader)
        return second.calls.withLock { $0.restored } > 0
      }
      try await member.waitUntilReady(within: Self.limit)
      try await member.read(within: Self.limit) { _ in }
      #expect(second.numbers == first.numbers)
      isOne = first.calls.withLock { $0.frozen } == 1 && second.calls.withLock { $0.restored } == 1
      #expect(try await store.latest()?.meta.form == .handle)
      let content = try #require(try await member.node.latestSnapshot())
      #expect(try await content.read().readToEnd().count == content.meta.byteCount)
      #expect(content.meta.form == .data && content.meta.byteCount > 24_000)
    }
    return isOne
  }

  @Test("A read fails early at a member whose snapshot cannot arrive in time")
  func readDuringTransfer() async throws {
    try await LoopbackSite.with { site in
      let slow: (inout ServerOptions) -> Void = {
        $0.configuration.entriesKeptForPeers = 1
        // The 240,000 bytes take two minutes.
        $0.transport.snapshotBytesPerSecondMax = 2000
        $0.transport.messageBytesMax = 4096
        $0.configuration.appendBytesMax = 1024
      }
      let leader: Server = try await Self.start(Disk(), at: site, slow).server
      _ = try await Self.write(.plain(0), key: "key", to: leader)
      for part in 0..<600 {
        _ = try await leader.node.write(contentsOf: (0..<50).map { .plain(part * $0) })
      }
      try await Self.mark(leader)
      let member: Server = try await Self.start(Disk(), at: site, index: 1, slow)
        .server
      try await LoopbackSite.until {
        _ = try await Self.write(.plain(-1), to: leader)
        try await Self.mark(leader)
        return member.node.incomingSnapshot != nil
      }
      let start: ContinuousClock.Instant = .now
      let error: ClusterError? = await #expect(throws: ClusterError.self) {
        try await member.read(within: .seconds(30)) { _ in }
      }
      #expect(
        error?.message.contains("is receiving a snapshot") == true, "\(String(describing: error))")
      #expect(error?.kind == .unavailable && .now - start < .seconds(25))
    }
  }

  @Test("A backup has the database, from which a new cluster starts")
  func backup() async throws {
    try await LoopbackSite.with { site in
      let old = try await site.cluster(Numbers(disk: Disk()), in: "old", of: 1)[0]
      try await old.write(7, key: "key", within: Self.limit)
      try await old.backUp(to: site.file)
      await site.stopAll()
      let disk = Disk()
      for _ in 0..<2 {
        let new = try await site.cluster(Numbers(disk: disk), in: "new", of: 1) {
          $0.restore = site.file
        }[0]
        #expect(try await new.write(7, key: "key", within: Self.limit) == 1 && disk.numbers == [7])
        await site.stopAll()
      }
    }
  }
}
