#if SQLite
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftSQLite
import RaftTesting
import TestServers
import Testing

@testable import RaftService

@Suite("Operations on SQLite when the disks of a majority are full")
struct RoomTests {
  private enum Notes: SQLiteApplication {
    static let version = 2
    static let migrations: SQLiteMigrations = []
    static let operations: Operations<Notes> = [
      "insert": Insert.self, "plan": Plan.self, "add": Add.self, "sweep": Sweep.self,
      "remove": Remove.self, "clear": Clear.self, "empty": Empty.self, "rewrite": Rewrite.self,
      "seed": Seed.self,
    ]
    typealias Effect = String
  }

  private typealias Cluster = TestCluster<RaftServer<Notes.Machine>>

  /// Responds with the version under which it has run.
  private struct Insert: SQLiteOperation {
    var size: Int
    var requiredVersion = 1

    func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws -> Int {
      try database.execute("CREATE TABLE IF NOT EXISTS notes (text)")
      try database.execute("INSERT INTO notes VALUES (randomblob(\(self.size)))")
      return step.context.version
    }
  }

  private struct Plan: SQLiteOperation {
    var sizes: [Int]

    func apply(to database: SQLiteDatabase, in step: Step<Notes>) {
      for (number, size) in self.sizes.enumerated() {
        step.schedule(Insert(size: size), at: step.now + .seconds(10 + number))
      }
    }
  }

  /// What takes room in a snapshot, but no pages.
  enum Load: Codable, CaseIterable { case effect, effectOfDeletion, recurringTimer, key }

  private struct Add: SQLiteOperation {
    var load: Load
    var name: Int
    var size = 30_000

    func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws -> String {
      let text = String(repeating: "x", count: self.size)
      switch self.load {
      case .effectOfDeletion:
        try database.execute("DELETE FROM notes WHERE length(text) > 1")
        fallthrough
      case .effect: step.perform(text, name: "\(self.name)")
      case .recurringTimer:
        step.schedule(Remove(name: text), every: .seconds(86_400), id: "\(self.name)")
      case .key: return text
      }
      return ""
    }
  }

  /// Sets itself again until it has deleted the first note, beside a large timer that is never due.
  private struct Sweep: SQLiteOperation {
    var round = 0

    func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws {
      if self.round == 0 {
        step.schedule(Remove(name: String(repeating: "x", count: 200_000)), after: .seconds(86_400))
      }
      if self.round < 3 { return step.schedule(Sweep(round: self.round + 1), after: .seconds(10)) }
      try database.execute("DELETE FROM notes WHERE rowid = 1")
    }
  }

  private struct Remove: SQLiteOperation {
    var name: String

    func apply(to database: SQLiteDatabase, in step: Step<Notes>) {
      step.cancelEffect(self.name)
      step.cancelTimer(self.name)
    }
  }

  /// Adds a note, and an effect with which no snapshot fits.
  private struct Seed: SQLiteOperation {
    func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws {
      try database.execute("INSERT INTO notes VALUES (randomblob(3000))")
      step.perform(String(repeating: "x", count: 600_000))
    }
  }

  /// Changes pages, and adds none.
  private struct Rewrite: SQLiteOperation {
    func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws {
      try database.execute("UPDATE notes SET text = randomblob(length(text))")
    }
  }

  private struct Empty: SQLiteOperation {
    func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws {
      try database.execute("DELETE FROM notes")
    }
  }

  /// Cancels the timers with so many numbers as IDs.
  private struct Clear: SQLiteOperation {
    var count: Int

    func apply(to database: SQLiteDatabase, in step: Step<Notes>) {
      for name in 0..<self.count { step.cancelTimer("\(name)") }
    }
  }

