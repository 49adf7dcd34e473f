#if SQLite
import RaftPlatform
import RaftSQLite
import Testing

/// Two replicas and the entries between them, driven as a leader's pipeline and its nodes would.
final class ChangeLog {
  enum Entry {
    case part([UInt8])
    case command(SQL)
  }

  var leader: Replica
  var follower: Replica
  /// The entry with index 1 is first.
  private(set) var entries: [Entry] = []
  /// About how long a part is.
  var partBytes = 1 << 16

  /// - Parameter before: Commands that each replica runs itself; without any, they get their base at once.
  init(before commands: [SQL] = []) throws {
    (self.leader, self.follower) = try (Replica(), Replica())
    for sql in commands.isEmpty ? ["SELECT 1"] : commands { try self.append(.command(sql)) }
    if commands.isEmpty { try self.append(self.leader.changes.copyBase()) }
  }

  /// Runs commands on the leader without proposing their change.
  @discardableResult
  func run(_ statements: [SQL], workLimit: Int = 100_000_000) throws -> SQLiteResponse<[SQLResult]>
  {
    try self.run(SQLCommand(statements, workLimit: workLimit))
  }

  /// Repeats the command if it has reached its limit of time while its thread hardly ran.
  ///
  /// That limit is one of real time, and the threads of long runs give way to all others.
  func run(_ command: SQLCommand) throws -> SQLiteResponse<[SQLResult]> {
    var writer = PayloadWriter()
    SQLMachine.encode(command, into: &writer)
    let context = ApplyContext(logID: self.leader.position, timestamp: Replica.time)
    for _ in 0..<10 {
      let (start, used) = (ContinuousClock.now, threadProcessorTime())
      var reader = PayloadReader(
        try self.leader.changes.run(PayloadReader(writer.bytes), in: context))
      let response: SQLiteResponse<[SQLResult]> = try reader.decode()
      guard case .failure(let error) = response, error.message.contains("takes longer than"),
        ContinuousClock.now - start > .seconds(30), threadProcessorTime() - used < .seconds(10)
      else { return response }
    }
    throw StorageError(.io, "the command has run out of time repeatedly, with an idle thread")
  }

  /// The parts of the change of the commands that have run since the last call.
  func takeParts() throws -> [[UInt8]] {
    guard let change = try self.leader.changes.takeChange() else { return [] }
    var parts: [(bytes: [UInt8], isLast: Bool)] = []
    repeat {
      parts.append(try change.nextPart(bytes: self.partBytes))
    } while parts.last?.isLast == false
    return parts.map(\.bytes)
  }

  /// Runs a command, and applies its change on both replicas.
  @discardableResult
  func execute(_ sql: SQL, workLimit: Int = 100_000_000) throws -> SQLResult {
    let response = try self.run([sql], workLimit: workLimit)
    for part in try self.takeParts() { try self.append(.part(part)) }
    return try response.get()[0]
  }

  /// The error of a command; `nil` if it succeeds.
  func error(_ sql: SQL, workLimit: Int = 100_000_000) throws -> SQLiteError? {
    do { try self.execute(sql, workLimit: workLimit) } catch let error as SQLiteError {
      return error
    }
    return nil
  }

  /// Appends all parts of a change, and calls the body between them.
  func append(_ change: any StateChange, between body: () throws -> Void = {}) throws {
    while true {
      let part = try change.nextPart(bytes: self.partBytes)
      try self.append(.part(part.bytes))
      if part.isLast { return }
      try body()
    }
  }

  func append(_ entry: Entry) throws {
    self.entries.append(entry)
    for replica in [self.leader, self.follower] { try self.catchUp(replica) }
  }

  /// Applies the entries that a replica lacks, each as a batch.
  func catchUp(_ replica: Replica) throws {
    for entry in self.entries.dropFirst(Int(replica.index)) {
      switch entry {
      case .part(let bytes): try replica.apply(part: bytes)
      case .command(let sql): _ = try replica.apply(SQLCommand([sql]))
      }
      try replica.commit()
    }
  }

  /// Expects that both files are equal byte for byte, and sound; returns the follower's rows.
  @discardableResult
  func rows(_ sql: SQL = "SELECT 1", sourceLocation: SourceLocation = #_sourceLocation) async throws
    -> [[SQLValue]]
  {
    let files = [
      try await Replica.content(of: self.leader.machine.freeze()),
      try await Replica.content(of: self.follower.machine.freeze()),
    ]
    let areEqual = files[0] == files[1]
    #expect(areEqual, sourceLocation: sourceLocation)
    let findings = try await self.follower.query("PRAGMA integrity_check", as: String.self)
    #expect(findings == ["ok"], sourceLocation: sourceLocation)
    return try await self.follower.machine.store.query(within: .seconds(100)) {
      try $0.execute(sql).rows
    }
  }
}

extension Replica {
  var changes: any ChangeStore {
    get throws { try #require(self.machine.changes) }
  }
}

/// SQL that begins a statement with a table `n` of so many rows `x`.
func numbers(_ count: Int) -> SQL {
  "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT \(count))"
}
#endif
