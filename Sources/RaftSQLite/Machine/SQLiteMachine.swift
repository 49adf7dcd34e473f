#if SQLite
import CRaftSQLite
public import Raft
import RaftCluster
import RaftConcurrency
public import RaftService

/// A command of a ``SQLiteMachine``: one transaction.
///
/// Most applications declare a ``SQLiteApplication`` instead, with one ``SQLiteOperation`` for each
/// kind of write. Implement this protocol if you want a single type for all commands, such as an
/// enumeration, or if you convert an existing state machine to SQLite and must keep its commands.
/// See `docs/advanced/sqlite.md`.
public protocol SQLiteCommand: Codable, Sendable {
  /// What the command returns.
  associatedtype Output: Codable & Sendable

  /// The newest version of these commands, as `StateMachine.version`; 1 by default.
  static var version: Int { get }

  /// The fields that earlier versions wrote, as `StateMachine.retiredFields`; none by default.
  static var retiredFields: Set<String> { get }

  /// The version from which two faults of release 0.3.0 are corrected; `nil`, the default, for never.
  ///
  /// Where every replica runs a command, `changes()` otherwise overlooks triggers and statements that
  /// change no row, and `ANALYZE` works only once. Use 1 in a new application, and a new ``version``
  /// in one that has a log.
  static var sqlCorrectionsVersion: Int? { get }

  /// The version at which a ``ConvertingMachine`` took over from a `Codable` one; `nil` by default.
  ///
  /// It selects that machine's encoding of commands and responses, so it must stay for good.
  static var conversionVersion: Int? { get }

  /// The lowest version that understands this command; 1 by default.
  var requiredVersion: Int { get }

  /// How much work the command may do; 100 million by default, which takes a few seconds.
  ///
  /// An instruction of SQLite counts 1, as do a byte of a temporary file and four of a new page. A byte
  /// that is returned counts 4. Where every replica runs the command, each byte of a new row counts 1,
  /// and the limit must not change for commands that are in a log.
  var workLimit: Int { get }

  /// Checks the command before it enters the log; the default accepts it.
  func validate() throws

  /// Reads and changes the database, and nothing else.
  ///
  /// It may run more than once. If it throws, it has no effect, and the writer gets the error as a
  /// ``SQLiteError``. Under a `RaftServer` only the leader runs it; wherever every replica does, it must
  /// depend only on the database and the context.
  func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> Output
}

extension SQLiteCommand {
  /// The first version.
  public static var version: Int { 1 }
  /// No field was removed.
  public static var retiredFields: Set<String> { [] }
  /// Commands keep the meaning that they have in release 0.3.0.
  public static var sqlCorrectionsVersion: Int? { nil }
  /// The state has always been in SQLite.
  public static var conversionVersion: Int? { nil }
  /// Every version understands the command.
  public var requiredVersion: Int { 1 }
  /// A hundred million.
  public var workLimit: Int { 100_000_000 }
  /// Accepts the command.
  public func validate() throws {}

  /// Returns the decoded command, unless a client asks for more work than the server allows.
  func admitted() throws(ClusterError) -> Self {
    guard let limits = RequestLimits.current.get(), limits.work < .max else { return self }
    guard self.workLimit <= limits.work else {
      throw ClusterError(
        .invalid,
        "the workLimit of \(self.workLimit) exceeds ServerOptions.clientWorkLimit, \(limits.work)")
    }
    guard limits.runsOnEveryReplica, self is SQLCommand else { return self }
    throw ClusterError(
      .invalid,
      "a client's SQL would run on every replica of a wrapped SQLMachine: send it from a server, or "
        + "set ServerOptions.clientWorkLimit to .max")
  }
}

/// The response to a ``SQLiteCommand``.
public enum SQLiteResponse<Output: Codable & Sendable>: Codable, Sendable {
  /// The command took effect.
  case success(Output)
  /// The command had no effect.
  case failure(SQLiteError)

  init(_ result: Result<Output, SQLiteError>) {
    switch result {
    case .success(let output): self = .success(output)
    case .failure(let error): self = .failure(error)
    }
  }

  /// Returns the output, or throws the error.
  public func get() throws(SQLiteError) -> Output {
    switch self {
    case .success(let output): return output
    case .failure(let error): throw error
    }
  }
}

extension SQLiteResponse: Equatable where Output: Equatable {}

