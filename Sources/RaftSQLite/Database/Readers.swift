#if SQLite
import CRaftSQLite
import Raft
import RaftCollections
import RaftConcurrency
import RaftService
import Synchronization

/// Runs queries on read-only connections, concurrently with the writing connection.
///
/// Queries block their threads, and a host may have thousands of databases, so they wait in a
/// queue. A *turn* is a job in a thread pool that takes queries from that queue and runs them. A
/// host shares the pool among its databases. If the slow queries of other databases hold all of its
/// threads, one turn gets a spare thread. Only a turn that has a thread wakes a sleeping database,
/// so queued queries keep no files open.
///
/// Each query runs in a read transaction that began after the query arrived, and so sees every
/// write that was committed before. The writer can pause or interrupt the queries when it needs the
/// files for itself.
final class Readers: Sendable {
  /// Whether a turn keeps its thread after a query.
  private enum Turn {
    case goesOn, isOver
  }

  /// The pragmas that take an argument and only read.
  static let inspectingPragmas: Set<String> = [
    "table_info", "table_xinfo", "table_list", "index_list", "index_info", "index_xinfo",
    "foreign_key_list", "foreign_key_check", "integrity_check", "quick_check",
  ]
  /// How many queries of a server run at once.
  static var countMax: Int { 8 }
  /// Whether the current task pauses between its queries, so that buffering pages still pays off.
  static let isPaced = TaskLocal(wrappedValue: false)

  private let path: String
  private let layer: ChecksumVFS
  private let extensions: SQLExtensions
  private let state = Monitor(State())
  /// Counts the changes of the schema; a connection that was opened before the last one is
  /// replaced.
  private let schemaChanges = Atomic(0)
  /// Set while a batch is applied but not committed, so that writers may be ahead of queries.
  private let openBatch = Guarded<(end: Promise<Void>, changesSchema: Bool)?>(nil)
  /// The applied pages that are not in the files yet; `nil` while closed, or in format 1.
  let buffer = Guarded<PageBuffer?>(nil)

  /// The meter for the replica's queries and commands; `nil` without a server.
  let callMeter = Guarded<CallMeter?>(nil)

  /// Creates readers that are paused.
  init(of path: String, _ layer: ChecksumVFS, _ extensions: SQLExtensions) {
    self.path = path
    self.layer = layer
    self.extensions = extensions
  }

  /// The number of queries that wait for a turn.
  var waitingCount: Int { self.state.withLock { $0.waiting.count } }