  /// Runs the body while the followers are full, and checks the sizes of all notes after they have room again.
  private static func whileFull(
    after first: some SQLiteOperation<Notes> = Plan(sizes: []), expecting sizes: [Int],
    atVersion1: Bool = false, _ body: @Sendable (Cluster) async throws -> Void
  ) async throws {
    let store = FileStoreConfiguration(
      segmentSize: 64 << 10, segmentAllocation: .asWritten, reserveSize: 512 << 10, sealDelay: nil,
      scrubRate: nil)
    try await TestCluster.stage(peers: 3) {
      Notes.Machine(in: $0)
    } alongside: { _ in
    } body: { cluster in
      if atVersion1 {
        for number in 1...3 {
          try await cluster.start(number, store: store) { $0.configuration.machineVersionMax = 1 }
        }
        try await cluster.waitUntilReady()
        for id in cluster.ids { try await cluster.stop(id) }
      }
      for number in 1...3 { try await cluster.start(number, store: store) }
      try await cluster[1].write(Insert(size: 1))
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[1].write(first)
      // Otherwise a follower could have to store a part of that write in its reserve.
      try await cluster.advance(by: .zero)
      for disk in try [2, 3].map(cluster.disk) {
        disk.capacity = 1 << 40
        disk.capacity = try 1 << 40 - disk.availableBytes(at: "/")
      }
      try await cluster.advance(by: .seconds(3))
      try await body(cluster)
      for number in 2...3 { try cluster.disk(number).capacity = nil }
      try await cluster.advance(by: .seconds(5))
      #expect(try await Self.sizes(in: cluster) == sizes)
    }
  }

  /// Repeats a call until the disks have no room for it, and returns its successes, at most 2,000.
  ///
  /// A rejection can be brief. A snapshot that does not fit takes a part of the reserve until it
  /// fails, and the leader learns only from the follower's next response that the room is back.
  private static func countUntilFull(
    _ cluster: Cluster, _ call: () async throws -> Void
  ) async throws -> Int {
    var count: Int = 0
    var rejections: Int = 0
    while count < 2000, rejections < 5 {
      if (try? await call()) != nil {
        count += 1
        rejections = 0
      } else {
        rejections += 1
        try await cluster.advance(by: .seconds(1))
      }
    }
    return count
  }

  private static func sizes(in cluster: Cluster) async throws -> [Int] {
    try await cluster[2].query("SELECT length(text) FROM notes ORDER BY rowid", as: Int.self)
  }

  @Test("Timers that add pages wait in their order, the status says so, and others fire")
  func timers() async throws {
    let plan = Plan(sizes: [20_000, 30_000, 2, 40_000])
    try await Self.whileFull(after: plan, expecting: [1, 2, 20_000, 30_000, 40_000]) { cluster in
      try await cluster.advance(by: .seconds(30))
      #expect(try await Self.sizes(in: cluster) == [1, 2])
      let problems: [ServerHealth.Problem] = try await cluster[1].status.health?.problems ?? []
      let text: String = problems.first { $0.kind == "timers_failing" }?.description ?? ""
      #expect(text.contains("operation 'insert'") && text.contains("waits for room"))
      let last: LogID? = try cluster[1].node.metrics.lastLogID
      try await cluster.advance(by: .seconds(200))
      #expect(try cluster[1].node.metrics.lastLogID == last, "their retries take no space")
    }
  }

  @Test("An operation that adds no pages may ask for effects, but leaves room for a deletion's")
  func effects() async throws {
    try await Self.whileFull(expecting: [1]) { cluster in
      var count: Int = 0
      while count < 100,
        (try? await cluster[1].write(Add(load: .effect, name: count, size: 5000))) != nil
      {
        count += 1
      }
      #expect((1..<100).contains(count))
      _ = try await cluster[1].write(Add(load: .effectOfDeletion, name: count, size: 5000))
    }
  }

  @Test("Locks leave room for deletions if no snapshot fits")
  func upkeep() async throws {
    try await Self.whileFull(after: Add(load: .effect, name: 0, size: 600_000), expecting: []) {
      cluster in
      let server: RaftServer<Notes.Machine> = try cluster[1]
      let count: Int = try await Self.countUntilFull(cluster) {
        // If a release is rejected, the lease must end before the last attempt.
        try await server.withLock("lock", lease: .seconds(2), within: .seconds(1)) { _ in }
      }
      #expect((10..<2000).contains(count))
      try await server.write(Empty())
    }
  }