/// A state machine whose state is a SQLite database in the server's directory.
///
/// You seldom name this type: a ``SQLiteApplication`` has it as its `Machine`, and ``SQLMachine``
/// is the one for plain SQL. Under a `RaftServer` or `RaftHost`, only the leader runs a command,
/// and the Raft log carries the pages that it has changed, so the SQL need not be deterministic. On
/// a bare node, or inside a wrapper such as `SessionMachine`, every replica runs each command.
public struct SQLiteMachine<Command: SQLiteCommand>: DurableStateMachine {
  /// The database, for queries.
  public let store: SQLiteStore
  private let reportedVersions = Guarded(0)
  private let callName: @Sendable (Command) -> CallName = CallName.naming(Command.self)

  /// Creates a machine; its node opens the database.
  ///
  /// - Parameters:
  ///   - directory: The server's directory, so that the database moves with its log.
  ///   - logger: Receives warnings, such as those about the version of SQLite. By default the
  ///     machine uses the logger of its server.
  public init(in directory: String, logger: NodeLogger = .forMachines) {
    self.init(in: directory, functions: [], collations: [], logger: logger)
  }

  /// Creates a machine whose SQL can use functions and collations of the application.
  ///
  /// Commands can use them only where they run once, under a `RaftServer`.
  public init(
    in directory: String, functions: [SQLFunction] = [], collations: [SQLCollation] = [],
    logger: NodeLogger = .forMachines
  ) {
    let extensions = SQLExtensions(functions: functions, collations: collations)
    self.store = SQLiteStore(in: directory, extensions, logger: logger)
    self.store.declare((Command.self as? any ApplicationCommand.Type)?.migrations ?? [])
  }

  /// The database.
  public var durableStore: (any DurableStore)? { self.store }
  /// A checksum of the database's pages, or of the changed rows while every replica runs the SQL.
  public var digest: UInt64? { self.store.conversion == nil ? self.store.digest : nil }
  /// The version of the commands.
  public static var version: Int { Command.version }

  /// The version that the command requires.
  public static func version(of command: Command) -> Int { command.requiredVersion }

  /// Lets the command check itself.
  public static func validate(_ command: Command) throws { try command.validate() }

  /// Writes this server's version of SQLite, and the command.
  public static func encode(_ command: Command, into writer: inout PayloadWriter) {
    // The canonical encoding has 0 as the version, so that a retry at a server with another SQLite
    // is recognized as the same command.
    if Command.conversionVersion == nil {
      writer.write(writer.isCanonical ? 0 : SQLiteVersions.own)
    }
    guard Command.self == SQLCommand.self,
      let bytes = (command as? SQLCommand).flatMap(DirectCoding.bytes)
    else {
      return Coding.encode(command, into: &writer)
    }
    writer.write(bytes)
  }

  /// Reads a command.
  public static func decode(_ payload: PayloadReader) throws -> Command {
    var payload = payload
    if Command.conversionVersion == nil { SQLiteVersions.note(try payload.read()) }
    guard Command.self == SQLCommand.self, let direct = DirectCoding.command(from: payload.bytes)
    else { return try Self.decodeCodable(payload).admitted() }
    return try unwrap(direct, as: Command.self).admitted()
  }

  private static func decodeCodable(_ payload: PayloadReader) throws -> Command {
    do { return try Coding.decode(payload) } catch {
      var payload = payload
      let type = Command.self as? any ApplicationCommand.Type
      guard let migration = try? type?.init(migration: &payload) as? Command else { throw error }
      return migration
    }
  }

  /// Opens the database.
  public func recover() throws -> LogID? { try self.store.open() }

  /// Runs the command; only a failure of the database is thrown.
  public func apply(_ command: Command, in context: ApplyContext) throws
    -> SQLiteResponse<Command.Output>
  {
    guard self.store.conversion == nil else {
      try self.store.skipFormerState()
      return .failure(.formerState)
    }
    guard self.store.changes.migrations == nil || self.store.changes.schedule != nil else {
      throw SQLiteError(
        .rejected,
        "declared migrations need a RaftServer or RaftHost, and a machine without a wrapper")
    }
    self.reportedVersions.withLock { SQLiteVersions.report(after: &$0, to: self.store.logger) }
    let result = try self.store.measure(self.callName(command), at: context.logID) {
      try self.store.perform(context, workLimit: command.workLimit) {
        if context.version >= Command.sqlCorrectionsVersion ?? .max {
          try ($0.rules as? CommandRules)?.useCorrections()
        }
        return try command.applyWhole(to: $0, in: context)
      }
    }
    if case .failure(let error) = result {
      context.actions?.discard(because: error, isDeclared: command.declares(error))
    }
    return SQLiteResponse(result)
  }

