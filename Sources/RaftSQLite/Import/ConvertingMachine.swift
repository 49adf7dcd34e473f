#if SQLite
public import Raft
package import RaftCluster
public import RaftService

/// The machine of the one build that takes an application from a `Codable` machine to SQLite.
///
/// It runs the former machine, with the log entries and snapshots of the former build, until
/// ``SQLiteCommand/conversionVersion`` is in force. At the next write the leader converts the state,
/// and sends the database through the log. From then on it is a ``SQLiteMachine``.
///
/// It is converted only as the machine of a `RaftServer` or `RaftHost`, without a wrapper.
public struct ConvertingMachine<Former: StateMachine & Codable>: DurableStateMachine
where Former.Command: SQLiteCommand, Former.Response == Former.Command.Output {
  /// The commands of both states.
  public typealias Command = Former.Command

  /// Holds the former machine, until the store drops it.
  fileprivate final class Holder: Conversion {
    var machine: Former
    private let convert: (Former, SQLiteDatabase) throws -> Void

    init(_ machine: Former, _ convert: @escaping (Former, SQLiteDatabase) throws -> Void) {
      (self.machine, self.convert) = (machine, convert)
      super.init(from: Command.conversionVersion ?? .max)
    }

    override func write(to database: SQLiteDatabase) throws {
      try self.convert(self.machine, database)
    }
  }

  fileprivate let sqlite: SQLiteMachine<Command>

  /// Creates a machine.
  ///
  /// - Parameters:
  ///   - former: The machine of the former build, in its initial state.
  ///   - directory: The server's directory, so that the database moves with its log.
  ///   - functions: Functions of the application, for its SQL.
  ///   - collations: Collations of the application, for its SQL.
  ///   - logger: Receives the progress of the conversion, and warnings; by default the server's logger does.
  ///   - convert: Writes the state into an empty database, as one transaction without a work limit.
  ///     It runs on the leader, and need not be deterministic. If it throws, the former machine goes
  ///     on, and the leader tries again at a write after a minute or more.
  public init(
    _ former: Former, in directory: String, functions: [SQLFunction] = [],
    collations: [SQLCollation] = [], logger: NodeLogger = .forMachines,
    convert: @escaping @Sendable (Former, SQLiteDatabase) throws -> Void
  ) {
    self.sqlite = SQLiteMachine(
      in: directory, functions: functions, collations: collations, logger: logger)
    self.sqlite.store.conversion = Holder(former, convert)
  }

  fileprivate var holder: Holder? { self.sqlite.store.conversion as? Holder }

  /// The database.
  public var durableStore: (any DurableStore)? { self.sqlite.store }
  /// The digest of the former machine, or of the database.
  public var digest: UInt64? { self.holder?.machine.digest ?? self.sqlite.digest }
  /// The version of the commands.
  public static var version: Int { Command.version }

  /// The version that the former machine or the command requires.
  public static func version(of command: Command) -> Int {
    max(Former.version(of: command), command.requiredVersion)
  }

  /// Applies the checks of both machines, and rejects a command that they would encode differently.
  public static func validate(_ command: Command) throws {
    try Former.validate(command)
    try command.validate()
    var (former, own) = (PayloadWriter(), PayloadWriter())
    (former.isCanonical, own.isCanonical) = (true, true)
    Former.encode(command, into: &former)
    Self.encode(command, into: &own)
    guard former.bytes != own.bytes else { return }
    throw SQLiteError(
      .rejected, "a conversion needs a conversionVersion, and the default encoding of commands")
  }

  /// Writes the command as both machines do.
  public static func encode(_ command: Command, into writer: inout PayloadWriter) {
    SQLiteMachine.encode(command, into: &writer)
  }

  /// Reads a command as the former machine does.
  public static func decode(_ payload: PayloadReader) throws -> Command {
    try Former.decode(payload).admitted()
  }

  /// Opens the database, which has no position before the conversion.
  public func recover() async throws -> LogID? {
    guard let version = Command.conversionVersion, version > Former.version, version <= Self.version
    else {
      throw SQLiteError(
        .rejected,
        "\(Command.self).conversionVersion must be above \(Former.version), and at most its version"
      )
    }
    guard !(Former.self is any RaftApplication.Type), !(Command.self is any RaftApplication.Type)
    else { throw SQLiteError(.rejected, "timers, events and effects cannot be converted") }
    if let position = try self.sqlite.recover() { return position }
    guard try await self.holder?.machine.recover() == nil else {
      throw SQLiteError(.rejected, "only a machine in memory can be converted")
    }
    return nil
  }

  /// Applies the command to the former machine, while there is one.
  public func apply(_ command: Command, in context: ApplyContext) async throws
    -> SQLiteResponse<Command.Output>
  {
    guard let holder else { return try self.sqlite.apply(command, in: context) }
    try self.sqlite.store.dropConvertedCopy()
    return .success(try await holder.machine.apply(command, in: context))
  }

  /// Returns the former machine's state, or the database file.
  public func freeze() async throws -> any FrozenState {
    guard let holder else { return try self.sqlite.freeze() }
    try holder.checkSnapshot()
    return try await holder.machine.freeze()
  }

  /// Takes a snapshot of either kind.
  public func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) async throws
  {
    let content = PiecewiseReader(content)
    guard let holder, try await content.hasFormerState() else {
      return try await self.sqlite.restore(from: snapshot, reading: content)
    }
    try self.sqlite.store.dropConvertedCopy()
    try await holder.machine.restore(from: snapshot, reading: content)
  }
}

