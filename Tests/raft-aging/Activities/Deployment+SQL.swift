#if SQLite
import RaftSQLite
import RaftService

extension Deployment where Machine == SQLiteCounter.Machine {
  /// Inserts and deletes rows, violates a constraint, and queries.
  var sql: Activity {
    Activity("sql", rounds: 12) { (round: Int) in
      let follower = try await self.follower
      try await follower.write(SQLiteCounter.ReplaceNote(number: round))
      do {
        try await follower.write(SQLiteCounter.ReplaceNote(number: round))
        try require(false)
      } catch let error as SQLiteError {
        try require(error.constraint == .unique)
      }
      let query: SQL = "SELECT number FROM notes WHERE number IN (\(each: [round - 1, round]))"
      try require(try await follower.query(query, as: Int.self) == [round])
    }
  }
}
#endif
