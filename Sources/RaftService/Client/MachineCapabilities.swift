import Raft
import RaftCluster
import RaftConcurrency

/// What clients can do with a type of machine; it is found out once, since casts are slow.
struct MachineCapabilities<Machine: StateMachine>: Sendable {
  let name = "\(Machine.self)"
  /// Whether the machine is durable, but no database whose commands can wait until only the leader runs them.
  let wrapsDatabase: Bool
  /// What the filters see of a command.
  let operation: @Sendable (Machine.Command) -> any Sendable
  private let database: (any DatabaseMachine.Type)?
  /// The application that lists the queries.
  private let application: (any RaftApplication.Type)?

  init() {
    let (database, command) = (
      Machine.self as? any DatabaseMachine.Type, Machine.Command.self as? any OperationCommand.Type
    )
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

  /// Waits until the replica can bound what a client's command costs, and throws if it cannot respond.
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

  /// Runs queries as a ``QueryBatch``, and returns what its reply has.
  func run(
    _ queries: [ListedQuery], at replica: RaftServer<Machine>, _ consistency: ReadConsistency,
    _ limit: Duration
  ) async throws(ClusterError) -> QueryBatch.Results {
    guard !queries.isEmpty else { return QueryBatch.Results() }
    let clock: any NodeClock = replica.node.clock
    let deadline: Deadline = clock.deadline(in: limit)
    // A replica's state only moves forward, so after this its local reads are as current as wanted.
    try await replica.reach(consistency, within: limit)
    // Under a test's clock, queries in memory take no time, and real time would make the run irreproducible.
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
    // In calls of their own, the queries report what is wrong with the database.
    return self.database?.isIntact(at: replica) == false ? QueryBatch.Results() : results
  }
}

/// The command of a machine with operations.
private protocol OperationCommand {
  static var application: any RaftApplication.Type { get }

  /// Returns the function that takes the operation out of a command, whose type must be this one.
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
