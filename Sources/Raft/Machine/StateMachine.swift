/// The application's replicated state, and the commands that change it in the same way on every
/// node.
///
/// Most applications do not implement this protocol themselves. They declare a `ReplicatedState`
/// for a state in memory, or a `SQLiteApplication` for one in SQLite, and write an operation for
/// each change. Implement it if you run a bare ``RaftNode``, need your own encoding of commands or
/// snapshots, or keep the state in another database.
///
/// Each node has one machine and applies the same commands in the same order to it. The effect of a
/// command may depend only on the state, the command and its ``ApplyContext``: not on a clock,
/// random numbers or the order of unordered collections.
///
/// There are three ways to check this: `StateMachineSuite` of the product `RaftStoreTesting` in a
/// test; a cluster of `RaftSimulator`, which takes the machine through crashes and snapshots; and
/// the comparison of replicas in production, by ``digest`` or by what a `Codable` machine encodes.
/// See `docs/advanced/state-machines.md`.
///
/// If commands are `Codable`, ``encode(_:into:)`` and ``decode(_:)`` have defaults; for `[UInt8]`
/// these keep the bytes as they are. If the machine is `Codable`, so have ``freeze()`` and
/// ``restore(from:reading:)``.
///
/// The library calls the mutating methods one at a time, and ``digest`` between them, so a machine
/// needs no lock and can be a struct. The node owns it; ``RaftNode/read(_:)`` gives access to it.
/// The machine must not wait for a write or a read of its own node, because these wait for the
/// machine.
public protocol StateMachine: Sendable {
  /// An input that changes the state.
  associatedtype Command: Sendable
  /// The result of a command, which the caller of a write gets; it includes errors of the
  /// application.
  associatedtype Response: Sendable

  /// The media type of encoded commands, for transports that embed them in text.
  ///
  /// Transports that use JSON embed payloads of type `application/json` verbatim. The default is
  /// `application/octet-stream`.
  static var mediaType: String { get }

  /// The newest version of the machine that this build supports, from 1, the default, to 65,535.
  ///
  /// Increase it whenever commands or the effect of a command change. A build supports
  /// all earlier versions too: ``ApplyContext/version`` says which one applies. See
  /// `docs/guide/upgrading.md`.
  static var version: Int { get }

  /// The lowest version that understands this command with all its fields; 1 by default.
  ///
  /// Writing the command puts that version into force, or fails with
  /// ``WriteError/unsupportedVersion(_:)`` while a member lacks it.
  static func version(of command: Command) -> Int

  /// Whether the command only removes data, so that a cluster with full disks still takes it; `false` by
  /// default.
  ///
  /// The timers of such commands fire on full disks too. It is not asked for writes over 64 KiB, or where SQLite
  /// shows whether a command adds pages.
  static func freesSpace(_ command: Command) -> Bool

  /// The names of `Codable` fields that earlier versions wrote and this one ignores; none by
  /// default.
  ///
  /// Any other unknown field in a command or snapshot pauses the replica, which would lose data.
  static var retiredFields: Set<String> { get }

  /// Checks a command before it enters the log; the default accepts all.
  ///
  /// It runs only where the command is written, never for entries in the log. So its rules can
  /// change without a new ``version``.
  ///
  /// - Throws: Any error; the write fails with ``WriteError/invalid(_:)``.
  static func validate(_ command: Command) throws

  /// Encodes a command in the form in which the log keeps it, possibly for years.
  ///
  /// It may be called under a lock that all writers need, so it must be quick and must not call the
  /// node.
  static func encode(_ command: Command, into writer: inout PayloadWriter)

  /// Decodes what ``encode(_:into:)`` wrote, also by an earlier version of the application.
  ///
  /// A new command is decoded once before it enters the log, under the same conditions as it is
  /// encoded.
  ///
  /// - Throws: Any error. A new command is rejected with ``WriteError/notEncodable(_:)``; at an
  ///   entry of the log, the node pauses applying (``ApplyPause``).
  static func decode(_ payload: PayloadReader) throws -> Command

  /// Opens the state that the machine itself persisted, and returns the position of the last
  /// command whose effect it contains.
  ///
  /// It is called once, before all other methods. The default returns `nil`: the machine persists
  /// nothing, is in its initial state, and is restored from the newest snapshot. A machine that
  /// keeps its state on disk must write each ``ApplyContext/logID`` together with the effect of the
  /// command, in one atomic step; these commands are not applied again. See `docs/advanced/state-machines.md`.
  ///
  /// - Throws: Any error; the node does not start.
  mutating func recover() async throws -> LogID?

  /// Applies a command to the state.
  ///
  /// - Throws: Any error; it stops this node before the entry counts as applied, and a restart
  ///   tries again. A result such as "key not found" is a response, not an error.
  mutating func apply(_ command: Command, in context: ApplyContext) async throws -> Response

