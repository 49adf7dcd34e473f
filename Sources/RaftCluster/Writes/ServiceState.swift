package import Raft
import RaftCoordination

/// The locks and idempotency keys that are replicated beside the application's state.
package struct ServiceState: Sendable {
  var coordination = Coordination()
  let keys = KeyTable()
  /// The number of the last applied ``ChangeEntry``; 0 if there is none.
  var lastChange: UInt64 = 0
  /// The time of the last command that ran only on a leader.
  var changeTime = Timestamp.epoch
  /// The responses in the entries of a change that is not complete yet.
  var responses: [UInt8] = []
  /// Only on the way to and from a snapshot; otherwise the ``ApplicationService`` has it, if there is one.
  var application: ApplicationState?

  typealias Version = PeerVersions.Feature

  /// The version that this build announces; snapshots have the lowest one that can hold their state.
  package static let version: UInt8 = Version.wholeOperations.rawValue

  /// Reads the state at the beginning of a snapshot, and returns the machine's part too.
  package static func read(from snapshot: SnapshotMeta, _ content: any SnapshotReader) async throws
    -> (state: ServiceState, rest: any SnapshotReader)
  {
    var state = ServiceState()
    let hasEnvelopes = snapshot.membership.membership?.terms.hasEnvelopes == true
    let reader = PiecewiseReader(content)
    // Commands without an envelope can set timers too.
    guard let head = try await reader.peek(9), PayloadReader(head).isEnvelope,
      hasEnvelopes
        || [.actions, .effectOptions, .effectOutcomes, .holds].contains(Version(rawValue: head[8]))
    else { return (state, reader) }
    let unknown = ApplyPause(
      at: snapshot.lastLogID.index, reason: "the snapshot has locks and keys in an unknown form")
    guard let version = Version(rawValue: try await reader.read(9)[8]) else { throw unknown }
    if version == .keyLimit {
      var limit = PayloadReader(try await reader.read(4))
      state.keys.keysMax = Int(try limit.read(UInt32.self))
    } else if version >= .changeEntries {
      var fields = PayloadReader(try await reader.read(28))
      if case let limit = Int(try fields.read(UInt32.self)), limit > 0 {
        state.keys.keysMax = limit
      }
      state.lastChange = try fields.read()
      state.changeTime = Timestamp(nanoseconds: try fields.read())
      state.responses = try await reader.read(Int(clamping: fields.read(UInt64.self)))
    }
    guard var locks = try await reader.nextPiece() else { throw unknown }
    state.coordination = try locks.decode()
    try await state.keys.read(from: reader)
    if version >= .actions {
      state.application = try await ApplicationState(from: reader, version: version)
    }
    return (state, reader)
  }

  struct Frozen: FrozenState {
    let coordination: Coordination
    let keys: FrozenKeys
    let lastChange: UInt64
    let changeTime: Timestamp
    let responses: [UInt8]
    let application: ApplicationState?
    let machine: any FrozenState

    init(state: ServiceState, machine: any FrozenState) {
      (self.coordination, self.keys) = (state.coordination, state.keys.freeze())
      (self.lastChange, self.machine) = (state.lastChange, machine)
      (self.changeTime, self.responses) = (state.changeTime, state.responses)
      self.application = state.application
    }

    var form: SnapshotMeta.Form { self.machine.form }

    func write(to sink: SnapshotSink) async throws {
      try await sink.write {
        $0.write(PayloadReader.envelopeMark)
        // The lowest version that suffices, so that older releases can read it for longer.
        let version: Version =
          self.application?.version
          ?? (self.lastChange != 0 ? .changeEntries : self.keys.keysMax != nil ? .keyLimit : .keys)
        $0.write(version.rawValue)
        if version >= .keyLimit { $0.write(UInt32(self.keys.keysMax ?? 0)) }
        guard version >= .changeEntries else { return }
        $0.write(self.lastChange)
        $0.write(self.changeTime.nanoseconds)
        $0.write(UInt64(self.responses.count))
        $0.write(self.responses)
      }
      var locks = PayloadWriter()
      locks.encode(self.coordination)
      try await sink.write(piece: locks)
      try await self.keys.write(to: sink)
      try await sink.write(piece: PayloadWriter())
      try await self.application?.write(to: sink)
      try await self.machine.write(to: sink)
    }
  }
}
