#if SQLite
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

@testable import RaftCluster

/// Adds 1 to a counter, and returns its value.
private struct Count: SQLiteCommand {
  static let version = 2
  static let conversionVersion: Int? = 2
  static let schema = ["CREATE TABLE counts (name TEXT PRIMARY KEY, value INTEGER)"]

  let name: String

  func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> Int {
    try database.migrate(Self.schema)
    return try database.query(
      """
      INSERT INTO counts VALUES (\(self.name), 1)
        ON CONFLICT (name) DO UPDATE SET value = value + 1 RETURNING value
      """)[0]
  }

  static func all(in database: SQLiteDatabase) throws -> [String: Int] {
    struct Row: Decodable {
      let name: String
      let value: Int
    }
    let rows: [Row] = try database.query("SELECT * FROM counts")
    return Dictionary(uniqueKeysWithValues: rows.map { ($0.name, $0.value) })
  }
}

private struct Counters: StateMachine, Codable {
  var counts: [String: Int] = [:]

  mutating func apply(_ command: Count, in context: ApplyContext) -> Int {
    self.counts[command.name, default: 0] += 1
    return self.counts[command.name, default: 0]
  }

  static func converting(in directory: String, _ logger: NodeLogger) -> ConvertingMachine<Self> {
    ConvertingMachine(Self(), in: directory, logger: logger) { former, database in
      try database.migrate(Count.schema)
      for (name, value) in former.counts {
        guard name != "unconvertible" else { throw SQLiteError(.application, name) }
        try database.execute("INSERT INTO counts VALUES (\(name), \(value))")
      }
      // It takes several entries, and is not deterministic.
      try database.execute(
        "CREATE TABLE ballast AS \(numbers(600)) SELECT randomblob(1000) FROM n")
    }
  }
}

/// Three servers, each of which runs one of the application's builds.
private struct Deployment {
  enum Build { case former, converting, plain }

  typealias Converting = RaftServer<ConvertingMachine<Counters>>
  typealias Plain = RaftServer<SQLiteMachine<Count>>

  static let limit = LoopbackSite.limit

  let site: LoopbackSite
  var name = "data"
  /// Whether snapshots are frequent, and the log is purged.
  var purges = true
  var backup: String?

  func start(_ build: Build, at indices: [Int] = [0, 1, 2]) async throws {
    for index in indices {
      func start(_ machine: some StateMachine) async throws {
        _ = try await self.site.start(machine, in: self.name, at: index, of: 3) {
          if self.purges {
            ($0.configuration.snapshotAfter, $0.configuration.purgeBatch) = (5, 1)
            ($0.configuration.entriesKept, $0.configuration.entriesKeptForPeers) = (0, 0)
          }
          $0.restore = self.backup
        }
      }
      let directory = self.site.directory(self.name, at: index)
      switch build {
      case .former: try await start(Counters())
      case .converting: try await start(Counters.converting(in: directory, self.site.logger))
      case .plain: try await start(SQLiteMachine<Count>(in: directory, logger: self.site.logger))
      }
    }
    try await self.site.waitUntilReady()
  }

  /// Starts the converting build on a cluster of the former one; a new cluster would convert at once.
  func startUnconverted() async throws {
    try await self.start(.former)
    await self.site.stopAll()
    try await self.start(.converting)
  }

  func replace(_ index: Int, by build: Build, losingDisk: Bool = false) async throws {
    try await self.site.stop(index)
    if losingDisk { try SystemFileSystem().removeAll(self.site.directory(self.name, at: index)) }
    try await self.start(build, at: [index])
  }

  func converting(_ index: Int) throws -> Converting {
    try #require(try self.site[index] as? Converting)
  }

  /// Counts once, and repeats the write while its outcome is unknown.
  ///
  /// A follower that falls behind gets a snapshot in place of the write's entry, and so never sees that commit.
  @discardableResult
  func count(_ name: String, key: String, at index: Int) async throws -> Int {
    let end: ContinuousClock.Instant = .now + Self.limit
    while true {
      do {
        return try await self.write(name, key: key, at: index)
      } catch let error as ClusterError where error.kind == .outcomeUnknown && .now < end {}
    }
  }

