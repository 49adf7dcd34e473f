internal import Raft
import RaftConcurrency
internal import RaftMemoryStore

/// Creates machines of one type, applies commands to them and takes snapshots.
struct MachineFixture<Machine: StateMachine, State: Equatable & Sendable>: Sendable {
  let makingMachine: @Sendable () async throws -> Machine
  let makingCommand: @Sendable (Int) -> Machine.Command
  let observing: @Sendable (Machine) async throws -> State
  var reopening: (@Sendable (Machine) async throws -> Machine)?
  /// The version in force until a command needs a higher one.
  var firstVersion = 1

  /// A command, which raises the version as in a cluster; `nil` if a leader would reject it.
  func command(_ number: Int, raising version: inout Int) -> Machine.Command? {
    let command = self.makingCommand(number)
    let needed = Machine.version(of: command)
    guard needed <= Machine.version, (try? Machine.validate(command)) != nil else { return nil }
    version = max(version, needed)
    return command
  }

  /// The version in force after the first `count` commands.
  private func version(after count: Int) -> Int {
    var version = self.firstVersion
    for number in 0..<count where version < Machine.version {
      _ = self.command(number, raising: &version)
    }
    return version
  }

  /// A machine after the first `count` commands.
  func machine(after count: Int) async throws -> Machine {
    var machine = try await self.makingMachine()
    try await self.apply(0..<count, to: &machine)
    return machine
  }

  /// A machine restored from a snapshot.
  func machine(restoredFrom snapshot: any StoredSnapshot) async throws -> Machine {
    var machine = try await self.makingMachine()
    try await machine.restore(from: snapshot.meta, reading: snapshot.read())
    return machine
  }

  /// Applies the commands with these numbers.
  func apply(_ numbers: Range<Int>, to machine: inout Machine, throughEncoding: Bool = false)
    async throws
  {
    var version = self.version(after: numbers.lowerBound)
    for number in numbers {
      guard var command = self.command(number, raising: &version) else { continue }
      if throughEncoding {
        var writer = PayloadWriter()
        Machine.encode(command, into: &writer)
        command = try Machine.decode(PayloadReader(writer.bytes))
      }
      let logID = Self.logID(number)
      let context = ApplyContext(
        logID: logID, timestamp: EntryFactory.timestamp(at: logID.index), version: version)
      _ = try await machine.apply(command, in: context)
    }
  }

  func observe(_ machine: Machine) async throws -> State {
    try await self.observing(machine)
  }

  /// Writes a frozen state to a snapshot in memory.
  func snapshot(
    of frozen: any FrozenState, after count: Int
  ) async throws -> any StoredSnapshot {
    let meta = SnapshotMeta(
      lastLogID: Self.logID(max(0, count - 1)),
      membership: try Self.membership(Self.terms(version: self.version(after: count))),
      form: frozen.form)
    let writer = try await MemorySnapshotStore().begin(meta)
    try await SnapshotEncoding.checking { try await frozen.write(to: SnapshotSink(writer)) }
    return try await writer.commit()
  }

  /// Writes a frozen state to an array.
  func content(
    of frozen: any FrozenState, after count: Int
  ) async throws -> (meta: SnapshotMeta, bytes: [UInt8]) {
    let snapshot = try await self.snapshot(of: frozen, after: count)
    return (snapshot.meta, try await StoreFixture.rest(of: snapshot.read()))
  }

  /// Expects that a snapshot after `count` commands restores its state on another machine, with the
  /// content in pieces of `size` bytes, and with so many other bytes in the snapshot.
  func expectRestored(after count: Int, by size: Int = 1 << 16, besideByteCount: UInt64 = 0)
    async throws
  {
    var source = try await self.machine(after: count)
    var content = try await self.content(of: source.freeze(), after: count)
    content.meta.byteCount += besideByteCount
    content.meta.contentHash &+= besideByteCount
    var machine = try await self.makingMachine()
    try await machine.restore(
      from: content.meta, reading: PieceReader(content.bytes, size: size))
    try expect(
      try await self.observe(machine), is: try await self.observe(source), "restored state")
    try expect(machine.digest, is: source.digest, "digest of the restored state")
  }

  static func terms(version: Int) -> Membership.Terms {
    var terms = Membership.Terms()
    terms.machineVersion = version
    terms.libraryLevel = 2
    return terms
  }

  static func membership(_ terms: Membership.Terms) throws -> LoggedMembership {
    let membership = try Membership(
      configurations: Memberships.simple.configurations, members: Memberships.simple.members,
      terms: terms)
    return LoggedMembership(logID: Self.logID(0), membership: membership)
  }

  static func logID(_ number: Int) -> LogID {
    LogID(term: 1, node: 1, index: LogIndex(UInt64(number)))
  }
}

/// Rejects all bytes.
final class RejectingWriter: SnapshotWriter {
  private let thrown = Guarded(false)

  /// Whether the error was thrown.
  var hasThrown: Bool { self.thrown.withLock { $0 } }

  func write(_ bytes: [UInt8]) async throws(StorageError) {
    self.thrown.withLock { $0 = true }
    throw Self.full
  }

  func commit() async throws(StorageError) -> any StoredSnapshot {
    throw Self.full
  }

  func abandon() async {}

  private static let full = StorageError(.full, "no space is left, on purpose")
}
