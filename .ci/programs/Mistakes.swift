// Mistakes of a new user, and what the compiler must say about them; check-examples verifies that.
import RaftSQLite

enum Shop: SQLiteApplication { static let migrations: SQLiteMigrations = [] }

func mistakes(
  server: RaftServer<Shop.Machine>, client: RaftClient<Shop.Machine>, time: Timestamp,
  end: Timestamp?
) async throws {
  // expected-error@+1 {{compile-time constant}}
  let _: SQL = "SELECT \(time)"  // expected-warning {{(date: time) for a text}}
  // expected-error@+1 {{compile-time constant}}
  let _: SQL = "SELECT \(end)"  // expected-warning {{(time?.nanoseconds) for an integer}}
  let _: SQL = "SELECT \(date: time), \(date: end), \(time.nanoseconds)"
  try await server.migrate(["CREATE TABLE t (a)"])  // expected-error {{static let migrations}}
  try await server.execute("DELETE FROM t")  // expected-error {{list a SQLiteOperation}}
  try await client.execute("DELETE FROM t")  // expected-error {{list a SQLiteOperation}}
  _ = try await client.query("SELECT 1", as: Int.self)  // expected-error {{list a SQLiteQuery}}
  let _: [Int] = try await client.query("SELECT 1")  // expected-error {{list a SQLiteQuery}}
}

struct Count: SQLiteQuery {
  typealias State = Shop

  func run(on database: SQLiteDatabase) throws -> Int { 0 }
}

struct Order: SQLiteOperation {
  enum Failure: Error, Codable { case soldOut }

  func apply(to database: SQLiteDatabase, in step: Step<Shop>) throws(Failure) {
    try database.execute("DELETE FROM t")  // expected-error {{NeedsPlainThrows}}
    _ = try database.query("SELECT 1", as: Int.self)  // expected-error {{NeedsPlainThrows}}
    _ = try database.queryFirst("SELECT 1", as: Int.self)  // expected-error {{NeedsPlainThrows}}
    try database.forEach("SELECT 1") { (_: Int) in }  // expected-error {{NeedsPlainThrows}}
  }
}

struct Mail: Codable { var text: String }

struct Tags: ReplicatedState {
  typealias Effect = Mail

  struct Count: ReplicatedQuery {
    func run(on tags: Tags) -> Int { 0 }
  }
}

func typedQueries(
  server: RaftServer<Shop.Machine>, client: RaftClient<Shop.Machine>, tags: RaftServer<Tags>
) async throws {
  _ = try await server.query(Count())  // expected-error {{renamed to 'read(}}
  _ = try await client.query(Count(), consistency: .local)  // expected-error {{renamed to 'read(}}
  _ = try await tags.query(Tags.Count())  // expected-error {{renamed to 'read(}}
}

func effects(host: RaftHost<Tags>, send: @Sendable (String, Mail) async throws -> Void) async throws
{
  // expected-error@+1 {{host.runOnEachReplica}}
  try await host.performEffects { mail, id in try await send(id, mail) }
  // expected-error@+1 {{host.runOnEachReplica}}
  try await host.performEffects(concurrency: 4) { mail, id, attempt in try await send(id, mail) }
  // expected-error@+1 {{host.runOnEachReplica}}
  try await host.performEffects { group, mail, id in try await send(group, mail) }
  // expected-error@+1 {{host.runOnEachReplica}}
  try await host.performEffects(returning: Int.self) { mail, id in mail.text.count }
  // expected-error@+1 {{host.runOnEachReplica}}
  try await host.performEffects { mail, id in
    guard !mail.text.isEmpty else { return }
    try await send(id, mail)
  }
}

// With text as the effect, a handler with three parameters fits two guesses.
enum Texts: SQLiteApplication {
  typealias Effect = String

  static let migrations: SQLiteMigrations = []
}

func effects(host: RaftHost<Texts.Machine>) async throws {
  // expected-error@+1 {{host.runOnEachReplica}}
  try await host.performEffects { group, text, id in print(text) }
}

func withoutAwait(server: RaftServer<Tags>, host: RaftHost<Tags>) async {
  _ = server.status  // expected-error {{not marked with 'await'}} expected-note {{is 'async'}}
  _ = server.readiness  // expected-error {{not marked with 'await'}} expected-note {{is 'async'}}
  // expected-error@+1 {{not marked with 'await'}} expected-note@+1 {{is 'async'}}
  _ = server.prometheusText
  _ = host.status  // expected-error {{not marked with 'await'}} expected-note {{is 'async'}}
  _ = host.readiness  // expected-error {{not marked with 'await'}} expected-note {{is 'async'}}
  // expected-error@+1 {{not marked with 'await'}} expected-note@+1 {{is 'async'}}
  _ = host.prometheusText
}

// The compiler checks a type's arguments before it looks at any member, so no declaration can add to this message. Without
// the constraint, programs that extend `RaftClient` or are generic over it would no longer compile.
// expected-error@+1 {{does not conform to protocol 'StateMachine'}}
typealias Wrong = RaftClient<Shop>

// A function value keeps the type that it had before hosts got their own.
func settings(environment: ServerEnvironment, options: inout ServerOptions) {
  let configure = environment.configure
  configure(&options)
  let _: (inout RaftHostOptions) -> Void = environment.configure
}

// Steps of another type would never run.
// expected-error@+1 {{does not conform to protocol 'SQLiteApplication'}} expected-note@+1 {{add stubs}}
enum Untyped: SQLiteApplication {
  static let migrations = ["CREATE TABLE t (a)"]  // expected-note {{non-matching type '[String]'}}
}

func serverWithoutPeers() async throws {
  // expected-warning @+1 {{use RaftServer(_:id:at:in:peers:configure:)}}
  _ = try await RaftServer(id: 1, machine: Tags(), at: "127.0.0.1:7001", in: "data")
}

// A job that returned would start again on the next server.
func jobsThatReturn(server: RaftServer<Tags>, pay: @escaping @Sendable () async throws -> Void)
  async throws
{
  // expected-error@+1 {{'Never'}}
  try await server.runOnOneServer("bonus") { _ in try await pay() }
  // expected-error@+1 {{'Never'}}
  try await server.coordination.lead("bonus") { _ in try await pay() }
}