  private func write(_ name: String, key: String, at index: Int) async throws -> Int {
    let (server, command) = (try self.site[index], Count(name: name))
    if let server = server as? RaftServer<Counters> {
      return try await server.write(command, key: key, within: Self.limit)
    }
    if let server = server as? Plain {
      return try await server.execute(command, key: key, within: Self.limit)
    }
    return try await self.converting(index).write(command, key: key, within: Self.limit).get()
  }

  func counts(at index: Int) async throws -> [String: Int] {
    let server = try self.site[index]
    if let server = server as? RaftServer<Counters> {
      return try await server.read(within: Self.limit) { $0.counts }
    }
    if let server = server as? Plain {
      return try await server.query(within: Self.limit, Count.all)
    }
    return try await self.converting(index).query(
      within: Self.limit, former: { $0.counts }, database: Count.all)
  }

  /// Counts at each server with new keys; then checks the states, and retries of the first and last keys.
  func advance(_ count: inout Int) async throws {
    for index in [0, 1, 2, 0, 1, 2] {
      count += 1
      #expect(try await self.count("a", key: "\(count)", at: index) == count)
    }
    for index in 0..<3 {
      for key in Set([1, 2, 3, count - 2, count - 1, count]) {
        #expect(try await self.count("a", key: "\(key)", at: index) == key)
      }
      #expect(try await self.counts(at: index)["a"] == count)
    }
  }

  /// Runs the body beside a writer at each of these servers, none of whose writes may be lost or doubled.
  func underWrites(_ name: String, at indices: [Int], _ body: () async throws -> Void) async throws
  {
    let isDone = Guarded(false)
    try await withThrowingDiscardingTaskGroup { group in
      defer { isDone.withLock { $0 = true } }
      for index in indices {
        group.addTask {
          var (count, name) = (0, "\(name)\(index)")
          repeat {
            do {
              let response = try await self.write(name, key: "\(name)-\(count)", at: index)
              count += 1
              #expect(response == count)
            } catch let error as ClusterError where error.kind == .outcomeUnknown {}
          } while !isDone.withLock({ $0 })
        }
      }
      try await body()
    }
  }
}

@Suite("The conversion of a Codable machine to SQLite", .realTime, .timeLimit(.minutes(5)))
struct ConversionTests {
  private static let limit = LoopbackSite.limit

