import Raft
import RaftCluster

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
    self.application =
      command?.application ?? database?.queryApplication ?? Machine.self
      as? any RaftApplication.Type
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

  /// The function that decodes the query with this name.
  func reader(ofQuery name: String) throws(ClusterError) -> (PayloadReader) throws ->
    any RaftOperation
  {
    guard let entry = self.application?.operation(named: name) else { throw self.unknown(name) }
    return { reader in
      try entry.checkSender()
      return try entry.type.decoded(from: reader)
    }
  }

  /// Runs a query, and returns the bytes of its result.
  func run(
    _ query: any RaftOperation, named name: String, at replica: RaftServer<Machine>,
    _ consistency: ReadConsistency, _ limit: Duration
  ) async throws(ClusterError) -> [UInt8] {
    let result =
      if let query = query as? any ReplicatedQuery {
        try await query.respond(at: replica, consistency, within: limit)
      } else {
        try await self.database?.respond(
          to: query, at: replica, consistency, within: limit,
          workLimit: replica.options.clientWorkLimit)
      }
    guard let result else { throw self.unknown(name) }
    return result
  }

  private func unknown(_ query: String) -> ClusterError {
    ClusterError(.unsupported, "\(self.name) has no query '\(query.prefix(100))'")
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
    precondition(Command.self == Self.self, "the command is no operation")
    return { unsafeBitCast($0, to: Self.self).operation }
  }
}

extension RaftApplication {
  fileprivate static func operation(named name: String) -> ListedOperation? {
    self.operations.byName[name]
  }
}

extension RaftOperation {
  fileprivate static func decoded(from reader: PayloadReader) throws -> any RaftOperation {
    var reader = reader
    return try reader.decode(Self.self)
  }
}
