/// A state machine without its types of commands and responses, for the core and the worker.
@usableFromInline
protocol UntypedMachine: AnyObject, Sendable {
  /// The newest version that the machine supports.
  var version: Int { get }
  /// Whether commands are `Codable`, and so too slow to encode under a lock that the core needs.
  var hasCostlyCoding: Bool { get }
  /// Whether the node can apply a log with envelopes.
  var acceptsEnvelopes: Bool { get }
  /// The last entry whose command the machine has applied in this process.
  var lastCommand: LogIndex? { get }
  /// Frees memory that only a busy machine needs.
  func rest()
  /// Those of these entries that belong to comparisons of the state; for any thread.
  func comparisons(in slice: EntrySlice) -> [ComparisonEntry]
  /// Creates what a durable machine needs; `nil` for any other.
  func makeDurablePart() -> DurablePart?
  /// Applies the following entries under the versions of this membership.
  func adopt(_ terms: Membership.Terms)
  /// Records each entry's index in the marker while it is applied.
  func markEntries(in marker: ApplyMarker)
  /// The name of the command in this one entry; `nil` if it has none.
  func nameOfCommand(in slice: EntrySlice) -> String?
  /// The pending timer that this one entry would fire next.
  func timer(in slice: EntrySlice) -> EntryTimer?
  /// What a write does to the space on the disks; for any thread.
  func spaceUse(of payload: PayloadReader) -> SpaceUse
  /// See ``EnvelopeHandler/stateSize``.
  var envelopeStateSize: Int { get }
  /// Applies this one entry without its command.
  func skip(_ slice: EntrySlice) throws
  /// Through which index it knows enough of the later entries; `nil` if it never needs them.
  var previewedThrough: LogIndex? { get }
  /// Shows it entries some time before it applies them.
  func preview(_ slices: @autoclosure () -> [EntrySlice])
  /// Whether one of these entries fires a timer; for any thread.
  func hasTimer(in slices: @autoclosure () -> [EntrySlice]) -> Bool
  /// Opens what the machine kept; returns the last entry that it contains.
  func recover() async throws -> LogID?
  /// Notes the writers of a batch whose first entry has this index; ``EntryApplying`` responds to
  /// them.
  func expect(_ writers: [Writer], from first: LogIndex)
  /// Returns a function that notifies the sender of a submitted command of its committed position.
  func commitNotice(_ token: ReplyToken) -> @Sendable (LogID) -> Void
  /// Fails writers whose commands are not applied here.
  func reject(_ writers: [Writer], _ error: WriteError)
  /// Notifies the expected writers of entries from this index on that their outcome is unknown.
  func abandon(from index: LogIndex)
  /// Notifies all expected writers, now and later, that their outcome is unknown.
  func close()
  /// Freezes the state.
  func freeze() async throws -> any FrozenState
  /// Replaces the state.
  func restore(from meta: SnapshotMeta, reading content: any SnapshotReader) async throws
  /// The state's digest; `nil` if the machine has none.
  func digest() -> UInt64?
  /// Tells a ``RecoveringMachine`` at which index its log continues.
  func continueAfterRecovery(at index: LogIndex)
}

/// A machine that gives out numbers, which entries that an unsafe recovery has lost may have used.
package protocol RecoveringMachine: StateMachine {
  /// Changes the state before the survivor writes the snapshot from which all replicas start.
  mutating func continueAfterRecovery(at index: LogIndex)
}

/// How a machine's entries are applied.
///
/// These are functions, not methods of ``UntypedMachine``, because the application's module, which
/// knows the machine's type, compiles them. That makes each command several times cheaper.
@usableFromInline
struct EntryApplying: Sendable {
  /// Applies entries, and responds to the writers of their batch from the given index on, which it
  /// advances.
  @usableFromInline
  typealias Inline = @Sendable (EntrySlice, [Writer], inout Int) throws -> Void

  /// Applies entries, and responds to the expected writers.
  @usableFromInline let waiting: @Sendable (EntrySlice) async throws -> Void
  /// Applies entries without waiting; `nil` for a machine that is no `SynchronousStateMachine`.
  @usableFromInline let inline: Inline?

  @usableFromInline
  init(waiting: @escaping @Sendable (EntrySlice) async throws -> Void, inline: Inline?) {
    self.waiting = waiting
    self.inline = inline
  }
}