  @Test("Former and converting builds form one cluster, refill each other, and can roll back")
  func mixed() async throws {
    try await LoopbackSite.with { site in
      var (cluster, count) = (Deployment(site: site), 0)
      try await cluster.start(.former)
      try await cluster.advance(&count)
      try await cluster.underWrites("up", at: [1, 2]) { [cluster] in
        try await cluster.replace(0, by: .converting, losingDisk: true)
      }
      try await cluster.advance(&count)
      try await withGrowingLimit(from: .milliseconds(500)) { [cluster] limit in
        let error = await #expect(throws: ClusterError.self) {
          try await cluster.converting(0).convertToSQLite(within: limit)
        }
        return error?.kind == .unsupported
      }
      for index in [1, 2] { try await cluster.replace(index, by: .converting) }
      try await cluster.advance(&count)
      // Only converting builds have run these keys, and can send the snapshot.
      try await cluster.replace(0, by: .former, losingDisk: true)
      #expect(try await cluster.count("a", key: "\(count)", at: 0) == count)
      cluster.purges = false
      for index in [1, 2] { try await cluster.replace(index, by: .former) }
      try await cluster.advance(&count)
      #expect(site.count(ofMessage: "snapshot installed") >= 2)
      #expect(site.count(ofMessage: "converting the state to SQLite") == 0)
    }
  }

  @Test(
    "Writes, keys and locks outlast the conversion, restarts, refills and the upgrade to a plain machine",
    arguments: TestDepth.cases([false, true], sample: [true]))
  func conversion(purges: Bool) async throws {
    try await LoopbackSite.with { site in
      let cluster = Deployment(site: site, purges: purges)
      var count = 0
      try await cluster.start(.former)
      try await cluster.advance(&count)
      await site.stopAll()
      try await cluster.start(.converting)
      try await cluster.converting(0).withLock("lock", lease: .seconds(600)) { lock in
        try await cluster.underWrites("during", at: [0, 1, 2]) {
          try await cluster.converting(1).convertToSQLite(within: Self.limit)
        }
        #expect(try await lock.write(Count(name: "fenced"), within: Self.limit) == .success(1))
      }
      #expect(site.count(ofMessage: "converting the state to SQLite") >= 1)
      await site.stopAll()
      try await cluster.start(.converting)
      try await cluster.advance(&count)
      try await cluster.replace(0, by: .converting, losingDisk: true)
      try await cluster.replace(1, by: .plain)
      try await cluster.advance(&count)
      let counts = try await cluster.counts(at: 0)
      try await cluster.replace(2, by: .plain, losingDisk: true)
      for index in 1...2 { #expect(try await cluster.counts(at: index) == counts) }
      #expect(try await cluster.count("a", key: "\(count)", at: 2) == count)
      #expect(try await cluster.count("a", key: "last", at: 2) == count + 1)
    }
  }

  @Test("A backup from before the conversion is restored by either build, and converted")
  func backup() async throws {
    try await LoopbackSite.with { site in
      let cluster = Deployment(site: site, purges: false)
      var count = 0
      try await cluster.startUnconverted()
      try await cluster.advance(&count)
      try await cluster.converting(0).backUp(to: site.file)
      for build in [Deployment.Build.former, .converting] {
        await site.stopAll()
        let restored = Deployment(site: site, name: "\(build)", purges: false, backup: site.file)
        try await restored.start(build)
        if build == .converting { try await restored.converting(2).convertToSQLite() }
        var count = count
        try await restored.advance(&count)
      }
    }
  }

  @Test("After a failed conversion the former machine goes on, and a plain machine serves nothing")
  func failure() async throws {
    try await LoopbackSite.with { site in
      let cluster = Deployment(site: site)
      var count = 0
      try await cluster.startUnconverted()
      try await cluster.count("unconvertible", key: "first", at: 0)
      await #expect(throws: ClusterError.self) { try await cluster.converting(0).convertToSQLite() }
      #expect(site.count(ofMessage: "the state cannot be converted to SQLite") == 1)
      try await cluster.converting(1).backUp(to: site.file)
      try await cluster.advance(&count)
      let index = try #require(try (0..<3).first { try !cluster.converting($0).node.isLeader })
      try await site.stop(index)
      let machine = SQLiteMachine<Count>(
        in: site.directory(cluster.name, at: index), logger: site.logger)
      let plain = try await site.start(machine, in: cluster.name, at: index, of: 3).server
      let error = await #expect(throws: ClusterError.self) {
        try await plain.execute(Count(name: "b"), within: Self.limit)
      }
      #expect(error?.kind == .responseDiscarded)
      await #expect(throws: ClusterError.self) { try await cluster.counts(at: index) }
      try await cluster.replace(index, by: .converting)
      try await cluster.advance(&count)
    }
  }

  @Test("Hosts convert each group by itself, and a plain machine starts a new group")
  func hosts() async throws {
    try await LoopbackCluster<Any>.run(addresses: 1) { site in
      func start<Machine>(_ machine: @escaping @Sendable (String) -> Machine) async throws
        -> RaftHost<Machine>
      {
        await site.stopAll()
        let host = try await RaftHost(
          at: site.addresses[0], in: site.directory, peers: site.addresses
        ) {
          machine($0.directory)
        } configure: {
          $0.server.logger = site.logger
        }
        site.launch(host, as: 0)
        try await site.waitUntilReady()
        return host
      }
      let command = Count(name: "a")
      let former = try await start { _ in Counters() }
      try await former.createGroup("old", within: Self.limit)
      try await former.group("old", within: Self.limit).write(command, key: "1", within: Self.limit)
      let converting = try await start { Counters.converting(in: $0, site.logger) }
      try await converting.group("old", within: Self.limit).convertToSQLite(within: Self.limit)
      let plain = try await start { SQLiteMachine<Count>(in: $0, logger: site.logger) }
      try await plain.createGroup("new", within: Self.limit)
      for name in ["old", "new"] {
        let group = try await plain.group(name, within: Self.limit)
        for key in [1, 2, 1] {
          #expect(try await group.execute(command, key: "\(key)", within: Self.limit) == key)
        }
      }
    }
  }

  @Test(
    "A database counts only when its batch has ended, and not if a command or leader has followed the seal",
    arguments: ["crash", "command", "leader", "commit"])
  func interruption(event: String) async throws {
    let directory = try TemporaryDirectory(prefix: "raft-conversion-")
    defer { directory.remove() }
    let (logger, leader) = (NodeLogger { _ in }, LeaderID(term: 1, node: 1))
    var logID = LogID(leader: leader, index: 0)
    func next() -> ApplyContext {
      logID = LogID(leader: leader, index: logID.index.next)
      return ApplyContext(logID: logID, timestamp: .epoch, version: 2)
    }
    let machine = Counters.converting(in: directory.path, logger)
    let (store, changes) = try (#require(machine.durableStore), #require(machine.changes))
    #expect(try await machine.recover() == nil)
    try store.commit(through: next().logID, notes: [1, 2])
    let change = try changes.copyBase()
    var (isLast, partCount) = (false, 0)
    while !isLast {
      let part = try change.nextPart(bytes: 1 << 17)
      try changes.apply(PayloadReader(part.bytes), in: next())
      (isLast, partCount) = (part.isLast, partCount + 1)
      guard partCount == 2 else { continue }
      try store.commit(through: logID, notes: [])
      await #expect(throws: StorageError.self) { try await machine.freeze() }
      if event == "command" { _ = try await machine.apply(Count(name: "a"), in: next()) }
      guard event == "leader" else { continue }
      let first = LogID(leader: LeaderID(term: 2, node: 2), index: next().logID.index)
      try store.commit(through: first, notes: [])
      _ = try await machine.freeze()
    }
    #expect(partCount > 2 && changes.takesChanges == ["crash", "commit"].contains(event))
    if event != "crash" { try store.commit(through: logID, notes: [3]) }
    store.close()
    let restarted = Counters.converting(in: directory.path, logger)
    defer { restarted.durableStore?.close() }
    #expect(try await restarted.recover() == (event == "commit" ? logID : nil))
    #expect(try restarted.durableStore?.notes() == (event == "commit" ? [[1, 2, 3]] : []))
    try restarted.durableStore?.sync(discardingNotesThrough: logID.index)
    #expect(try restarted.durableStore?.notes() == [])
  }

  @Test("Commands keep their bytes, and responses from before and after a conversion are read")
  func goldenBytes() throws {
    typealias Machine = SQLiteMachine<Count>
    var (former, converted) = (PayloadWriter(), PayloadWriter())
    Counters.encode(Count(name: "a"), into: &former)
    Machine.encode(Count(name: "a"), into: &converted)
    let command: [UInt8] = [1, 0xBF, 0x64] + Array("name".utf8) + [0x61, 0x61, 0xFF]
    #expect(former.bytes == command && converted.bytes == command)
    let key: [UInt8] = [1, 0xBF, 0x67] + Array("success".utf8)
    let coder = try #require(Machine.responseCoder as? ResponseCoder<Machine.Response>)
    for bytes: [UInt8] in [[1, 7], key + [0xBF, 0x62, 0x5F, 0x30, 7, 0xFF, 0xFF, 1]] {
      var reader = PayloadReader(bytes)
      #expect(try coder.decode(&reader) == .success(7))
    }
  }
}
#endif
