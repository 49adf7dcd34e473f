#if SQLite
import CSQLite
import Raft
import RaftCollections
import RaftConcurrency
import RaftService
import Synchronization

/// Runs queries on read-only connections, beside the writing connection.
///
/// For each query that may run, a *turn* waits for a thread of the pool, which a host shares among its
/// databases. Only a turn with a thread wakes a sleeping database, so waiting queries keep none open. If the slow
/// queries of other databases hold all those threads, one turn gets a spare thread.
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
  /// Whether the task pauses between its queries, so that pages are still worth collecting.
  static let isPaced = TaskLocal(wrappedValue: false)
  private static let waitingMax = 10_000

  private let path: String
  private let layer: ChecksumVFS
  private let extensions: SQLExtensions
  private let state = Monitor(State())
  private let schemaChanges = Atomic(0)
  /// Set while writers may have responses for changes that are not committed.
  private let openBatch = Guarded<(end: Promise<Void>, changesSchema: Bool)?>(nil)
  /// The applied pages that the files may lack; `nil` while the database is closed, or in format 1.
  let buffer = Guarded<PageBuffer?>(nil)

  /// The meter of the replica, for its commands too; `nil` without a server.
  let callMeter = Guarded<CallMeter?>(nil)

  /// Creates readers that are paused.
  init(of path: String, _ layer: ChecksumVFS, _ extensions: SQLExtensions) {
    (self.path, self.layer, self.extensions) = (path, layer, extensions)
  }

  /// The number of queries that wait for a turn.
  var waitingCount: Int { self.state.withLock { $0.waiting.count } }

  /// Runs the body in a read transaction; again, if the writer interrupts it before it delivers a row.
  ///
  /// - Parameter name: The name under which the body is measured; `nil` if it is not, or measures itself.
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
      guard state.waiting.count < Self.waitingMax else {
        throw SQLiteError(.limit, "\(Self.waitingMax) queries are waiting")
      }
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

  private func dispatch(_ state: inout State) {
    let (account, countMax) = (state.host?.account, state.countMax)
    // Only one turn looks for a query, and starts the next turn when it has one. Quick queries then wake few threads.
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

  private func addSpareTurn(_ state: inout State) {
    guard state.running.isEmpty, !state.waiting.isEmpty, !state.isPaused, !state.hasSpareTurn,
      let account = state.host?.account, let threads = try? account.budget.spareQueryThreads()
    else { return }
    state.hasSpareTurn = true
    threads.submit {
      // Until now it must not stand in for a turn that may get its thread sooner.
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

  /// Takes the next query, or ends the turn if none waits and may run.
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

  /// Runs a query, and in its transaction those that were already waiting when that began.
  ///
  /// - Returns: The last of the queries, with its response, which must wait until the transaction has ended.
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
        // The body may have caught it.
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
    }
    reader.connection = connection
    try onDisk { try connection.run(.begin) }
    return connection
  }

  /// Waits until queries see all writes that have their responses; `false` after the limit.
  func awaitCommit(within limit: Duration) async -> Bool {
    guard let batch = self.openBatch.withLock({ $0?.end }) else { return true }
    return await batch.value(within: limit, isForThread: true) != nil
  }

  // MARK: For the writer

  func noteOpenBatch(changesSchema: Bool = false) {
    self.openBatch.withLock {
      $0 = ($0?.end ?? Promise(), changesSchema || $0?.changesSchema == true)
    }
  }

  func noteCommit() {
    let end = self.openBatch.withLock { batch in
      if batch?.changesSchema == true { self.noteSchemaChange() }
      return batch.take()?.end
    }
    end?.fulfill(())
  }

  /// Makes later queries load the schema and the statistics anew; call it after their commit.
  ///
  /// SQLite itself notices no new statistics, and a new schema only when a statement reads a table.
  func noteSchemaChange() { self.schemaChanges.add(1, ordering: .releasing) }

  /// Starts no further query, and waits briefly for the running ones; `true` if they have ended.
  ///
  /// - Parameter isUrgent: Whether to interrupt those that take another second, which then begin again.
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

  /// Uses the threads of a host; the function must lead to ``wakeUp()``, or to a failure.
  func join(_ account: DatabaseAccount, requestWaking: @escaping @Sendable () -> Void) {
    self.state.withLock { $0.host = (account, requestWaking) }
  }

  /// Closes the connections; `false`, without a change, if a query runs or is about to.
  func fallAsleep() -> Bool {
    let isAsleep = self.state.withLock { state in
      state.isAsleep = state.running.isEmpty && !state.isWanted
      return state.isAsleep
    }
    if isAsleep { self.closeConnections() }
    return isAsleep
  }

  func wakeUp() {
    self.state.withLock { $0.isAsleep = false }
    self.state.wake()
  }

  /// Pauses, closes the connections, and ends the threads unless they are those of a host.
  func disconnect() {
    self.state.withLock { ($0.isPaused, $0.threads) = (true, nil) }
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

  /// Ends the running queries, which then begin again.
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
