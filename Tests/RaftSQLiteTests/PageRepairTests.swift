#if SQLite
import RaftConcurrency
import RaftFiles
import TestPace
import Testing

@testable import RaftSQLite

@Suite("The repair of pages", .realTime, .timeLimit(.minutes(5)))
struct PageRepairTests {
  enum Finder: CaseIterable { case query, evaluation, apply, copy, waking }

  private static let select: SQL = "SELECT n, hex(x) FROM t"
  private static let update: SQL = "UPDATE t SET n = n + 1"
  /// A leaf of the table, which has one row in each.
  private static let leaf = 10

  private let repairs = Guarded<[Int]>([])

  /// Runs the body on a thread that may block, with replicas that are each other's peers.
  private func run(rows: Int = 10, _ body: @escaping @Sendable (ChangeLog) async throws -> Void)
    async throws
  {
    try await Task(executorPreference: ThreadPool(named: "test", threadsMax: 1)) {
      let log = try ChangeLog()
      try log.execute("CREATE TABLE t (n, x); CREATE TABLE other (x)")
      try log.execute("\(numbers(rows)) INSERT INTO t SELECT 2, randomblob(3000) FROM n")
      for (replica, peer) in [(log.leader, log.follower), (log.follower, log.leader)] {
        try replica.reopen()
        self.connect(replica) { [weak peer] in await peer?.machine.store.respond(toRepair: $0) }
      }
      try await body(log)
    }.value
  }

  private func connect(_ replica: Replica, to peer: @escaping @Sendable ([UInt8]) async -> [UInt8]?)
  {
    replica.machine.store.layer.repair.timeout.withLock { $0 = .zero }
    let peers = RepairPeers(
      ask: { await peer($0).map { [(NodeID(2), $0)] } ?? [] },
      didRepair: { _, _, byteCount in self.repairs.withLock { $0.append(byteCount / Page.size) } })
    replica.machine.store.allowRepairs(with: peers)
  }

