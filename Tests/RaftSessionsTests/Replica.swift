import Raft
import RaftMemoryStore
import RaftSessions

/// A machine with sessions that gets its commands as from a log.
struct Replica<Machine: SynchronousStateMachine> where Machine.Response: Codable {
  var machine: SessionMachine<Machine>
  var featureLevel = 3
  /// The time of the log, in nanoseconds.
  var now: UInt64 = 1
  private var index: UInt64 = 0

  /// Opens the sessions 1 through `sessions`.
  init(_ machine: Machine, sessions: Int = 1, featureLevel: Int = 3) throws {
    self.machine = SessionMachine(machine)
    self.featureLevel = featureLevel
    for _ in 0..<sessions { _ = try self.apply(.open(lifetime: .seconds(60))) }
  }

  mutating func apply(
    _ command: SessionCommand<Machine.Command>
  ) throws -> SessionResponse<Machine.Response> {
    var writer = PayloadWriter()
    SessionMachine<Machine>.encode(command, into: &writer)
    return try self.apply(bytes: writer.bytes)
  }

  mutating func apply(bytes: [UInt8]) throws -> SessionResponse<Machine.Response> {
    self.index += 1
    return try self.machine.apply(
      SessionMachine<Machine>.decode(PayloadReader(bytes)),
      in: ApplyContext(
        logID: LogID(term: 1, node: 1, index: LogIndex(self.index)),
        timestamp: Timestamp(nanoseconds: self.now), version: 1, featureLevel: self.featureLevel))
  }

  /// Applies a command of a session; returns `nil` if it gets the machine's response.
  @discardableResult
  mutating func once(
    _ command: Machine.Command, _ serial: Int, in session: Int = 1, settled: Int = 0
  ) throws -> SessionRefusal? {
    let location = SessionCommand<Machine.Command>.Place(
      SessionID(UInt64(session)), serial: UInt64(serial), settled: UInt64(settled))
    guard case .refused(let rejection) = try self.apply(.once(command, location)) else {
      return nil
    }
    return rejection
  }

  /// Stores a snapshot of the machine, or one with these bytes.
  mutating func snapshot(of bytes: [UInt8]? = nil) async throws -> any StoredSnapshot {
    let writer = try await MemorySnapshotStore().begin(
      SnapshotMeta(lastLogID: LogID(term: 1, node: 1, index: 1), membership: .none))
    if let bytes {
      try await writer.write(bytes)
    } else {
      try await self.machine.freeze().write(to: SnapshotSink(writer))
    }
    return try await writer.commit()
  }

  /// Restores a snapshot of the machine, or one with these bytes.
  mutating func restart(from bytes: [UInt8]? = nil) async throws {
    let snapshot = try await self.snapshot(of: bytes)
    try await self.machine.restore(from: snapshot.meta, reading: snapshot.read())
  }
}

extension [UInt8] {
  init(hex: String) {
    let digits = hex.compactMap(\.hexDigitValue)
    self = stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] * 16 + digits[$0 + 1]) }
  }
}