extension ConvertingMachine: ChangeMachine, ResponseCoding {
  package var changes: (any ChangeStore)? { self.sqlite.changes }
  package static var responseCoder: Any? { SQLiteMachine<Command>.responseCoder }
}

extension RaftServer {
  /// Converts the cluster's state, from any server, unless that is done; there is no rollback after it.
  ///
  /// Writes, reads at the leader and renewals of locks wait while the state is converted and sent.
  ///
  /// - Parameter limit: How long to wait for members that lack the version, and for each further step.
  public func convertToSQLite<Former>(within limit: Duration = .seconds(60))
    async throws(ClusterError)
  where Machine == ConvertingMachine<Former> {
    let (version, clock) = (Former.Command.conversionVersion ?? .max, self.node.clock)
    let deadline = clock.deadline(in: limit)
    var writeCount = 0
    while try await self.read(named: nil, .linearizable, within: limit, { $0.holder != nil }) {
      // The leader would reject the writes that share a batch with this one, too.
      let lacking = (self.node.metrics.effectiveMembership.membership?.members ?? [])
        .filter { $0.role == .replica && $0.machineVersion < version }.map(\.id)
      guard lacking.isEmpty else {
        guard !deadline.isOver, !Task.isCancelled else {
          throw ClusterError(.unsupportedVersion(.init(version: version, members: lacking)))
        }
        await clock.sleep(for: .milliseconds(100))
        continue
      }
      // The first write raises the version, and the next one waits for the conversion.
      guard writeCount < 3 else {
        throw ClusterError(
          .unavailable,
          "the conversion has failed, and pauses for a minute or more: see the leader's log")
      }
      try await self.forwarding.writeNothing(version: version, within: limit)
      writeCount += 1
    }
  }

  /// Reads the former machine as `read` does, or after the conversion the database as `query` does.
  public func query<Former, Value: Sendable>(
    _ consistency: ReadConsistency = .linearizable, within limit: Duration = .seconds(10),
    former: @escaping @Sendable (Former) -> Value,
    database: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws -> Value where Machine == ConvertingMachine<Former> {
    let meter: CallMeter? = self.node.callMeter
    let (value, store) = try await self.read(named: nil, consistency, within: limit) { machine in
      let value: Value? = machine.holder.map { holder in
        meter.measure(.closure) { former(holder.machine) }
      }
      return (value, machine.sqlite.store)
    }
    if let value { return value }
    return try await store.query(within: limit, database)
  }
}
#endif
