package import Raft
import RaftCoordination

/// The locks and idempotency keys that are replicated beside the application's state.
package struct ServiceState: Sendable {
  var coordination = Coordination()
  var keys = KeyTable()

  /// The version of the state in snapshots.
  package static let version: UInt8 = 1

  /// Reads the state at the beginning of a snapshot, and returns the machine's part too.
  package static func read(from snapshot: SnapshotMeta, _ content: any SnapshotReader) async throws
    -> (state: ServiceState, rest: any SnapshotReader)
  {
    var state = ServiceState()
    guard snapshot.membership.membership?.terms.hasEnvelopes == true else {
      return (state, content)
    }
    let reader = PiecewiseReader(content)
    guard let head = try await reader.peek(9), PayloadReader(head).isEnvelope else {
      return (state, reader)
    }
    guard try await reader.read(9)[8] == Self.version, var locks = try await reader.nextPiece()
    else {
      throw ApplyPause(
        at: snapshot.lastLogID.index, reason: "the snapshot has locks and keys in an unknown form")
    }
    state.coordination = try locks.decode()
    while let piece = try await reader.nextPiece() { try state.keys.read(piece) }
    return (state, reader)
  }

  struct Frozen: FrozenState {
    let state: ServiceState
    let machine: any FrozenState

    var form: SnapshotMeta.Form { self.machine.form }

    func write(to sink: SnapshotSink) async throws {
      try await sink.write {
        $0.write(PayloadReader.envelopeMark)
        $0.write(ServiceState.version)
      }
      var locks = sink.makeWriter()
      locks.encode(self.state.coordination)
      try await sink.write(piece: locks)
      try await self.state.keys.write(to: sink)
      try await sink.write(piece: PayloadWriter())
      try await self.machine.write(to: sink)
    }
  }
}

/// Applies envelopes to the ``ServiceState``, and tells this server's writers the results.
///
/// Only whoever has the node's machine may use it.
final class EnvelopeApplier: EnvelopeHandler, @unchecked Sendable {
  private(set) var state = ServiceState()
  private let outbox: Outbox
  /// The envelope whose command the machine is applying.
  private var current: (envelope: WriteEnvelope, context: ApplyContext)?
  /// Its serial instead, if it is this server's and has no other parts.
  private var plain: UInt64?
  private var journal: ResponseJournal?

  init(_ outbox: Outbox) {
    self.outbox = outbox
  }

  func machineRecovered(isInMemory: Bool) {
    if isInMemory { self.outbox.allowState() }
  }

  func keepResponses(in journal: ResponseJournal) {
    self.journal = journal
    self.outbox.allowState()
  }

  func open(_ payload: inout PayloadReader, in context: ApplyContext) throws -> EnvelopeAction {
    self.state.keys.expire(at: context.timestamp)
    if let (origin, serial) = WriteEnvelope.readPlain(from: &payload) {
      guard origin == self.outbox.origin else { return .apply }
      self.plain = serial
      return .applyAndFinish
    }
    let envelope = try WriteEnvelope(from: &payload)
    let isOwn = envelope.origin == self.outbox.origin
    if let outcome = self.outcomeWithoutMachine(of: envelope, in: context) {
      if isOwn { self.outbox.complete(envelope.serial, with: outcome) }
      return .skip
    }
    guard isOwn || envelope.key != nil else { return .apply }
    self.current = (envelope, context)
    return .applyAndFinish
  }

  private func outcomeWithoutMachine(of envelope: WriteEnvelope, in context: ApplyContext)
    -> Outbox.Outcome?
  {
    if let command = envelope.coordination {
      return .applied(self.state.coordination.apply(command, in: context))
    }
    if let key = envelope.key {
      if let earlier = self.state.keys.record(of: key.text, at: context.timestamp) {
        guard earlier.fingerprint != key.fingerprint else { return .repeated(earlier.response) }
        return .failed(ClusterError(.keyReused, "the idempotency key belongs to another command"))
      }
      guard !self.state.keys.isFull else {
        return .failed(ClusterError(.overloaded, "a million idempotency keys have not expired yet"))
      }
    }
    guard let fence = envelope.fence,
      !self.state.coordination.holders(of: fence.name, at: context.timestamp)
        .contains(where: { $0.token == fence.token })
    else { return nil }
    return .failed(ClusterError(.lockLost, "the lock '\(fence.name)' is no longer held"))
  }

  func finish(with response: any Sendable) {
    if let serial = self.plain.take() {
      return self.outbox.complete(serial, with: .applied(response))
    }
    guard let (envelope, context) = self.current.take() else { return }
    if let key = envelope.key {
      var writer = PayloadWriter()
      if let response = response as? any Encodable { writer.encode(response) }
      let bytes = (try? writer.checked()) ?? []
      self.journal?.add(bytes, of: .key, at: context.logID.index)
      self.keep(bytes, for: key, in: context)
    }
    guard envelope.origin == self.outbox.origin else { return }
    self.outbox.complete(envelope.serial, with: .applied(response))
  }

  func finishReplay() {
    self.plain = nil
    guard let (envelope, context) = self.current.take(), let key = envelope.key else { return }
    self.keep(self.journal?.take(of: .key, at: context.logID.index) ?? [], for: key, in: context)
  }

  private func keep(_ response: [UInt8], for key: WriteEnvelope.Key, in context: ApplyContext) {
    let now = context.timestamp.nanoseconds
    let expiry = KeyTable.Expiry(
      time: now + min(key.lifetime, .max - now), index: context.logID.index.rawValue)
    self.state.keys.add(
      .init(expiry: expiry, fingerprint: key.fingerprint, response: response), for: key.text)
  }

  func reach(_ leadership: LeaderID) { self.outbox.reach(leadership) }

  func freeze(before machine: any FrozenState) -> any FrozenState {
    ServiceState.Frozen(state: self.state, machine: machine)
  }

  func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) async throws
    -> any SnapshotReader
  {
    self.outbox.skipEntries(through: snapshot.lastLogID.leader)
    self.state = ServiceState()
    let (state, rest) = try await ServiceState.read(from: snapshot, content)
    self.state = state
    return rest
  }
}
