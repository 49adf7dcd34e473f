/// A state machine whose commands can run once, on the leader; the log then carries their *changes*.
///
/// Its responses are `Codable`. Without a `RaftServer`, and in old entries, every replica applies the
/// commands themselves.
package protocol ChangeMachine: StateMachine {
  /// It is read once, before the node runs; `nil` if this instance logs no changes.
  var changes: (any ChangeStore)? { get }
}

/// Computes and applies the changes of a ``ChangeMachine``.
///
/// A change is *pending* from ``run(_:in:)`` until it is applied or discarded. Later commands see pending
/// changes, and nothing else does. Only the thread that has the machine may call the methods. If one throws
/// a ``StorageError`` of the kind `full`, the store is intact; after any other, it has stopped its node.
package protocol ChangeStore: AnyObject, Sendable {
  /// For any thread.
  var status: ChangeStatus { get }

  /// Adds a function that is called when the status has another obstacle, schema or count of replacements.
  func observeStatus(_ observer: @escaping @Sendable () -> Void)

  /// Whether all replicas have a common base, so that changes take the place of commands.
  var takesChanges: Bool { get }

  /// Sets what the next change may cost; a command beyond that fails for a lack of space, and a base throws.
  func limitChange(to room: DiskRoom, reserveSize: Int)

  /// Returns the change that gives all replicas this one's state as their common base.
  func copyBase() throws(StorageError) -> any StateChange

  /// Runs an encoded command, and returns its encoded response; empty if that cannot be encoded.
  func run(_ command: PayloadReader, in context: ApplyContext) throws -> [UInt8]

  /// Why the last command has failed, unless it has succeeded or has thrown an error of its own.
  var lastFailure: CommandFailure? { get }

  /// Notes the loan under which commands run until it is `nil`.
  ///
  /// The store cancels the loan before it discards what is pending, or closes.
  func runCommands(under loan: MachineLoan?)

  /// Returns the change of the commands since the last call; `nil` if they have changed nothing.
  ///
  /// No command may run until its last part is taken.
  func takeChange() throws(StorageError) -> (any StateChange)?

  /// Takes the function with which it continues work between entries.
  func deferWork(with schedule: @escaping WorkScheduler)

  /// Forgets all pending changes, and a copy of the base.
  func discardPending()

  /// Applies a part of a change, unless the store had applied its entry before the start.
  ///
  /// The state changes only with the last part. The earlier ones are kept until then, also in snapshots.
  func apply(_ part: PayloadReader, in context: ApplyContext) throws

  /// The machine's command that runs this SQL, and then this build's migrations; for any thread.
  ///
  /// With the digest of a comparison, the command first accepts this build's text for the steps that differ.
  func migrationCommand(after correction: String?, accepting digest: String?) -> (any Sendable)?

  /// Looks again whether the state has this build's migrations.
  func checkMigrations()

  /// Changes ``ChangeStatus/schema``, unless that is current or would become less telling; for any thread.
  func note(_ schema: ChangeStatus.Schema)
}

/// Runs work after a pause, with access to the machine.
package typealias WorkScheduler = @Sendable (Duration, @escaping @Sendable () -> Void) -> Void

extension ChangeStore {
  package var lastFailure: CommandFailure? { nil }
  package func limitChange(to room: DiskRoom, reserveSize: Int) {}
  package func migrationCommand(after correction: String?, accepting digest: String?) -> (
    any Sendable
  )? { nil }
  package func checkMigrations() {}
  package func note(_ schema: ChangeStatus.Schema) {}
}

/// A failure that a command has not asked for.
package struct CommandFailure: Sendable {
  package enum Cause: Sendable {
    /// The command does not fit the state, or exceeds a limit.
    case command
    case quota
    /// This server or a majority lacks space for now.
    case space
    /// This server has run out of time or memory, which may not happen again.
    case resources
    /// The command has not run, since a migration of this build fails.
    case migration
    /// The command adds to a queue of side effects that is full.
    case backlog
  }

  package let cause: Cause
  package let message: String

  package init(_ cause: Cause, _ message: String) { (self.cause, self.message) = (cause, message) }
}

/// What other threads know of a ``ChangeStore``.
package struct ChangeStatus: Sendable {
  /// How the applied state stands to the migrations of this build.
  package enum Schema: Equatable, Sendable {
    case current
    /// It is empty, and stays so until its first use, so that an import finds it empty.
    case unused
    case outdated
    case failed(String)

    /// Why the state cannot be used, although it is wanted.
    package var obstacle: String? {
      switch self {
      case .current, .unused: nil
      case .outdated: "the database has not been migrated yet"
      case .failed(let reason): "the database cannot be migrated: \(reason)"
      }
    }
  }

  /// Whether a command that is appended to the log now can expect to be applied.
  package var takesCommands = false
  /// Whether no command has changed the state, which has no base yet.
  package var isNew = false
  /// Why this replica can neither run commands nor serve reads, although it applies changes.
  package var obstacle: String?
  /// The machine version that must be in force for a copy of the base, and then suffices for it.
  package var baseVersion: Int?
  /// Whether this build declares migrations; only the leader then runs commands, since builds differ in them.
  package var hasMigrations = false
  package var schema = Schema.current
  /// Whether the state is empty, so that its migrations take no time.
  package var isUnused = true
  /// How often an import or a snapshot has replaced the state.
  package var replacementCount = 0
  /// Whether deleted data is overwritten in the state, and so must leave the Raft log too.
  package var erasesDeletedData: Bool = false

  package init() {}
}

/// A change on its way into the log, in parts that each fit into an entry.
package protocol StateChange: AnyObject {
  /// Whether commands may enter the log before the next part; only a copy of the base allows that.
  var admitsCommands: Bool { get }

  /// Whether all parts so far must be applied before the next part is taken, or a command runs.
  var needsAppliedLog: Bool { get }

  /// The bytes that its remaining parts may take on a replica's disk.
  var cost: Int { get }

  /// Returns the next part, which exceeds the given size by a few kilobytes at most.
  func nextPart(bytes: Int) throws(StorageError) -> (bytes: [UInt8], isLast: Bool)
}

extension StateChange {
  package var cost: Int { 0 }
}

/// Takes the commands of ``RaftNode/write(_:)`` while the log takes only changes.
@usableFromInline
package protocol CommandDiversion: AnyObject, Sendable {
  /// Whether commands must go this way.
  var isActive: Bool { get }

  /// Whether a long command runs, or its change is being proposed.
  var isOccupied: Bool { get }

  /// Runs encoded commands together and in order; returns the reason if they are rejected at once.
  func divert(
    _ commands: [[UInt8]], version: Int, as leadership: LeaderID,
    completion: @escaping @Sendable (Result<AppliedCommands, WriteError>) -> Void
  ) -> WriteError?
}

/// The encoded responses of commands, and the entry that has applied their change.
@usableFromInline
package struct AppliedCommands: Sendable {
  package let logID: LogID
  package let responses: [[UInt8]]

  package init(at logID: LogID, responses: [[UInt8]] = []) {
    (self.logID, self.responses) = (logID, responses)
  }
}
