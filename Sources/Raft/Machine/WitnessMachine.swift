/// The machine of a witness: it has no state, but responds to writers.
final class WitnessMachine: UntypedMachine {
  private let writers: any UntypedMachine

  /// Creates a witness's machine; the given one only responds to the writers.
  init(_ machine: any UntypedMachine) {
    self.writers = machine
  }

  /// Entries have no effect on a witness.
  static let applying = EntryApplying(waiting: { _ in }, inline: { _, _, _ in })

  var version: Int { self.writers.version }
  var acceptsEnvelopes: Bool { true }
  var hasCostlyCoding: Bool { self.writers.hasCostlyCoding }
  var lastCommand: LogIndex? { nil }
  func rest() {}
  func comparisons(in slice: EntrySlice) -> [ComparisonEntry] { [] }
  func makeDurablePart() -> DurablePart? { nil }
  func adopt(_ terms: Membership.Terms) {}
  func nameOfCommand(in slice: EntrySlice) -> String? { nil }
  func timer(in slice: EntrySlice) -> EntryTimer? { nil }
  func spaceUse(of payload: PayloadReader) -> SpaceUse { .growth }
  var envelopeStateSize: Int { 0 }
  func skip(_ slice: EntrySlice) {}
  var previewedThrough: LogIndex? { nil }
  func preview(_ slices: @autoclosure () -> [EntrySlice]) {}
  func hasTimer(in slices: @autoclosure () -> [EntrySlice]) -> Bool { false }
  func markEntries(in marker: ApplyMarker) {}
  func recover() -> LogID? { nil }
  func expect(_ writers: [Writer], from first: LogIndex) {
    self.writers.expect(writers, from: first)
  }
  func commitNotice(_ token: ReplyToken) -> @Sendable (LogID) -> Void {
    self.writers.commitNotice(token)
  }
  func reject(_ writers: [Writer], _ error: WriteError) { self.writers.reject(writers, error) }
  func abandon(from index: LogIndex) { self.writers.abandon(from: index) }
  func close() { self.writers.close() }
  func freeze() -> any FrozenState { WithheldState() }
  func restore(from meta: SnapshotMeta, reading content: any SnapshotReader) {}
  func digest() -> UInt64? { nil }
  func continueAfterRecovery(at index: LogIndex) {}
}

/// A witness's snapshot: a position without a state.
struct WithheldState: FrozenState {
  var form: SnapshotMeta.Form { .withheld }

  func write(to sink: SnapshotSink) async throws {}
}
