// Mistakes of a new user, and what the compiler must say about them; check-examples verifies that.
import RaftSQLite

enum Shop: SQLiteApplication {}

func mistakes(
  server: RaftServer<Shop.Machine>, client: RaftClient<Shop.Machine>, time: Timestamp,
  end: Timestamp?
) async throws {
  let _: SQL = "SELECT \(time)"  // expected-warning {{(date: time) for a text}}
  let _: SQL = "SELECT \(end)"  // expected-warning {{(time?.nanoseconds) for the integer}}
  let _: SQL = "SELECT \(date: time), \(date: end), \(time.nanoseconds)"
  try await server.migrate(["CREATE TABLE t (a)"])  // expected-error {{static let migrations}}
  try await server.execute("DELETE FROM t")  // expected-error {{list a SQLiteOperation}}
  try await client.execute("DELETE FROM t")  // expected-error {{list a SQLiteOperation}}
  _ = try await client.query("SELECT 1", as: Int.self)  // expected-error {{list a SQLiteQuery}}
  let _: [Int] = try await client.query("SELECT 1")  // expected-error {{list a SQLiteQuery}}
}

// An application's own declarations with the library's names keep their meaning, without a warning.
enum Former: SQLiteApplication { static let migrations = ["CREATE TABLE t (a)"] }
let steps = Former.migrations + ["DROP TABLE t"]
