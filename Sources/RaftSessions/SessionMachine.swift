public import Raft

/// Applies each command of a client session once, however often it arrives.
///
/// Use it for exactly-once writes on a bare `RaftNode`, or if a response must be kept until its
/// client acknowledges it or the session expires. Applications on a `RaftServer` or `RaftHost`
/// usually pass an idempotency key with the write instead, which needs no wrapper and is remembered
/// for a fixed time.
///
/// It wraps a state machine in memory or a `DurableStateMachine`, with `Codable` responses.
/// Commands without a session are applied as they would be without the wrapper. It can also take
/// over a log and snapshots that the machine wrote without sessions.
public struct SessionMachine<Machine: StateMachine>: StateMachine
where Machine.Response: Codable {
  /// The wrapped machine.
  public var machine: Machine { self.wrapped }
  @usableFromInline var wrapped: Machine
  @usableFromInline var table = SessionTable<Machine.Response>()
  /// Whether a session was ever opened.
  ///
  /// Until then the machine writes the snapshots that it would write without sessions.
  public var hasSessions: Bool { self.wasOpened }
  @usableFromInline var wasOpened = false
  private var isDeclaredInMemory = false
  /// Where responses are kept with a durable machine's batches.
  @usableFromInline var journal: ResponseJournal?

  /// Wraps a machine in its first state.
  public init(_ machine: Machine) {
    self.wrapped = machine
  }

  /// Wraps a machine that keeps its state in memory although it implements `recover()`.
  public init(inMemory machine: Machine) {
    self.wrapped = machine
    self.isDeclaredInMemory = true
  }

  /// How many sessions there are, with ended ones that are not removed yet.
  public var sessionCount: Int { self.table.count }

  /// Whether the command is a lookup or a retry, which does not reach the machine.
  package func skips(_ command: SessionCommand<Machine.Command>) -> Bool {
    guard case .once(_, let position) = command else { return false }
    let id = position.session.rawValue
    guard let session = self.table.parts[SessionTable<Machine.Response>.part(of: id)][id] else {
      return true
    }
    return position.isLookup || position.serial < session.settled
      || session.responses.contains { $0.serial == position.serial }
  }

  /// The machine's digest; a `Codable` machine without one is compared as it is without sessions.
  public var digest: UInt64? { self.wrapped.digest }

  /// The machine's version.
  @inlinable public static var version: Int { Machine.version }

  /// The machine's retired fields.
  public static var retiredFields: Set<String> { Machine.retiredFields }

  /// The version of the machine's command; 1 for opening or closing a session.
  @inlinable
  public static func version(of command: SessionCommand<Machine.Command>) -> Int {
    switch command {
    case .plain(let command), .once(let command, _): Machine.version(of: command)
    case .open, .close: 1
    }
  }

  /// Whether the machine's command frees space; a client needs its session to send one.
  public static func freesSpace(_ command: SessionCommand<Machine.Command>) -> Bool {
    switch command {
    case .plain(let command), .once(let command, _): Machine.freesSpace(command)
    case .open, .close: true
    }
  }

  /// Lets the machine check its command.
  @inlinable
  public static func validate(_ command: SessionCommand<Machine.Command>) throws {
    switch command {
    case .plain(let command), .once(let command, _): try Machine.validate(command)
    case .open, .close: break
    }
  }

  /// Returns the position of a `DurableStateMachine`, and `nil` for a machine in memory.
  ///
  /// - Throws: ``PersistentMachineError`` if any other machine keeps its state itself: the sessions would not
  ///   be kept together with it. On a node with an empty log, a machine that implements `recover()`
  ///   counts as such, unless it was wrapped by ``init(inMemory:)``.
  public mutating func recover() async throws -> LogID? {
    if let journal = ResponseJournal.current.get() {
      self.journal = journal
      return try await self.wrapped.recover()
    }
    if !self.isDeclaredInMemory {
      try await VolatileRecovery.require(of: &self.wrapped, else: PersistentMachineError())
    } else if try await self.wrapped.recover() != nil {
      throw PersistentMachineError()
    }
    VolatileRecovery.noteDefault()
    return nil
  }

  /// Applies a command, or gives the response that it got before.
  @inlinable
  public mutating func apply(
    _ command: SessionCommand<Machine.Command>, in context: ApplyContext
  ) async throws -> SessionResponse<Machine.Response> {
    switch self.prepare(command, in: context) {
    case .respond(let response): return response
    case .apply(let command, let position):
      return self.finish(try await self.wrapped.apply(command, in: context), position, context)
    }
  }

  // MARK: Steps

  @usableFromInline typealias Position = SessionCommand<Machine.Command>.Place

  @usableFromInline
  enum Step {
    case respond(SessionResponse<Machine.Response>)
    case apply(Machine.Command, Position?)
  }

  @inlinable
  mutating func prepare(
    _ command: SessionCommand<Machine.Command>, in context: ApplyContext
  ) -> Step {
    let index = context.logID.index
    if self.table.isLimited != context.hasByteLimits {
      self.table.setLimited(context.hasByteLimits)
    }
    switch command {
    case .plain(let command):
      return .apply(command, nil)
    case .once(let command, let position):
      switch self.table.judge(position, now: context.timestamp) {
      case .apply: return .apply(command, position)
      case .response(let response): return .respond(.done(response))
      case .reject(let rejection): return .respond(.refused(rejection))
      case .compare(let earlier):
        guard Self.canEncode(command, to: earlier.fingerprint) else {
          return .respond(.refused(.serialReused))
        }
        return .respond(earlier.response.map { .done($0) } ?? .refused(.responseDiscarded))
      }
    case .open(let lifetime):
      self.wasOpened = true
      let rejection = self.table.open(at: index, lifetime, now: context.timestamp)
      return .respond(rejection.map { .refused($0) } ?? .opened(SessionID(index.rawValue)))
    case .close(let session):
      self.table.close(session, now: context.timestamp)
      return .respond(.closed)
    }
  }

  @inlinable
  mutating func finish(
    _ response: Machine.Response, _ position: Position?, _ context: ApplyContext
  ) -> SessionResponse<Machine.Response> {
    if let position {
      self.table.keep(.some(response), at: position)
      if self.journal != nil { self.note(response, at: context.logID.index) }
    }
    return .done(response)
  }

  @usableFromInline
  func note(_ response: Machine.Response, at index: LogIndex) {
    var writer = PayloadWriter()
    writer.encode(response)
    if let bytes = try? writer.checked() { self.journal?.add(bytes, of: .session, at: index) }
  }

  // MARK: Snapshots

  /// Returns the machine's state and the sessions.
  public mutating func freeze() async throws -> any FrozenState {
    let machine = try await self.wrapped.freeze()
    return self.freezeMemory(before: machine)
  }

  package func freezeMemory(before machine: any FrozenState) -> any FrozenState {
    guard self.hasSessions else { return machine }
    var head = PayloadWriter()
    head.write(Self.mark)
    head.write(PiecewiseReader.sessionsVersion)
    return FrozenSessions(head: head.bytes, table: self.table, machine: machine)
  }

  /// Replaces the state; a snapshot that the machine wrote without sessions has none.
  public mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    let rest = try await self.restoreMemory(reading: content)
    try await self.wrapped.restore(from: snapshot, reading: rest)
  }

  package mutating func restoreMemory(reading content: any SnapshotReader) async throws
    -> any SnapshotReader
  {
    let reader = PiecewiseReader(content)
    var table = SessionTable<Machine.Response>()
    let hasSessions = try await reader.readSessions { try table.read($0) }
    self.table = table
    self.wasOpened = hasSessions
    return reader
  }
}

