import RaftService

#if SQLite
import RaftSQLite
#endif

/// One applied operation, which is also published as an event and performed as an effect.
struct JournalEntry: Codable, Hashable, Sendable, CustomStringConvertible {
  enum Kind: String, Codable { case set, cancel, fire }

  var kind: Kind
  /// The client's write; for `fire`, the one that set the timer.
  var write: Int
  var timer: Int
  /// After how many milliseconds a timer that is set is due.
  var delay = 0
  /// The position in the journal, from 1, and the time of the log in nanoseconds.
  var number = 0
  var time: Int64 = 0

  var description: String { "#\(self.number) (\(self.kind) by write \(self.write))" }

  /// Completes the entry, and asks the step for its timer, its event and its effect.
  fileprivate func applied<Application>(
    as number: Int, in step: Step<Application>,
    operation: (Self) -> some WriteOperation<Application>
  ) -> Self where Application.Event == Self, Application.Effect == Self {
    var entry = self
    (entry.number, entry.time) = (number, Int64(step.now.nanoseconds))
    if self.kind == .set {
      let fire = operation(Self(kind: .fire, write: self.write, timer: self.timer))
      step.schedule(fire, at: step.now + .milliseconds(self.delay), id: "\(self.timer)")
    }
    if self.kind == .cancel { step.cancelTimer("\(self.timer)") }
    step.publish(entry)
    step.perform(entry)
    return entry
  }
}

/// A machine that keeps every entry and rejects none, so that it shows whatever was applied twice.
protocol JournalMachine: StateMachine, RaftApplication
where Event == JournalEntry, Effect == JournalEntry {
  /// Returns the number of the entry.
  static func append(_ entry: JournalEntry, by client: RaftClient<Self>, within limit: Duration)
    async throws -> Int
  static func entries(
    _ numbers: ClosedRange<Int>, by client: RaftClient<Self>, _ consistency: ReadConsistency
  ) async throws -> [JournalEntry]
}

struct Journal: ReplicatedState, JournalMachine {
  typealias Event = JournalEntry
  typealias Effect = JournalEntry

  struct Append: ReplicatedOperation {
    let entry: JournalEntry

    func apply(to journal: inout Journal, in step: Step<Journal>) -> Int {
      let number = journal.entries.count + 1
      journal.entries.append(self.entry.applied(as: number, in: step, operation: Self.init(entry:)))
      return number
    }
  }

  struct Read: ReplicatedQuery {
    let numbers: ClosedRange<Int>

    func run(on journal: Journal) -> [JournalEntry] {
      Array(journal.entries.prefix(self.numbers.upperBound).dropFirst(self.numbers.lowerBound - 1))
    }
  }

  static let operations: Operations<Journal> = ["append": Append.self, "read": Read.self]
  var entries: [JournalEntry] = []

  static func append(_ entry: JournalEntry, by client: RaftClient<Self>, within limit: Duration)
    async throws -> Int
  { try await client.write(Append(entry: entry), within: limit) }

  static func entries(
    _ numbers: ClosedRange<Int>, by client: RaftClient<Self>, _ consistency: ReadConsistency
  ) async throws -> [JournalEntry] {
    try await client.read(Read(numbers: numbers), consistency: consistency)
  }
}

#if SQLite
enum SQLiteJournal: SQLiteApplication {
  typealias Event = JournalEntry
  typealias Effect = JournalEntry

  struct Append: SQLiteOperation {
    let entry: JournalEntry

    func apply(to database: SQLiteDatabase, in step: Step<SQLiteJournal>) throws -> Int {
      try database.migrate([
        "CREATE TABLE journal (number INTEGER PRIMARY KEY, kind, write, timer, delay, time)"
      ])
      let number = try database.query("SELECT count(*) + 1 FROM journal", as: Int.self)[0]
      let new = self.entry.applied(as: number, in: step, operation: Self.init(entry:))
      try database.execute(
        """
        INSERT INTO journal VALUES
        (\(number), \(new.kind.rawValue), \(new.write), \(new.timer), \(new.delay), \(new.time))
        """)
      return number
    }
  }

  struct Read: SQLiteQuery {
    typealias State = SQLiteJournal
    let first: Int, last: Int

    func run(on database: SQLiteDatabase) throws -> [JournalEntry] {
      try database.query(
        "SELECT * FROM journal WHERE number BETWEEN \(self.first) AND \(self.last) ORDER BY number",
        as: JournalEntry.self)
    }
  }

  static let operations: Operations<Self> = ["append": Append.self, "read": Read.self]
}

extension SQLiteMachine<AnyOperation<SQLiteJournal>>: JournalMachine {
  static func append(
    _ entry: JournalEntry, by client: RaftClient<SQLiteJournal.Machine>, within limit: Duration
  ) async throws -> Int {
    try await client.write(SQLiteJournal.Append(entry: entry), within: limit)
  }

  static func entries(
    _ numbers: ClosedRange<Int>, by client: RaftClient<SQLiteJournal.Machine>,
    _ consistency: ReadConsistency
  ) async throws -> [JournalEntry] {
    let query = SQLiteJournal.Read(first: numbers.lowerBound, last: numbers.upperBound)
    return try await client.read(query, consistency: consistency)
  }
}
#endif
