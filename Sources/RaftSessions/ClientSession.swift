public import Raft
import RaftConcurrency

/// A client whose writes take effect once, although it retries them until it has a response.
///
/// ```swift
/// let session = ClientSession(of: node)
/// let balance = try await session.write(.deposit(10), within: .seconds(10))
/// ```
///
/// It opens a session with the first write, and another one if that has expired. It follows the
/// leader by the hints in errors. Up to 64 writes are in flight at once, and further ones wait for
/// their turn. All methods may be called from any thread.
public final class ClientSession<Machine: StateMachine>: Sendable
where Machine.Response: Codable {
  /// Sends a command to a server, or to any server if none is named, and returns its response.
  ///
  /// If the response is lost, it throws `WriteError.outcomeUnknown`. It is cancelled when the write
  /// times out.
  public typealias Send =
    @Sendable (NodeID?, SessionCommand<Machine.Command>) async throws(WriteError) ->
    SessionResponse<Machine.Response>

  private struct State {
    var session: SessionID?
    /// The server that is said to lead.
    var leader: NodeID?
    var nextSerial: UInt64 = 0
    /// The numbers of the writes that are under way.
    var waiting: Set<UInt64> = []
    var random: SeededGenerator
    /// The lowest number that is under way, or the next one.
    var settled: UInt64 = 0
    /// The writes that wait for room in the window, by their numbers.
    var queued: [UInt64: AsyncStream<Never>.Continuation] = [:]
  }

  private let lifetime: Duration
  private let clock: any NodeClock
  private let send: Send
  private let state: Guarded<State>
  private static var pauses: ClosedRange<Duration> { .milliseconds(20)...(.milliseconds(400)) }
  /// The least time for an attempt: giving it up at once would make its outcome unknown.
  private static var grace: Duration { .milliseconds(50) }
  private static var window: UInt64 { SessionTable<Machine.Response>.window }

  /// Creates a client of servers that your program reaches in its own way.
  ///
  /// - Parameters:
  ///   - lifetime: After how long without a write the servers forget the session.
  ///   - clock: The clock of pauses and deadlines.
  ///   - seed: The seed of random pauses.
  ///   - send: Sends a command to a server.
  public init(
    lifetime: Duration = .seconds(3600), clock: any NodeClock = SystemClock(),
    seed: UInt64 = .random(in: .min ... .max), send: @escaping Send
  ) {
    self.lifetime = lifetime
    self.clock = clock
    self.state = Guarded(State(random: SeededGenerator(seed: seed)))
    self.send = send
  }

  /// Creates a client of a node in this process.
  public convenience init(
    of node: RaftNode<SessionMachine<Machine>>, lifetime: Duration = .seconds(3600)
  ) {
    self.init(lifetime: lifetime) { _, command throws(WriteError) in
      try await node.write(command)
    }
  }

  /// Writes a command, which takes effect once; returns the machine's response.
  ///
  /// Retries until there is a response or the timeout expires. An attempt that has just begun then
  /// still gets 50 ms.
  ///
  /// - Throws: ``SessionError``, which says whether the command may have taken effect.
  public func write(
    _ command: Machine.Command, within limit: Duration
  ) async throws(SessionError) -> Machine.Response {
    let deadline = self.clock.now() + limit
    let serial = self.state.withLock { state in
      defer { state.nextSerial += 1 }
      state.waiting.insert(state.nextSerial)
      return state.nextSerial
    }
    // Whatever the outcome is, nobody waits for this command any more.
    defer { self.settle(serial) }
    try await self.waitForRoom(serial, before: deadline)
    while true {
      let session = try await self.open(before: deadline)
      func request(isLookup: Bool) -> SessionCommand<Machine.Command> {
        var position = SessionCommand<Machine.Command>.Place(
          session, serial: serial, settled: self.state.withLock { $0.settled })
        position.isLookup = isLookup
        return .once(command, position)
      }
      var (response, isRepeated) = try await self.ask(before: deadline) { request(isLookup: false) }
      if isRepeated, case .refused(.serialReused) = response {
        // This client uses a number once, so that was an earlier attempt in another encoding.
        response =
          (try? await self.ask(before: deadline) { request(isLookup: true) })?.0 ?? response
      }
      switch response {
      case .done(let response): return response
      case .refused(.unknownSession):
        self.state.withLock { if $0.session == session { $0.session = nil } }
        // An earlier attempt may have come in time.
        guard !isRepeated else { throw .outcomeUnknown("the session has expired") }
        guard self.clock.now() < deadline else { throw .notWritten("the session has expired") }
      case .refused(.responseDiscarded):
        throw .outcomeUnknown("it was applied once, but the servers have discarded its response")
      case .refused(let rejection):
        throw isRepeated ? .outcomeUnknown("\(rejection)") : .refused(rejection)
      case .opened, .closed:
        throw .outcomeUnknown("the response belongs to another command")
      }
    }
  }

  /// Closes the session, so that the servers can forget it before it expires.
  public func close(within limit: Duration = .seconds(5)) async {
    let session = self.state.withLock { state in
      defer { state.session = nil }
      return state.session
    }
    guard let session else { return }
    _ = try? await self.ask(before: self.clock.now() + limit) { .close(session) }
  }

  /// Waits until the servers would accept this number.
  private func waitForRoom(_ serial: UInt64, before deadline: Instant) async throws(SessionError) {
    let turn = self.state.withLock { state -> AsyncStream<Never>? in
      guard serial - state.settled >= Self.window else { return nil }
      let (turn, signal) = AsyncStream.makeStream(of: Never.self)
      state.queued[serial] = signal
      return turn
    }
    guard let turn else { return }
    _ = await self.clock.result(before: deadline) { for await _ in turn {} }
    guard self.clock.now() < deadline, !Task.isCancelled else {
      throw .notWritten("it was waiting for earlier writes of the session")
    }
  }

  /// Ends a write, and wakes those for which that makes room.
  private func settle(_ serial: UInt64) {
    let admitted = self.state.withLock { state in
      var admitted: [AsyncStream<Never>.Continuation] = []
      state.waiting.remove(serial)
      state.queued[serial] = nil
      while state.settled < state.nextSerial, !state.waiting.contains(state.settled) {
        if let next = state.queued.removeValue(forKey: state.settled + Self.window) {
          admitted.append(next)
        }
        state.settled += 1
      }
      return admitted
    }
    for signal in admitted { signal.finish() }
  }

  private func open(before deadline: Instant) async throws(SessionError)
    -> SessionID
  {
    if let session = self.state.withLock({ $0.session }) { return session }
    let response: SessionResponse<Machine.Response>
    do throws(SessionError) {
      response = try await self.ask(before: deadline) { .open(lifetime: self.lifetime) }.0
    } catch {
      // A session that nobody uses changes nothing.
      throw .notWritten("no session could be opened: \(error)")
    }
    switch response {
    case .opened(let session):
      return self.state.withLock { state in
        // Several writes may have opened one each: the first one counts, the others expire.
        state.session = state.session ?? session
        return state.session ?? session
      }
    case .refused(let rejection): throw .refused(rejection)
    case .done, .closed: throw .notWritten("the response belongs to another command")
    }
  }

  /// Sends a command until there is a response; also says whether an earlier attempt may have taken
  /// effect.
  private func ask(
    before deadline: Instant,
    _ command: () -> SessionCommand<Machine.Command>
  ) async throws(SessionError) -> (SessionResponse<Machine.Response>, isRepeated: Bool) {
    var isRepeated = false
    var followsHint = false
    var backoff = Backoff(from: Self.pauses.lowerBound, upTo: Self.pauses.upperBound)
    while true {
      let leader = self.state.withLock { $0.leader }
      let failure: WriteError
      let hint: NodeID?
      switch await self.attempt(command(), at: leader, before: deadline) {
      case .success(.refused(.tooFarAhead)): (failure, hint) = (.overloaded, leader)
      case .success(let response): return (response, isRepeated)
      case .failure(let error): (failure, hint) = (error, LeaderHint(in: error)?.id)
      }
      switch failure {
      case .tooLarge, .notEncodable, .invalid, .unsupportedVersion:
        throw isRepeated ? .outcomeUnknown("\(failure)") : .notWritten("\(failure)")
      case .outcomeUnknown: isRepeated = true
      default: break
      }
      self.state.withLock { $0.leader = hint }
      // A new hint is followed at once, but not the next one: while one server hands over to another,
      // each names the other.
      followsHint = !followsHint && hint != nil && hint != leader
      if !followsHint {
        let share = self.state.withLock { Double.random(in: 0.5...1, using: &$0.random) }
        await self.clock.sleep(until: min(self.clock.now() + backoff.next() * share, deadline))
      }
      guard self.clock.now() < deadline, !Task.isCancelled else {
        throw isRepeated ? .outcomeUnknown("\(failure)") : .notWritten("\(failure)")
      }
    }
  }

  /// Sends a command once.
  private func attempt(
    _ command: SessionCommand<Machine.Command>, at server: NodeID?, before deadline: Instant
  ) async -> Result<SessionResponse<Machine.Response>, WriteError> {
    await self.clock.result(before: deadline, grace: Self.grace) {
      do throws(WriteError) {
        return .success(try await self.send(server, command))
      } catch {
        return .failure(error)
      }
    } ?? .failure(.outcomeUnknown)
  }
}

/// Why a write of a ``ClientSession`` has no response.
@nonexhaustive
public enum SessionError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The command did not take effect, and will not.
  case notWritten(String)
  /// The servers rejected it; it did not take effect.
  case refused(SessionRefusal)
  /// The command may have taken effect, or may yet do so, once.
  case outcomeUnknown(String)

  /// The reason, and whether the command took effect.
  public var description: String {
    switch self {
    case .notWritten(let reason): "the command did not take effect: \(reason)"
    case .refused(let rejection): "the command did not take effect: \(rejection)"
    case .outcomeUnknown(let reason): "the command may have taken effect: \(reason)"
    }
  }
}