  /// Runs the body in a read transaction.
  ///
  /// If the writer interrupts the body before it has delivered a row, it runs again. `name` is the
  /// name under which it is timed; `nil` if it is not timed, or times itself.
  func query<Value: Sendable>(
    within limit: Duration, named name: CallName? = nil,
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws -> Value {
    let promise = Promise<Result<Value, any Error>>()
    let meter: CallMeter? = name == nil ? nil : self.callMeter.withLock { $0 }
    let job = Job(seconds: Int(min(limit, .seconds(1 << 40)).components.seconds)) { database in
      let result: Result<Value, any Error> = database.flatMap { database in
        Result { try meter.measure(name) { try body(database) } }
      }
      return { promise.fulfill(result) }
    }
    let isInHost = try self.state.withLock { state in
      if let failure = state.failure { throw failure }
      state.lastJobNumber += 1
      job.number = state.lastJobNumber
      state.waiting.append(job)
      self.dispatch(&state)
      return state.host != nil
    }
    var rest = limit
    repeat {
      // After this wait, the slow queries of other databases may hold all threads: ask for a spare.
      let wait = isInHost ? min(rest, .milliseconds(250)) : rest
      if let result = await promise.value(within: wait, isForThread: true) {
        return try result.get()
      }
      rest -= wait
      self.state.withLock { self.addSpareTurn(&$0) }
    } while rest > .zero && !Task.isCancelled
    self.state.withLock { _ in job.isAbandoned.store(true, ordering: .relaxed) }
    self.state.wake()
    try Task.checkCancellation()
    var error = SQLiteError(.limit, "timeout: the query did not end within \(limit)")
    error.isTimeout = true
    throw error
  }

  /// Submits turns to the thread pool for the waiting queries, as far as the limit allows.
  private func dispatch(_ state: inout State) {
    let account = state.host?.account
    let countMax = state.countMax
    // Only one turn at a time looks for a query, and it submits the next turn when it has found
    // one. Quick queries therefore wake few threads.
    while !state.isPaused,
      state.turnCount < min(countMax, state.running.count + min(state.waiting.count, 1))
    {
      do {
        state.threads =
          try state.threads ?? account?.budget.queryThreads()
          ?? ThreadPool(named: "raft-query", threadsMax: countMax)
        state.turnCount += 1
        state.threads?.submit {
          if let account { account.query { self.takeTurn() } } else { self.takeTurn() }
        }
      } catch {
        state.waiting.popFirst()?.run(.failure(StorageError(.io, "\(error)")))()
      }
    }
  }

  /// Submits a turn to the host's spare threads, if queries wait and none is running.
  private func addSpareTurn(_ state: inout State) {
    guard state.running.isEmpty, !state.waiting.isEmpty, !state.isPaused, !state.hasSpareTurn,
      let account = state.host?.account, let threads = try? account.budget.spareQueryThreads()
    else { return }
    state.hasSpareTurn = true
    threads.submit {
      // The spare turn is counted only once it has a thread. Otherwise it would prevent a regular
      // turn that might get its thread sooner.
      self.state.withLock { $0.turnCount += 1 }
      account.query { self.takeTurn(isSpare: true) }
      self.state.withLock { state in
        state.hasSpareTurn = false
        self.addSpareTurn(&state)
      }
    }
  }

  /// Runs the queries that wait, until other databases of a host need the thread.
  private func takeTurn(isSpare: Bool = false) {
    while let (job, reader) = self.nextQuery() {
      guard self.run(job, on: reader, isSpare: isSpare) == .goesOn else { return }
    }
  }

  /// Takes the next query and a reader for it, and first waits for a sleeping database to wake.
  ///
  /// It ends the turn and returns `nil` if no query waits, or none may start.
  private func nextQuery() -> (job: Job, reader: Reader)? {
    let next = self.state.wait { state -> (job: Job, reader: Reader)?? in
      while state.waiting.first?.isAbandoned.load(ordering: .relaxed) == true {
        state.waiting.removeFirst()
      }
      if state.isAsleep, !state.waiting.isEmpty {
        if !exchange(&state.isWanted, with: true) { state.host?.requestWaking() }
        return nil
      }
      state.isWanted = false
      guard !state.isPaused, state.running.count < state.countMax,
        let job = state.waiting.popFirst()
      else {
        state.turnCount -= 1
        return .some(nil)
      }
      state.changeThreadLimit(by: 1)
      let reader: Reader = state.idle.popLast() ?? Reader()
      reader.lastJobNumber = state.lastJobNumber
      state.running.append((job, reader))
      self.dispatch(&state)
      return .some(state.running.last)
    }
    return next ?? nil
  }

  /// Runs a query, and then in the same transaction those that were waiting when it began.
  ///
  /// - Returns: The last of these queries, and the function that delivers its result. Call that
  ///   after the transaction has ended.
  private func runTransaction(from first: Job, on reader: Reader, isSpare: Bool)
    -> (job: Job, respond: () -> Void)
  {
    var job: Job = first
    var database: Result<Connection, any Error> = Result { try self.begin(job, on: reader) }
    while true {
      job.reset()
      reader.connection?.resetMemory()
      var respond: () -> Void = job.run(database.map { SQLiteDatabase(connection: $0, rules: job) })
      _ = job.reserve(0)
      do {
        try self.layer.index.check()
        // The body may have caught the connection's error, which must still fail the query.
        if let failure = reader.connection?.failure { throw failure }
      } catch {
        database = .failure(error)
        respond = job.run(.failure(error))
      }
      guard case .success(let connection) = database,
        SQLiteDatabase(connection: connection, rules: job).admitsFurtherQueries,
        let next = self.state.withLock({ $0.takeSuccessor(of: job, on: reader, isSpare: isSpare) })
      else { return (job, respond) }
      respond()
      job = next
    }
  }

  /// Runs a transaction, closes the connection if it is not kept, and then makes the reader idle.
  private func run(_ first: Job, on reader: Reader, isSpare: Bool) -> Turn {
    let last = self.runTransaction(from: first, on: reader, isSpare: isSpare)
    let job: Job = last.job
    var respond: () -> Void = last.respond
    if reader.connection?.isInDoubt == true || job.isOverdue
      || (try? reader.connection?.run(.rollback)) == nil
    {
      reader.connection = nil
    }
    let budget: DatabaseBudget? = self.state.withLock { $0.host?.account.budget }
    if let budget { reader.connection?.limitCache(to: budget.cacheBytesShare) }
    let turn: Turn = self.state.withLock { state in
      state.running.removeAll { $0.job === job }
      state.changeThreadLimit(by: -1)
      state.idle.append(reader)
      let isThreadNeeded: Bool = isSpare || state.isThreadNeeded
      if isThreadNeeded { state.turnCount -= 1 }
      if let failure = state.failure {
        respond = job.run(.failure(failure))
      } else if job.isInterrupted.exchange(false, ordering: .relaxed) {
        if job.hasDelivered {
          respond = job.run(.failure(SQLiteError.overtaken))
        } else {
          respond = {}
          state.waiting.append(job)
        }
      }
      self.dispatch(&state)
      return isThreadNeeded ? .isOver : .goesOn
    }
    self.state.wake()
    respond()
    return turn
  }

  /// Begins a read transaction, on a new connection if the reader has none or the schema has
  /// changed.
  private func begin(_ job: Job, on reader: Reader) throws(StorageError) -> Connection {
    try self.buffer.withLock { $0 }?.flush(isForQuery: !job.isPaced)
    let changes = self.schemaChanges.load(ordering: .acquiring)
    if exchange(&reader.schemaChanges, with: changes) != changes { reader.connection = nil }
    let connection =
      if let open = reader.connection { open } else {
        try Connection(
          self.path, vfs: self.layer.systems.reader, isReadOnly: true, repair: self.layer.repair)
      }
    if reader.connection == nil {
      try self.extensions.add(to: connection.handle)
      try connection.loadSettings()
      connection.limitDigitsOfReals()
    }
    reader.connection = connection
    try onDisk { try connection.run(.begin) }
    return connection
  }

  /// Waits until queries can see every acknowledged write; `false` if the limit passes first.
  func awaitCommit(within limit: Duration) async -> Bool {
    guard let batch = self.openBatch.withLock({ $0?.end }) else { return true }
    return await batch.value(within: limit, isForThread: true) != nil
  }

  // MARK: For the writer

  /// Records that a batch has changes that queries cannot see until ``noteCommit()``.
  func noteOpenBatch(changesSchema: Bool = false) {
    self.openBatch.withLock {
      $0 = ($0?.end ?? Promise(), changesSchema || $0?.changesSchema == true)
    }
  }

  /// Records that the open batch is committed, and resumes those who wait for it.
  func noteCommit() {
    let end = self.openBatch.withLock { batch in
      if batch?.changesSchema == true { self.noteSchemaChange() }
      return batch.take()?.end
    }
    end?.fulfill(())
  }

  /// Makes later queries reload the schema and the statistics; call it after committing a change.
  ///
  /// SQLite itself notices no new statistics, and a new schema only when a statement reads a table.
  func noteSchemaChange() { self.schemaChanges.add(1, ordering: .releasing) }

  /// Stops starting queries, and waits briefly for the running ones; `true` if they have ended.
  ///
  /// - Parameter isUrgent: Whether to wait for a second and then interrupt the remaining queries,
  ///   which start again later.
  func pause(isUrgent: Bool) -> Bool {
    self.state.withLock { $0.isPaused = true }
    if self.awaitIdle(atMost: isUrgent ? 1_000_000_000 : 20_000_000) { return true }
    guard isUrgent else { return false }
    self.interrupt()
    return self.awaitIdle(atMost: 1_000_000_000)
  }

  func resume() {
    self.state.withLock { state in
      state.isPaused = false
      self.dispatch(&state)
    }
  }

  /// Switches to the threads of a host.
  ///
  /// Each call of `requestWaking` must lead to ``wakeUp()`` or to a failure, since a turn waits for
  /// it.
  func join(_ account: DatabaseAccount, requestWaking: @escaping @Sendable () -> Void) {
    self.state.withLock { $0.host = (account, requestWaking) }
  }

  /// Closes the connections of a database that goes to sleep.
  ///
  /// - Returns: `false`, without a change, if a query is running or about to start.
  func fallAsleep() -> Bool {
    let isAsleep = self.state.withLock { state in
      state.isAsleep = state.running.isEmpty && !state.isWanted
      return state.isAsleep
    }
    if isAsleep { self.closeConnections() }
    return isAsleep
  }

  /// Lets the turns that wait for the sleeping database continue.
  func wakeUp() {
    self.state.withLock { $0.isAsleep = false }
    self.state.wake()
  }

  /// Pauses, closes the connections, and ends the threads unless they are those of a host.
  func disconnect() {
    self.state.withLock {
      $0.isPaused = true
      $0.threads = nil
    }
    self.wakeUp()
    self.noteCommit()
    self.interrupt()
    _ = self.awaitIdle(atMost: nil)
    self.closeConnections()
  }

  private func closeConnections() {
    self.buffer.withLock { $0 = nil }
    for reader in self.state.withLock({ exchange(&$0.idle, with: []) }) { reader.connection = nil }
  }

  /// Fails all present and future queries; `nil` admits them again.
  func reject(with failure: StorageError?) {
    self.state.withLock { state in
      state.failure = failure
      guard let failure else { return }
      while let job = state.waiting.popFirst() { job.run(.failure(failure))() }
    }
    self.state.wake()
  }

  /// Interrupts the running queries, which start again unless they have delivered rows.
  func interrupt() {
    self.state.withLock { state in
      for (job, _) in state.running { job.isInterrupted.store(true, ordering: .relaxed) }
    }
  }

  private func awaitIdle(atMost nanoseconds: Int64?) -> Bool {
    // A query may wait for the repair of a page.
    if nanoseconds == nil, !self.state.withLock({ $0.running.isEmpty }) {
      TestThread.time?.willBlock()
    }
    return self.state.wait(atMost: nanoseconds) { $0.running.isEmpty ? true : nil } ?? false
  }
}

extension SQLiteError {
  fileprivate static let overtaken = SQLiteError(
    .limit,
    "the query was ended after some rows, by 256 MiB of writes or a replacement of the database")
}
#endif
