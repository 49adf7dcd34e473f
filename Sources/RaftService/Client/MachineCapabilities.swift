import Raft
import RaftCluster
import RaftConcurrency

/// Adapts a type of state machine to the requests of clients.
///
/// Queries run differently on a state in memory and on a database, and only some machines have
/// operations. Finding that out takes dynamic casts, which are slow, so the initializer does them
/// once.
struct MachineCapabilities<Machine: StateMachine>: Sendable {
  /// The name of the machine's type, which a client's request must match.
  let name = "\(Machine.self)"
  /// Whether the machine is durable but not a `DatabaseMachine`, such as a wrapper around one.
  ///
  /// Its commands cannot be held back until only the leader runs them.
  let wrapsDatabase: Bool
  /// Returns the value that client filters see: the operation in a command, or else the command
  /// itself.
  let operation: @Sendable (Machine.Command) -> any Sendable
  private let database: (any DatabaseMachine.Type)?
  /// The application that lists the queries.
  private let application: (any RaftApplication.Type)?

  init() {
    let database = Machine.self as? any DatabaseMachine.Type
    let command = Machine.Command.self as? any OperationCommand.Type
    self.database = database
    self.wrapsDatabase = Machine.self is any DurableStateMachine.Type && database == nil
    if let command {
      self.operation = command.unwrapping(Machine.Command.self)
    } else {
      self.operation = { $0 }
    }
    self.application = Self.application
  }

  /// The application that lists the machine's operations and queries.
  static var application: (any RaftApplication.Type)? {
    (Machine.Command.self as? any OperationCommand.Type)?.application
      ?? (Machine.self as? any DatabaseMachine.Type)?.queryApplication
      ?? Machine.self as? any RaftApplication.Type
  }

  /// Waits until the replica can limit the work of a client's command.
  ///
  /// - Throws: `invalid` if the machine's response cannot be encoded for a client, or the error of
  ///   the wait.
  func prepareForCommands(at replica: RaftServer<Machine>, within limit: Duration)
    async throws(ClusterError)
  {
    if let type = replica.forwarding.coder.uncodableSuccess {
      throw ClusterError(.invalid, "a client cannot get the response: \(type) is not Codable")
    }
    guard let database, replica.forwarding.runsCommandsOnEveryReplica,
      replica.options.clientWorkLimit < .max
    else { return }
    try await database.prepareForCommand(at: replica, within: limit)
  }

  /// Looks up a query by name in the application's `operations`.
  func entry(ofQuery name: String) throws(ClusterError) -> ListedOperation {
    guard let entry = self.application?.operation(named: name) else {
      throw .unknownQuery(name, of: Machine.self)
    }
    return entry
  }

  /// Runs a query, and returns the bytes of its result.
  func run(
    _ query: ListedQuery, at replica: RaftServer<Machine>, _ consistency: ReadConsistency,
    _ limit: Duration
  ) async throws(ClusterError) -> [UInt8] {
    if let database {
      return try await database.respond(to: query, at: replica, consistency, within: limit)
    }
    return try await replica.node.clock.inBackground { () throws(ClusterError) in
      try await replica.respond(to: query, consistency, within: limit)
    }
  }

  /// Runs queries as a ``QueryBatch``, and returns the results that are ready for its reply.
  func run(
    _ queries: [ListedQuery], at replica: RaftServer<Machine>, _ consistency: ReadConsistency,
    _ limit: Duration
  ) async throws(ClusterError) -> QueryBatch.Results {
    guard !queries.isEmpty else { return QueryBatch.Results() }
    let clock: any NodeClock = replica.node.clock
    let deadline: Deadline = clock.deadline(in: limit)
    // One read barrier serves the whole batch. A replica's state only moves forward, so all later
    // local reads have the requested consistency.
    try await replica.reach(consistency, within: limit)
    // Under a test's clock, queries in memory take no time, and real time would make the run
    // irreproducible.
    let isTimed: Bool = self.database != nil || clock.executing == nil
    let batch = QueryBatch(queries, timeSlice: isTimed ? QueryBatch.timeSlice : nil)
    // The last query may outlast this call.
    var stoppable: Task<Void, Never>?
    if let database {
      stoppable = Task(executorPreference: clock.taskExecutor) {
        await database.run(batch, at: replica, within: deadline.remaining)
      }
    } else {
      Task(executorPreference: clock.workExecutor) {
        await replica.run(batch, within: deadline.remaining)
      }
    }
    var results: QueryBatch.Results = try await batch.results.wait().get()
    results.task = stoppable
    // If the database is corrupt, discard the results. The client repeats the queries in individual
    // calls, which report the error.
    return self.database?.isIntact(at: replica) == false ? QueryBatch.Results() : results
  }
}

/// The command of a machine with operations.
private protocol OperationCommand {
  static var application: any RaftApplication.Type { get }

  /// Returns a function that extracts the operation from a command.
  ///
  /// `Command` must be the conforming type.
  static func unwrapping<Command>(_: Command.Type) -> @Sendable (Command) -> any Sendable
}

extension AnyOperation: OperationCommand {
  fileprivate static var application: any RaftApplication.Type { Application.self }

  fileprivate static func unwrapping<Command>(_: Command.Type)
    -> @Sendable (Command) -> any Sendable
  {
    precondition(Command.self == Self.self, "the command is not an operation")
    return { unsafeBitCast($0, to: Self.self).operation }
  }
}

extension RaftApplication {
  fileprivate static func operation(named name: String) -> ListedOperation? {
    self.operations.byName[name]
  }
}