  private func expectStop(of replica: Replica, because reason: String) async throws {
    let before = try replica.machine.store.page(Self.leaf)
    let error = await #expect(throws: StorageError.self) {
      try replica.machine.store.wakeUp()
      _ = try await replica.machine.store.query(within: .generous) { try $0.execute(Self.select) }
    }
    #expect(error?.kind == .corrupted && error?.message.contains(reason) == true, "\(error as Any)")
    #expect(try replica.machine.store.page(Self.leaf) == before)
    // Peers that were down may have the page after a restart.
    guard error?.message.contains(PageRepair.silence) != true else {
      return #expect(try replica.reopen() != nil)
    }
    #expect(#expect(throws: StorageError.self) { try replica.reopen() } == error)
  }

  @Test("A repair outlasts its timeout while the peers are down")
  func waitsForPeers() async throws {
    try await self.run { log in
      let (store, peer, silence) = (
        log.follower.machine.store, log.leader.machine.store, Guarded([1, 2])
      )
      self.connect(log.follower) { request in
        silence.withLock { $0.popLast() } == nil ? await peer.respond(toRepair: request) : nil
      }
      let waits = Guarded<[Bool]>([])
      store.layer.repair.peers.withLock {
        $0?.areAwaited = { true }
        $0?.noteWait = { reason in waits.withLock { $0.append(reason != nil) } }
      }
      try store.corrupt(page: Self.leaf)
      #expect(try await log.rows(Self.select).count == 10)
      #expect(waits.withLock { $0 } == [true, true, false])
      #expect(self.repairs.withLock { $0 } == [1])
    }
  }

  @Test("Whatever finds a corrupt page goes on with that of a peer", arguments: Finder.allCases)
  func finders(finder: Finder) async throws {
    try await self.run { log in
      try log.execute("INSERT INTO other VALUES (1)")
      let store = (finder == .evaluation ? log.leader : log.follower).machine.store
      let frozen = finder == .copy ? try store.freeze() : nil
      if finder == .waking || finder == .copy { store.fallAsleep() }
      try store.corrupt(page: finder == .waking ? 1 : Self.leaf)
      switch finder {
      case .query: _ = try await store.query(within: .generous) { try $0.execute(Self.select) }
      case .evaluation, .apply: try log.execute(Self.update)
      case .copy: _ = try await Replica.content(of: #require(frozen))
      case .waking: try store.wakeUp()
      }
      #expect(self.repairs.withLock { $0 } == [1])
      try await log.rows()
    }
  }

  @Test(
    "A page that has lost its last sector, and with it the checksum, is fetched",
    arguments: [Finder.query, .apply, .copy])
  func lostSector(finder: Finder) async throws {
    try await self.run { log in
      let store = log.follower.machine.store
      let intact = try store.page(Self.leaf)
      try store.write(intact.dropLast(512) + [UInt8](repeating: 0, count: 512), as: Self.leaf)
      switch finder {
      case .query: _ = try await store.query(within: .generous) { try $0.execute(Self.select) }
      case .copy: _ = try await Replica.content(of: store.freeze())
      default: try log.execute(Self.update)
      }
      #expect(self.repairs.withLock { $0 } == [1])
      try await log.rows()
    }
  }

  @Test(
    "A page whose last write was lost is fetched, also after a restart",
    arguments: [Finder.query, .evaluation, .apply, .copy], [false, true])
  func lostWrite(finder: Finder, restarts: Bool) async throws {
    try await self.run { log in
      let (replica, peer) =
        finder == .evaluation ? (log.leader, log.follower) : (log.follower, log.leader)
      let old = try replica.machine.store.page(Self.leaf)
      try log.execute(Self.update)
      for replica in [replica, peer] { replica.machine.store.fallAsleep() }
      try replica.machine.store.write(old, as: Self.leaf)
      if restarts { try replica.reopen() } else { try replica.machine.store.wakeUp() }
      self.connect(replica) { [weak peer] in await peer?.machine.store.respond(toRepair: $0) }
      switch finder {
      case .query: #expect(try await replica.query("SELECT DISTINCT n FROM t", as: Int.self) == [3])
      case .copy: _ = try await Replica.content(of: replica.machine.freeze())
      default: try log.execute(Self.update)
      }
      #expect(self.repairs.withLock { $0 } == [1])
      try await log.rows()
    }
  }

  @Test("The pages of a truncated file are fetched")
  func truncated() async throws {
    try await self.run { log in
      try log.follower.machine.store.layer.repair.files.withFile {
        try $0.truncate(to: $0.size() - 2 * Page.size + 100)
      }
      _ = try await Replica.content(of: log.follower.machine.freeze())
      #expect(self.repairs.withLock { $0 } == [2])
      try await log.rows()
    }
  }

  @Test(
    "Pages of zeros without checksums, as sqlite3 leaves them, neither need nor prevent a repair",
    arguments: [false, true])
  func missingTrailers(hasCorruptPage: Bool) async throws {
    try await self.run { log in
      try log.execute("INSERT INTO other VALUES (zeroblob(300000))")
      let store = log.follower.machine.store
      store.fallAsleep()
      let state = try #require(store.layer.repair.files.committed.withLock { $0?.state })
      for number in 3...state.pageCount {
        let page = Array(try store.page(number).dropLast(8)) + [UInt8](repeating: 0, count: 8)
        if page.suffix(512).allSatisfy({ $0 == 0 }) { try store.write(page, as: number) }
      }
      if hasCorruptPage { try store.corrupt(page: Self.leaf) }
      try store.wakeUp()
      #expect(try await log.rows("SELECT x = zeroblob(300000) FROM other") == [[1.sqlValue]])
      #expect(self.repairs.withLock { $0 } == (hasCorruptPage ? [1] : []))
    }
  }

  @Test("Replicas repair several pages from each other at once, also zeroed ones")
  func mutual() async throws {
    try await self.run { log in
      let (first, second) = (log.leader.machine.store, log.follower.machine.store)
      for number in 9...11 { try first.write([UInt8](repeating: 0, count: Page.size), as: number) }
      for number in 12...13 { try second.corrupt(page: number, at: Page.contentSize - 1) }
      let queries = [first, second, first, second].map { store in
        Task { try await store.query(within: .seconds(100)) { try $0.execute(Self.select).rows } }
      }
      for query in queries { #expect(try await query.value == queries[0].value) }
      #expect(self.repairs.withLock { $0.sorted() } == [2, 3])
      try await log.rows()
    }
  }

  @Test("A peer that is ahead has the page until it drops its log", arguments: [false, true])
  func peerAhead(hasDroppedLog: Bool) async throws {
    try await self.run { log in
      try log.execute(Self.update)
      _ = try log.follower.machine.freeze()
      try log.leader.machine.store.sync(discardingNotesThrough: nil)
      try log.run([Self.update])
      for part in try log.takeParts() { try log.leader.apply(part: part) }
      try log.leader.commit()
      try log.leader.machine.store.sync(discardingNotesThrough: nil)
      try log.follower.machine.store.corrupt(page: Self.leaf)
      guard hasDroppedLog else {
        let rows = try await log.follower.query("SELECT DISTINCT n FROM t", as: Int.self)
        return #expect(rows == [3] && self.repairs.withLock { $0 } == [1])
      }
      log.leader.machine.store.fallAsleep()
      try await self.expectStop(of: log.follower, because: "changed since")
      #expect(!log.leader.machine.store.isAwake)
    }
  }

  @Test("An earlier version is not taken, even if the corrupt page has its trailer")
  func staleVersion() async throws {
    try await self.run { log in
      let store = log.follower.machine.store
      let old = try store.page(Self.leaf)
      try log.execute(Self.update)
      store.fallAsleep()
      try store.write(old, as: Self.leaf)
      try store.corrupt(page: Self.leaf)
      self.connect(log.follower) { _ in Array(old[..<Page.contentSize]) }
      try await self.expectStop(of: log.follower, because: "a version that fits")
    }
  }

  @Test(
    "A replica that cannot be repaired stops, and says why",
    arguments: [
      "older release", "there is none", "more than 64", "own position", "runs the commands",
      "turned off",
    ])
  func obstacles(reason: String) async throws {
    try await self.run(rows: reason == "more than 64" ? 70 : 10) { log in
      var (replica, pages) = (log.follower, [Self.leaf])
      switch reason {
      case "older release": self.connect(replica) { _ in nil }
      case "there is none":
        self.connect(replica) { _ in nil }
        replica.machine.store.layer.repair.peers.withLock { $0?.exist = { false } }
      case "more than 64": pages = Array(Self.leaf...Self.leaf + 64)
      case "own position": pages = [2]
      case "turned off": try replica.reopen()
      default:
        replica = try Replica()
        try replica.run("CREATE TABLE t (n, x); INSERT INTO t VALUES (1, randomblob(50000))")
        try replica.commit()
        self.connect(replica) { _ in [] }
      }
      replica.machine.store.fallAsleep()
      for number in pages { try replica.machine.store.corrupt(page: number) }
      try await self.expectStop(of: replica, because: reason)
    }
  }

  @Test("A malformed request gets no page")
  func malformed() async throws {
    try await self.run { log in
      let store = log.leader.machine.store
      #expect(await store.respond(toRepair: [0xFF]) == nil)
      for pages: [UInt32] in [[], [0], [.max], [3, 3], Array(1...65)] {
        var writer = PayloadWriter()
        writer.encode(PageRequest(pages: pages, checksum: 1))
        #expect(await store.respond(toRepair: writer.bytes) == [])
      }
    }
  }
}

// These use the store's descriptor, since closing another would release SQLite's locks.
extension SQLiteStore {
  func page(_ number: Int) throws -> [UInt8] {
    try self.layer.repair.files.withFile {
      try $0.read(exactly: Page.size, at: (number - 1) * Page.size)
    }
  }

  func write(_ page: [UInt8], as number: Int) throws {
    try self.layer.repair.files.withFile { try $0.write(page, at: (number - 1) * Page.size) }
  }

  func corrupt(page number: Int, at offset: Int = 3000) throws {
    var page = try self.page(number)
    page[offset] ^= 4
    try self.write(page, as: number)
  }
}
#endif
