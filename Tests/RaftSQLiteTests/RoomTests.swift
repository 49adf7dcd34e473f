#if SQLite
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftSQLite
import RaftService
import RaftTesting
import Testing

@Suite("Operations on SQLite when the disks of a majority are full")
struct RoomTests {
  private enum Notes: SQLiteApplication {
    static let version = 2
    static let operations: Operations<Notes> = [
      "insert": Insert.self, "plan": Plan.self, "add": Add.self, "sweep": Sweep.self,
      "remove": Remove.self,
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

  /// Runs the body while the followers are full, and checks the sizes of all notes after they have room again.
  private static func whileFull(
    after first: some SQLiteOperation<Notes> = Plan(sizes: []), expecting sizes: [Int],
    _ body: @Sendable (Cluster) async throws -> Void
  ) async throws {
    let store = FileStoreConfiguration(
      segmentSize: 64 << 10, segmentAllocation: .asWritten, reserveSize: 512 << 10, sealDelay: nil,
      scrubRate: nil)
    try await TestCluster.stage(peers: 3) {
      Notes.Machine(in: $0)
    } alongside: { _ in
    } body: { cluster in
      for number in 1...3 { try await cluster.start(number, store: store) }
      try await cluster[1].write(Insert(size: 1))
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[1].write(first)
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

  private static func sizes(in cluster: Cluster) async throws -> [Int] {
    try await cluster[2].query("SELECT length(text) FROM notes ORDER BY rowid", as: Int.self)
  }

  @Test("A timer that adds pages waits without failing, and so do those after it")
  func timers() async throws {
    try await Self.whileFull(after: Plan(sizes: [20_000, 2]), expecting: [1, 20_000, 2]) {
      cluster in
      try await cluster.advance(by: .seconds(30))
      #expect(try await Self.sizes(in: cluster) == [1])
      #expect(!cluster.logRecords.contains { $0.message == "timers cannot fire" })
    }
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
      if load == .key { try await cluster.advance(by: .seconds(600)) }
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
    try await Self.whileFull(expecting: [1, 2]) { cluster in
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