extension PiecewiseReader {
  fileprivate static var sessionsVersion: UInt8 { 1 }

  /// Passes on the pieces of the sessions with which a snapshot begins; `false` if it has none.
  @discardableResult
  package func readSessions(_ read: (PayloadReader) throws -> Void = { _ in }) async throws -> Bool
  {
    guard var head = try await self.peek(8).map({ PayloadReader($0) }),
      try head.read(UInt64.self) == sessionMark
    else { return false }
    let version = try await self.read(9)[8]
    guard version == Self.sessionsVersion else {
      throw StorageError(
        .foreign, "the snapshot has sessions of version \(version): update this server")
    }
    while let piece = try await self.nextPiece() { try read(piece) }
    return true
  }
}

extension SessionMachine: SynchronousStateMachine where Machine: SynchronousStateMachine {
  /// Applies a command, or gives the response that it got before.
  @inlinable
  public mutating func apply(
    _ command: SessionCommand<Machine.Command>, in context: ApplyContext
  ) throws -> SessionResponse<Machine.Response> {
    switch self.prepare(command, in: context) {
    case .respond(let response): return response
    case .apply(let command, let position):
      return self.finish(try self.wrapped.apply(command, in: context), position, context)
    }
  }
}

extension SessionMachine: DurableStateMachine where Machine: DurableStateMachine {
  /// The machine's database.
  public var durableStore: (any DurableStore)? { self.wrapped.durableStore }

  /// Lets the machine finish its batch.
  public mutating func finishBatch() throws { try self.wrapped.finishBatch() }
}

extension SessionMachine: PartlyDurableMachine where Machine: DurableStateMachine {
  package mutating func replay(_ command: SessionCommand<Machine.Command>, in context: ApplyContext)
  {
    guard case .apply(_, let position?) = self.prepare(command, in: context) else { return }
    var reader = self.journal?.take(of: .session, at: context.logID.index).map { PayloadReader($0) }
    self.table.keep((try? reader?.decode(Machine.Response.self)) ?? nil, at: position)
  }
}

extension ApplyContext {
  /// Whether all members enforce the limits on kept responses and claims at this entry.
  @usableFromInline package var hasByteLimits: Bool { self.featureLevel >= 3 }
}

/// The machine keeps its state on disk, and the sessions of a ``SessionMachine`` cannot be kept with it.
///
/// That needs a `DurableStateMachine`, and no further wrapper around the session machine.
public struct PersistentMachineError: Error, CustomStringConvertible {
  /// The reason.
  public var description: String {
    "a machine that keeps its state itself cannot be wrapped: the sessions would not be kept with it"
      + "; make it a DurableStateMachine, or if it implements recover() but stores nothing, wrap it by "
      + "SessionMachine(inMemory:)"
  }
}

private struct FrozenSessions<Response: Codable & Sendable>: FrozenState {
  let head: [UInt8]
  let table: SessionTable<Response>
  let machine: any FrozenState

  var form: SnapshotMeta.Form { self.machine.form }

  func write(to sink: SnapshotSink) async throws {
    try await sink.write(self.head)
    try await self.table.write(to: sink)
    try await self.machine.write(to: sink)
  }
}