  /// Returns the present state in a form that can be written while commands change the machine.
  ///
  /// It must be quick, because no command is applied meanwhile. A value type with copy-on-write
  /// storage just copies itself.
  ///
  /// - Throws: Any error; no snapshot is built, and the node continues. So a machine can postpone a
  ///   snapshot at a bad time, also a requested one: `freeze` is called again when the next is due
  ///   (``Configuration/snapshotAfter``) or requested (``RaftNode/triggers``).
  mutating func freeze() async throws -> any FrozenState

  /// Replaces the state by a snapshot.
  ///
  /// The content can be shorter than the description's `byteCount`, since a server stores its locks and
  /// idempotency keys in the same snapshot.
  ///
  /// - Throws: Any error; it stops the node. After a `DecodingError` the node pauses applying
  ///   instead.
  mutating func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader)
    async throws

  /// A digest of the present state in 64 bits; `nil`, the default, if the machine has none.
  ///
  /// Equal states must have equal digests on every server, in every process and after
  /// ``restore(from:reading:)``. So compute it from the state's bytes, not with Swift's `Hasher`.
  /// A server reads it every second, and a bare node every ``Configuration/digestInterval`` entries,
  /// between two commands. So it must be cheap: update it with every change.
  ///
  /// Digests show which replicas have another state; see ``StateDivergence``.
  ///
  /// A `Codable` machine needs none: with the default, the node hashes a copy of it from time to
  /// time. Implement this property to return `nil` to prevent that. A wrapper forwards it.
  var digest: UInt64? { get }
}

extension StateMachine {
  /// The type of arbitrary bytes.
  public static var mediaType: String { "application/octet-stream" }

  /// The first version.
  @inlinable public static var version: Int { 1 }

  /// Every version understands the command.
  @inlinable public static func version(of command: Command) -> Int { 1 }

  /// The command may add data.
  @inlinable public static func freesSpace(_ command: Command) -> Bool { false }

  /// No field was removed.
  public static var retiredFields: Set<String> { [] }

  /// Accepts the command.
  @inlinable public static func validate(_ command: Command) throws {}

  /// Returns `nil`: the machine persists nothing.
  public mutating func recover() async throws -> LogID? {
    VolatileRecovery.noteDefault()
    InitialStates.note(self)
    return nil
  }

  /// Returns `nil`, and lets the node compare a `Codable` machine by what it encodes.
  public var digest: UInt64? {
    StateCapture.offer(self)
    return nil
  }
}

extension StateMachine where Command == [UInt8] {
  /// Writes the bytes as they are.
  public static func encode(_ command: [UInt8], into writer: inout PayloadWriter) {
    writer.write(command)
  }

  /// Reads the bytes as they are.
  public static func decode(_ payload: PayloadReader) throws -> [UInt8] {
    payload.bytes
  }
}

/// The entry that is being applied.
public struct ApplyContext: Hashable, Sendable {
  /// The entry's position.
  public let logID: LogID
  /// When the entry was appended, by the clocks of a majority; it never decreases along the log.
  public let timestamp: Timestamp
  /// The version of the state machine in force at the entry, the same on all replicas and in every
  /// replay.
  public let version: Int
  /// The library's own level at the entry: 3 if all members report a `MemberStatus`.
  @usableFromInline package let featureLevel: Int
  /// Takes the timers, events and side effects of the command; `nil` unless the machine has any.
  @usableFromInline package let actions: ActionBuffer?

  /// Creates a context under version 1, for tests of a machine.
  public init(logID: LogID, timestamp: Timestamp) {
    self.init(logID: logID, timestamp: timestamp, version: 1)
  }

  /// Creates a context under a version, for tests of a machine.
  public init(logID: LogID, timestamp: Timestamp, version: Int) {
    self.init(logID: logID, timestamp: timestamp, version: version, featureLevel: 3)
  }

  @inlinable
  package init(
    logID: LogID, timestamp: Timestamp, version: Int, featureLevel: Int,
    actions: ActionBuffer? = nil
  ) {
    self.logID = logID
    self.timestamp = timestamp
    self.version = version
    self.featureLevel = featureLevel
    self.actions = actions
  }

  /// Compares positions, times and versions.
  public static func == (left: Self, right: Self) -> Bool {
    (left.logID, left.timestamp, left.version, left.featureLevel)
      == (right.logID, right.timestamp, right.version, right.featureLevel)
  }

  /// Hashes the position and the time.
  public func hash(into hasher: inout Hasher) {
    hasher.combine(self.logID)
    hasher.combine(self.timestamp)
  }
}

/// A state machine's state at one point in time, which can be written later.
public protocol FrozenState: Sendable {
  /// The form of the written bytes; by default `SnapshotMeta.Form.data`, the state itself.
  var form: SnapshotMeta.Form { get }

  /// Writes the state, while the machine applies further commands.
  ///
  /// The task is cancelled when the node stops.
  ///
  /// - Throws: Any error; the snapshot is abandoned, and the node continues.
  func write(to sink: SnapshotSink) async throws
}

extension FrozenState {
  /// The state itself.
  public var form: SnapshotMeta.Form { .data }
}