  @Test("Updates leave room for a deletion if no snapshot fits")
  func updates() async throws {
    try await Self.whileFull(after: Seed(), expecting: []) { cluster in
      let count: Int = try await Self.countUntilFull(cluster) {
        try await cluster[1].write(Rewrite(), within: .seconds(1))
      }
      #expect((10..<2000).contains(count))
      try await cluster[1].write(Empty())
    }
  }

  @Test("Cancelled timers free their space in the snapshot of a group")
  func cancelling() async throws {
    try await Self.onHosts { hosts in
      let group: RaftServer<Notes.Machine> = try await hosts[1].group("a")
      for name in 0..<40 { _ = try await group.write(Add(load: .recurringTimer, name: name)) }
      for id in hosts.ids { try await hosts[id].group("a").node.triggers.buildSnapshot() }
      try await hosts.advance(by: .seconds(3))
      // The second time takes what the purge of the logs has freed.
      for _ in 0..<2 { try await Self.fill(hosts, leaving: 0) }
      #expect(try Self.isFull(hosts))
      try await group.write(Clear(count: 40))
      try await hosts.advance(by: .seconds(10))
      #expect(try !Self.isFull(hosts))
    }
  }

  @Test("Cancelled timers free their space in the snapshot of a server, although its log is short")
  func cancellingOnServers() async throws {
    let store = FileStoreConfiguration(
      segmentSize: 64 << 10, segmentAllocation: .asWritten, reserveSize: 512 << 10, sealDelay: nil,
      scrubRate: nil)
    try await TestCluster.stage(peers: 3) {
      Notes.Machine(in: $0)
    } alongside: { _ in
    } body: { (cluster: Cluster) in
      for number in 1...3 { try await cluster.start(number, store: store) }
      for name in 0..<40 { _ = try await cluster[1].write(Add(load: .recurringTimer, name: name)) }
      _ = try await cluster[1].write(Insert(size: 1))
      for id in cluster.ids { try cluster[id].node.triggers.buildSnapshot() }
      try await cluster.advance(by: .seconds(3))
      for _ in 0..<2 { try await Self.fill(cluster, leaving: 0) }
      for id in cluster.ids { #expect(try cluster[id].disk.isLow) }
      try await cluster[1].write(Clear(count: 40))
      try await cluster.advance(by: .seconds(10))
      for id in cluster.ids { #expect(try !cluster[id].disk.isLow) }
    }
  }

  @Test("The free pages of a database end the shortage of a host, as they do that of a server")
  func freePages() async throws {
    try await Self.onHosts { hosts in
      let group: RaftServer<Notes.Machine> = try await hosts[1].group("a")
      for _ in 0..<20 { _ = try await group.write(Insert(size: 30_000)) }
      try await Self.fill(hosts, leaving: 0)
      // The logs have been purged by now.
      try await Self.fill(hosts, leaving: Self.hostReserve * 7 / 8)
      #expect(try Self.isFull(hosts))
      _ = try await group.write(Add(load: .effectOfDeletion, name: 0, size: 10))
      try await hosts.advance(by: .seconds(3))
      #expect(try !Self.isFull(hosts))
      _ = try await group.write(Add(load: .effect, name: 1, size: 10))
    }
  }

  private typealias Hosts = TestCluster<RaftHost<Notes.Machine>>

  private static let hostReserve: Int = 512 << 10

  /// Runs three hosts with the group `a`.
  private static func onHosts(_ body: @Sendable (Hosts) async throws -> Void) async throws {
    try await TestCluster.runHosts {
      Notes.Machine(in: $0.directory)
    } configure: { _, options in
      options.store = FileStoreConfiguration(
        segmentSize: 64 << 10, segmentAllocation: .asWritten, reserveSize: Self.hostReserve,
        sealDelay: nil, scrubRate: nil)
      options.registryStore = FileStoreConfiguration(
        segmentSize: 64 << 10, segmentAllocation: .asWritten, reserveSize: 64 << 10, sealDelay: nil,
        scrubRate: nil)
    } body: { (hosts: Hosts) in
      try await hosts[1].createGroup("a")
      try await body(hosts)
      for number in 1...3 { try hosts.disk(number).capacity = nil }
    }
  }

  /// Lets another program take all but so many bytes of each disk.
  private static func fill<Server>(_ cluster: TestCluster<Server>, leaving free: Int) async throws {
    for disk in try [1, 2, 3].map(cluster.disk) {
      disk.capacity = 1 << 40
      disk.capacity = try 1 << 40 - disk.availableBytes(at: "/") + free
    }
    try await cluster.advance(by: .seconds(10))
  }

  /// Whether any host reports a full disk.
  private static func isFull(_ hosts: Hosts) throws -> Bool {
    for id in hosts.ids where try hosts[id].disk.isLow { return true }
    return false
  }

  @Test("A timer that sets itself again goes on, although no further one fits")
  func successor() async throws {
    try await Self.whileFull(after: Sweep(), expecting: []) { cluster in
      try await cluster.advance(by: .seconds(40))
      #expect(try await Self.sizes(in: cluster) == [])
    }
  }

  @Test(
    "Effects, timers and keys that fill the disks leave room for their snapshot, and for deletions",
    arguments: Load.allCases)
  func fills(with load: Load) async throws {
    let store = FileStoreConfiguration(
      segmentSize: 64 << 10, segmentAllocation: .asWritten,
      reserveSize: (load == .effect ? 128 : 256) << 10, sealDelay: nil, scrubRate: nil)
    try await TestCluster.stage(peers: 3) {
      Notes.Machine(in: $0)
    } alongside: { _ in
    } body: { (cluster: Cluster) in
      for number in 1...3 { try await cluster.start(number, store: store) }
      try await cluster[1].write(Insert(size: 1))
      for number in 1...3 { try cluster.disk(number).capacity = 3 << 20 }
      func add(_ name: Int) async throws {
        let key = load == .key ? "\(name)" : nil
        _ = try await cluster[1].write(Add(load: load, name: name), key: key)
      }
      var (count, rejections) = (0, 0)
      while rejections < 5 {
        try await cluster.advance(by: .seconds(2))
        let isWritten = (try? await add(count)) != nil
        (count, rejections) = isWritten ? (count + 1, 0) : (count, rejections + 1)
      }
      #expect(count > 10 && !cluster.logRecords.contains { $0.message == "snapshot failed" })
      if load == .effect || load == .key {
        _ = try await cluster[1].write(Add(load: .effectOfDeletion, name: 0, size: 100))
      }
      for name in 0..<count {
        try await cluster[1].write(Remove(name: "\(name)"))
        try await cluster.advance(by: .seconds(2))
      }
      if load == .key { try await cluster.advance(by: .seconds(86_400)) }
      try await add(count)
    }
  }

  @Test("On a small disk, every replica makes checkpoints while they still fit")
  func checkpoints() async throws {
    try await TestCluster.stage(peers: 3) {
      let machine = Notes.Machine(in: $0)
      machine.store.simulateDisk { 4 << 20 }
      return machine
    } alongside: { _ in
    } body: { (cluster: Cluster) in
      for number in 1...3 { try await cluster.start(number) }
      try await cluster[1].write(Insert(size: 1))
      try await cluster.advance(by: .seconds(3))
      for count in 2...41 {
        try await cluster[1].write(Insert(size: 20_000))
        // Without queries, the pages of a quick burst stay in memory, and need no checkpoint.
        for number in 1...3 {
          let rows = try await cluster[number].query("SELECT count(*) FROM notes", as: Int.self)
          #expect(rows == [count])
        }
      }
      for number in 1...3 {
        let path = try "\(cluster.directory)/\(number)/state.sqlite"
        #expect(try SystemFileSystem().status(of: path)?.size ?? 0 > 500_000)
      }
    }
  }

  @Test("A rejected operation puts no version into force, and one that adds no page works")
  func version() async throws {
    try await Self.whileFull(expecting: [1, 2], atVersion1: true) { cluster in
      let error = await #expect(throws: ClusterError.self) {
        try await cluster[1].write(Insert(size: 20_000, requiredVersion: 2))
      }
      #expect(error?.kind == .storageFull)
      let version = try await cluster[1].write(Insert(size: 2))
      #expect(version == 1)
    }
  }
}
#endif
