import RaftTesting
import Testing

#if SQLite
import RaftSQLite
#endif

@Suite("A due timer fires although each write replaces it by one that is due too")
struct StarvedTimerTests {
  /// How a write sets the timer.
  enum Setting: Codable, CaseIterable {
    case samePastTime, now, afterCancelling

    func set<Operation: WriteOperation>(_ operation: Operation, in step: Step<Operation.State>) {
      if self == .afterCancelling { step.cancelTimer("close") }
      step.schedule(operation, at: self == .now ? step.now : .epoch + .seconds(1), id: "close")
    }
  }

  /// Writes at all servers without a pause, until the writes return `false`.
  private static func keepBusy<Server>(
    _ cluster: TestCluster<Server>, _ write: @escaping @Sendable (Server) async throws -> Bool
  ) async throws {
    try await withThrowingTaskGroup { group in
      for (writer, id) in (cluster.ids + cluster.ids + cluster.ids + cluster.ids).enumerated() {
        let server = try cluster[id]
        group.addTask {
          for _ in 0..<1000 {
            for _ in 0..<writer { await Task.yield() }
            guard try await write(server) else { return }
          }
          Issue.record("the timer has not fired")
        }
      }
      try await group.waitForAll()
    }
  }

  private struct Auction: ReplicatedState {
    struct Bid: ReplicatedOperation {
      var setting: Setting

      func apply(to auction: inout Auction, in step: Step<Auction>) -> Bool {
        if auction.closings == 0 { self.setting.set(Close(), in: step) }
        return auction.closings == 0
      }
    }

    struct Close: ReplicatedOperation {
      func apply(to auction: inout Auction, in step: Step<Auction>) { auction.closings += 1 }
    }

    static let operations: Operations<Auction> = ["bid": Bid.self, "close": Close.self]
    var closings = 0
  }

  @Test("In memory", arguments: Setting.allCases)
  func memory(setting: Setting) async throws {
    try await TestCluster.run(Auction()) { cluster in
      try await Self.keepBusy(cluster) { try await $0.write(Auction.Bid(setting: setting)) }
      try await cluster.advance(by: .seconds(5))
      let closings = try await cluster[1].read { $0.closings }
      #expect(closings == 1)
    }
  }

  private struct Sweeper: ReplicatedState {
    /// Sets timers for eight past times, also those that have fired.
    struct Touch: ReplicatedOperation {
      func apply(to sweeper: inout Sweeper, in step: Step<Sweeper>) -> Bool {
        guard sweeper.swept.count < 8 else { return false }
        for part in 1...8 {
          step.schedule(Sweep(part: part), at: .epoch + .seconds(part), id: "\(part)")
        }
        return true
      }
    }

    struct Sweep: ReplicatedOperation {
      var part: Int

      func apply(to sweeper: inout Sweeper, in step: Step<Sweeper>) {
        if !sweeper.swept.contains(self.part) { sweeper.swept.append(self.part) }
      }
    }

    static let operations: Operations<Sweeper> = ["touch": Touch.self, "sweep": Sweep.self]
    var swept: [Int] = []
  }

  @Test("So does the last of several")
  func several() async throws {
    try await TestCluster.run(Sweeper()) { cluster in
      try await Self.keepBusy(cluster) { try await $0.write(Sweeper.Touch()) }
      let swept = try await cluster[1].read { $0.swept }
      #expect(swept == Array(1...8))
    }
  }

  #if SQLite
  private enum Table: SQLiteApplication {
    struct Bid: SQLiteOperation {
      var setting: Setting

      func apply(to database: SQLiteDatabase, in step: Step<Table>) throws -> Bool {
        let isOpen = try Closings().run(on: database) == 0
        if isOpen { self.setting.set(Close(), in: step) }
        return isOpen
      }
    }

    struct Close: SQLiteOperation {
      func apply(to database: SQLiteDatabase, in step: Step<Table>) throws {
        try database.execute("INSERT INTO closings VALUES (1)")
      }
    }

    struct Closings: SQLiteQuery {
      typealias State = Table

      func run(on database: SQLiteDatabase) throws -> Int? {
        try database.queryFirst("SELECT count(*) FROM closings")
      }
    }

    static let operations: Operations<Table> = [
      "bid": Bid.self, "close": Close.self, "closings": Closings.self,
    ]
    static let migrations: SQLiteMigrations = ["CREATE TABLE closings (n INTEGER)"]
  }

  @Test("On SQLite", arguments: Setting.allCases)
  func sqlite(setting: Setting) async throws {
    let machine: @Sendable (String) throws -> Table.Machine = { Table.Machine(in: $0) }
    try await TestCluster.run(machine: machine) { cluster in
      try await Self.keepBusy(cluster) { try await $0.write(Table.Bid(setting: setting)) }
      try await cluster.advance(by: .seconds(5))
      let closings = try await cluster[1].read(Table.Closings())
      #expect(closings == 1)
    }
  }
  #endif
}