  /// Returns the database file as it is now.
  public func freeze() throws -> any FrozenState {
    guard let conversion = self.store.conversion else { return try self.store.freeze() }
    try conversion.checkSnapshot()
    return Conversion.EmptyState()
  }

  /// Replaces the database file.
  public func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) async throws
  {
    let content = PiecewiseReader(content)
    if self.store.conversion != nil {
      if try await content.hasFormerState() { return try self.store.skipFormerState() }
      try self.store.dropConvertedCopy()
      guard try await content.peek(1) != nil else { return }
      self.store.conversion = nil
    }
    try await self.store.restore(at: snapshot.lastLogID, reading: content)
  }

  /// A machine with the default coding of commands.
  private struct Coding: StateMachine, Codable {
    static var retiredFields: Set<String> { Command.retiredFields }

    func apply(_ command: Command, in context: ApplyContext) {}
  }
}

extension SQLiteMachine: ChangeMachine {
  package var changes: (any ChangeStore)? {
    // A conversion arrives as a change, so the store waits for one only if changes are used.
    // Otherwise each replica runs the commands.
    if Command.conversionVersion != nil, self.store.conversion == nil {
      self.store.conversion = Conversion()
    }
    return SQLiteChanges<Command>(self.store, callName: self.callName)
  }
}

extension SQLiteMachine: ResponseCoding {
  package static var responseCoder: Any? {
    if Command.self == SQLCommand.self { return Self.directCoder }
    guard Command.conversionVersion == nil else { return Self.conversionCoder }
    return Command.Output.self == OperationResult.self ? Self.operationCoder : nil
  }

  private static var operationCoder: ResponseCoder<SQLiteResponse<OperationResult>> {
    ResponseCoder { response, writer in
      if case .success(let result) = response, let bytes = result.bytes(for: &writer) {
        writer.write(DirectCoding.success(with: bytes))
      } else {
        writer.encode(response)
      }
      return writer.rejection == nil
    } decoding: { reader in
      try DirectCoding.operationResult(from: reader.bytes).map { .success($0) }
        ?? reader.decode(SQLiteResponse<OperationResult>.self)
    } isKnown: { _ in
      true
    }
  }

  private static var directCoder: ResponseCoder<SQLMachine.Response> {
    ResponseCoder { response, writer in
      writer.encode(response)
      return writer.rejection == nil
    } decoding: { reader in
      try DirectCoding.results(from: reader.bytes).map { .success($0) }
        ?? reader.decode(SQLMachine.Response.self)
    } isKnown: { _ in
      true
    }
  }

  /// Codes responses so that those stored before a conversion can still be read.
  ///
  /// Those contain only the output. A response from the database is told apart by a byte that
  /// follows it.
  private static var conversionCoder: ResponseCoder<Response> {
    ResponseCoder { response, writer in
      guard case .success(let output) = response else { return false }
      writer.encode(output)
      return writer.rejection == nil
    } decoding: { reader in
      var rest = reader
      if let response = try? rest.decode(Response.self), !rest.isAtEnd { return response }
      return .success(try reader.decode(Command.Output.self))
    } isKnown: {
      if case .failure(.formerState) = $0 { false } else { true }
    }
  }
}

/// The versions of SQLite at the servers that wrote commands; a process has one library.
private enum SQLiteVersions {
  static let own = UInt32(sqlite3_libversion_number())
  private static let others = Guarded<[UInt32]>([])

  static func note(_ version: UInt32) {
    guard version != self.own, version != 0 else { return }
    self.others.withLock { if $0.count < 64, !$0.contains(version) { $0.append(version) } }
  }

  /// Logs each foreign version that has not been reported yet, and advances `reported`.
  static func report(after reported: inout Int, to logger: NodeLogger) {
    func text(_ number: UInt32) -> String {
      "\(number / 1_000_000).\(number / 1000 % 1000).\(number % 1000)"
    }
    for version in self.others.withLock({ $0[reported...] }) {
      reported += 1
      logger.log(
        .warning, "command from a server with another version of SQLite",
        ["theirs": text(version), "ours": text(self.own), "risk": "replicas can differ"])
    }
  }
}
#endif
