import RaftSQLite

/// Messages for HTTP receivers, and what has become of each.
///
/// Version 1 posts text to a `HOST:PORT`. Version 2 adds ``Request``, and keeps failed messages for a retry.
enum Webhooks: SQLiteApplication {
  /// A message on its way, with the properties of its ``Send``.
  struct Effect: Codable {
    var receiver: String
    var body: String = ""
    var request: Request?
  }

  /// What is posted, and where.
  struct Request: Codable {
    var url: String
    var body: [UInt8]
    var contentType: String?
    var contentEncoding: String?
  }

  static let version: Int = 2
  static let operations: Operations<Webhooks> = [
    "send": Send.self, "cancel": Cancel.self, "status": Status.self,
    "finish": InternalOperation<Finish>.self, "start": InternalOperation<Start>.self,
    "cleanUp": InternalOperation<CleanUp>.self,
  ]
  static let migrations: SQLiteMigrations = [
    """
    CREATE TABLE messages (id INTEGER PRIMARY KEY AUTOINCREMENT, receiver TEXT NOT NULL,
      status TEXT NOT NULL DEFAULT 'pending', ended TEXT);
    CREATE INDEX messages_by_end ON messages (ended)
    """
  ]
}

/// Puts a message into a queue of its receiver; returns its ID.
struct Send: SQLiteOperation {
  /// Ends the name of a receiver's second queue, whose messages do not wait for each other.
  static let unorderedSuffix: String = "/unordered"

  /// The name of the queue: `HOST:PORT`, perhaps with that suffix.
  ///
  /// A whole URL could bring a secret into the log.
  var receiver: String
  /// The text of a message without a `request`.
  var body: String = ""
  var request: Webhooks.Request?

  var requiredVersion: Int { self.request == nil ? 1 : 2 }

  func apply(to database: SQLiteDatabase, in step: Step<Webhooks>) throws -> Int64 {
    let id = try database.execute("INSERT INTO messages (receiver) VALUES (\(self.receiver))")
      .lastInsertedRowID
    let concurrency: Int = self.receiver.hasSuffix(Self.unorderedSuffix) ? 48 : 1
    // These attempts last about a day.
    let retries = EffectRetries(
      attempts: 32, pauseMax: .seconds(3600), keepsGivenUp: step.context.version >= 2)
    step.perform(
      Webhooks.Effect(receiver: self.receiver, body: self.body, request: self.request),
      name: "\(id)", queue: EffectQueue(self.receiver, concurrency: concurrency, capacity: 10_000),
      retries: retries, then: Finish(id: id))
    return id
  }
}

/// Records how a message has ended, and again after each retry of a failed one.
struct Finish: SQLiteOperation {
  var id: Int64

  func apply(to database: SQLiteDatabase, in step: Step<Webhooks>) throws {
    guard let outcome = step.effectOutcome else { return }
    // A message that was cancelled has that status, unless its running attempt has come to a result.
    guard outcome.status == .succeeded || outcome.status == .givenUp else { return }
    let result = outcome.failure.map { "failed (\($0))" } ?? "delivered"
    let status = "\(result) in attempt \(outcome.attemptCount)"
    try database.execute(
      "UPDATE messages SET status = \(status), ended = datetime('now') WHERE id = \(self.id)")
  }
}

/// Withdraws a message; returns whether it was pending.
struct Cancel: SQLiteOperation {
  var id: Int64

  func apply(to database: SQLiteDatabase, in step: Step<Webhooks>) throws -> Bool {
    let result = try database.execute(
      "UPDATE messages SET status = 'cancelled', ended = datetime('now') WHERE id = \(self.id) AND ended IS NULL"
    )
    guard result.changes == 1 else { return false }
    step.cancelEffect("\(self.id)", keepingCompletion: step.context.version >= 2)
    return true
  }
}

/// Sets the daily clean-up, at 03:00 UTC; each server writes it when it starts.
struct Start: SQLiteOperation {
  func apply(to database: SQLiteDatabase, in step: Step<Webhooks>) {
    step.schedule(
      CleanUp(), every: .seconds(86400), from: .epoch + .seconds(3 * 3600), id: "clean-up")
  }
}

/// Forgets the messages that ended more than 30 days ago, and drops the effects of the failed ones.
struct CleanUp: SQLiteOperation {
  func apply(to database: SQLiteDatabase, in step: Step<Webhooks>) throws {
    let failed: [Int64] = try database.query(
      "SELECT id FROM messages WHERE ended < datetime('now', '-30 days') AND status LIKE 'failed%'")
    for id in failed { step.cancelEffect("\(id)") }
    try database.execute("DELETE FROM messages WHERE ended < datetime('now', '-30 days')")
  }
}

/// What has become of a message; `nil` if it is unknown.
struct Status: SQLiteQuery {
  typealias State = Webhooks
  var id: Int64

  func run(on database: SQLiteDatabase) throws -> String? {
    try database.queryFirst("SELECT status FROM messages WHERE id = \(self.id)")
  }
}
