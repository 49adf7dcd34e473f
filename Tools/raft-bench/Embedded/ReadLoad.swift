import RaftService

#if SQLite
import RaftSQLite
#endif

/// The calls of the rows that read, which are the same for each system.
///
/// All keys are written beforehand, and each result is compared with what was written. So a miss or an
/// error ends the run, and never counts as a fast read.
struct ReadLoad: Sendable {
  /// The server at which a client reads.
  enum Target: String, CaseIterable, Sendable {
    case leader
    case follower
  }

  /// In a mix, one of so many calls is a write.
  private static let mixPeriod: Int = 10

  let value: String
  private let keyCount: Int
  private let row: EmbeddedBench.Call

  init(_ row: EmbeddedBench.Call, _ options: ClusterOptions) {
    self.value = Workload(options).value
    // Each run fills a new cluster, which must not take longer than the measurement.
    self.keyCount = min(options.keys, 10_000)
    self.row = row
  }

  /// Writes each key once.
  func fill(_ write: @escaping @Sendable (String) async throws -> Void) async throws {
    let isWanted: @Sendable (Int) -> Bool = { $0 < self.keyCount }
    _ = try await EmbeddedBench.load(clients: 256, while: isWanted) {
      try await write(self.key($0))
    }
  }

  /// Makes the call with this number.
  func call(
    _ number: Int, read: (String) async throws -> String?, write: (String) async throws -> Void
  ) async throws {
    guard self.row == .mix || self.row == .etcdMix else {
      return try await self.check(number, read)
    }
    // Reads and writes are numbered apart, so that both reach all keys.
    let writeCount: Int = number / Self.mixPeriod
    if number % Self.mixPeriod == Self.mixPeriod - 1 {
      try await write(self.key(writeCount))
    } else {
      try await self.check(number - writeCount, read)
    }
  }

  private func check(_ number: Int, _ read: (String) async throws -> String?) async throws {
    guard try await read(self.key(number)) == self.value else {
      throw BenchFailure("a read of \(self.key(number)) has not returned what was written")
    }
  }

  private func key(_ number: Int) -> String { "k\(number % self.keyCount)" }
}

// MARK: A dictionary

extension ReadLoad {
  func fill(_ server: RaftServer<OperatedMap>) async throws {
    try await self.fill { try await server.write(OperatedMap.Put(key: $0, value: self.value)) }
  }

  func call(_ number: Int, at server: RaftServer<OperatedMap>) async throws {
    try await self.check(number) { try await server.read(OperatedMap.Get(key: $0)) }
  }

  func call(_ number: Int, through client: RaftClient<OperatedMap>) async throws {
    try await self.call(number) { key in
      try await client.read(OperatedMap.Get(key: key))
    } write: { key in
      try await client.write(OperatedMap.Put(key: key, value: self.value))
    }
  }
}

// MARK: A table

#if SQLite
extension ReadLoad {
  private static let listLength: Int = 100

  /// How many rows each query returns.
  private var rowCount: Int {
    self.row == .sqlList || self.row == .sqlListClient ? Self.listLength : 1
  }

  /// Creates the table, with enough rows for a whole list to begin at each key.
  func fill(_ server: RaftServer<Table.Machine>) async throws {
    try await server.write(Table.Migrate(), within: .seconds(60))
    let fill = Table.Fill(count: self.keyCount + self.rowCount - 1, value: self.value)
    try await server.write(fill, within: .seconds(60))
  }

  func call(_ number: Int, at server: RaftServer<Table.Machine>) async throws {
    try await self.query(number) {
      try await server.read($0)
    } list: {
      try await server.read($0)
    }
  }

  func call(_ number: Int, through client: RaftClient<Table.Machine>) async throws {
    try await self.query(number) {
      try await client.read($0)
    } list: {
      try await client.read($0)
    }
  }

  /// Makes the query with this number.
  func query(
    _ number: Int, row: (Table.Get) async throws -> Table.Row?,
    list: (Table.List) async throws -> [Table.Row]
  ) async throws {
    let first: Int = number % self.keyCount
    let isRight: Bool
    if self.rowCount == 1 {
      isRight = try await row(Table.Get(id: first)).map { self.isRow($0, at: first) } ?? false
    } else {
      let rows: [Table.Row] = try await list(Table.List(first: first, count: self.rowCount))
      isRight = rows.elementsEqual(first..<first + self.rowCount, by: self.isRow)
    }
    guard isRight else {
      throw BenchFailure("a query from row \(first) has not returned what was written")
    }
  }

  private func isRow(_ row: Table.Row, at id: Int) -> Bool {
    row.id == id && row.value == self.value
  }
}
#endif
