public import Raft
public import RaftSessions

/// Holds locks, leads jobs, and reads, changes and watches keys.
///
/// ```swift
/// let client = CoordinationClient(of: node)
/// try await client.withLock("reports") { token in try await writeReports(token) }
/// ```
///
/// It keeps no state: any number of tasks may use it.
public struct CoordinationClient: Sendable {
  /// Writes a command within a time, once, as `ClientSession` does.
  public typealias Write =
    @Sendable (Coordination.Command, Duration) async throws(SessionError) -> Coordination.Response
  /// Asks a server, whose state is as current as ``Coordination/Query/consistency`` says.
  public typealias Read = @Sendable (Coordination.Query) async throws -> Coordination.Answer

  /// How often one who waits asks whether there is something new.
  let pause: Duration
  let write: Write
  let read: Read
  let clock: any NodeClock
  /// The replica that serves the reads, if it wakes those who wait; they then need not ask.
  package var replica: LocalReplica?
  /// Extends a lease ahead of other writes, if these can take long; returns whether that has worked.
  package var extend:
    (
      @Sendable (_ name: String, _ claim: UInt64, _ lease: Duration, _ limit: Duration) async ->
        Bool
    )?

  /// Creates a client of servers that your program reaches in its own way, or of a ``Coordination``
  /// within your own machine.
  ///
  /// - Parameters:
  ///   - pause: How often one who waits for a name or for changes asks a server.
  ///   - clock: The clock of leases, pauses and deadlines.
  ///   - write: Writes a command; usually by a `ClientSession`.
  ///   - read: Asks a server.
  public init(
    askingEvery pause: Duration = .milliseconds(100), clock: any NodeClock = SystemClock(),
    write: @escaping Write, read: @escaping Read
  ) {
    self.pause = pause
    self.clock = clock
    self.write = write
    self.read = read
  }

  /// Creates a client of a node in this process, which can write while the node leads.
  public init(
    of node: RaftNode<SessionMachine<Coordination>>,
    askingEvery pause: Duration = .milliseconds(100)
  ) {
    let session = ClientSession(of: node)
    self.init(askingEvery: pause) { command, limit throws(SessionError) in
      try await session.write(command, within: limit)
    } read: { query in
      try await node.read(query.consistency) { $0.machine.answer(query) }
    }
  }

  /// Who holds a name or leads a job, as far as the asked server knows.
  ///
  /// - Throws: What the reading closure or the node throws.
  public func holders(of name: String) async throws -> [Coordination.Holder] {
    guard case .holders(let holders) = try await self.read(.holders(of: name)) else {
      throw CoordinationError.wrongAnswer
    }
    return holders
  }

  // MARK: Configuration

  /// Makes all changes if all conditions hold, and returns the revision.
  ///
  /// - Throws: ``CoordinationError``, which says whether the changes were made.
  @discardableResult
  public func commit(
    _ transaction: Coordination.Transaction, within limit: Duration = .seconds(10)
  ) async throws(CoordinationError) -> UInt64 {
    // No server needs to see what all reject.
    if let rejection = transaction.rejection { throw .refused(rejection) }
    let response: Coordination.Response
    do throws(SessionError) {
      response = try await self.write(.commit(transaction), limit)
    } catch {
      throw .unanswered(error)
    }
    switch response {
    case .committed(let revision): return revision
    case .conflict(let key, let version): throw .conflict(key: key, version: version)
    case .refused(let rejection): throw .refused(rejection)
    case .holds, .waits, .lost, .released: throw .wrongAnswer
    }
  }

  /// A key with its value, as of now; `nil` if it is absent.
  ///
  /// - Throws: What the reading closure or the node throws.
  public func entry(at key: String) async throws -> Coordination.Entry? {
    guard case .entry(let entry) = try await self.read(.entry(at: key)) else {
      throw CoordinationError.wrongAnswer
    }
    return entry
  }

  /// All keys that begin with the prefix.
  ///
  /// Keys may change while many are read. All changes after ``Coordination/Page/revision``, which a
  /// watch delivers, lead to the present state.
  ///
  /// - Throws: What the reading closure or the node throws.
  public func entries(under prefix: String) async throws -> Coordination.Page {
    var all: Coordination.Page?
    while all?.isComplete != true {
      let query = Coordination.Query.entries(under: prefix, after: all?.entries.last?.key)
      guard case .entries(let page) = try await self.read(query) else {
        throw CoordinationError.wrongAnswer
      }
      all = all ?? Coordination.Page(revision: page.revision)
      all?.entries += page.entries
      all?.isComplete = page.isComplete
    }
    return all ?? Coordination.Page(revision: 0)
  }

  /// The changes after a revision in keys that begin with the prefix.
  ///
  /// - Parameters:
  ///   - prefix: The beginning of the keys; an empty text for all.
  ///   - revision: That of ``entries(under:)`` or of the last commit that was read; 0 for the first
  ///     change ever.
  public func watch(_ prefix: String, since revision: UInt64) -> ChangeWatch {
    ChangeWatch(client: self, prefix: prefix, revision: revision)
  }
}

/// Why a request of a ``CoordinationClient`` failed.
@nonexhaustive
public enum CoordinationError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The servers reject the request; it had no effect.
  case refused(Coordination.Refusal)
  /// A condition does not hold: the key has this version, or is absent. Nothing was changed.
  case conflict(key: String, version: UInt64?)
  /// The name was not free in time. The body did not run.
  case notHeld
  /// The lease may have ended before the body returned, which was cancelled. Another holder may have
  /// begun.
  case leaseLost
  /// There was no response in time; the error says whether the request took effect.
  case unanswered(SessionError)
  /// The client's closures returned a mismatched response; the request may have taken effect.
  case wrongAnswer
  /// A watch asked for changes, and got no response within 10 seconds.
  case watchTimedOut

  /// The reason, and whether the request took effect.
  public var description: String {
    switch self {
    case .refused(let rejection): "the request had no effect: \(rejection)"
    case .conflict(let key, let version):
      "nothing was changed: \(key) \(version.map { "has version \($0)" } ?? "is absent")"
    case .notHeld: "the work was not begun: the name was not free in time"
    case .leaseLost: "the work was cancelled: its lease may have ended"
    case .unanswered(let error): "no response in time: \(error)"
    case .watchTimedOut: "the watch got no response from a server"
    case .wrongAnswer: "the response belongs to another request, which may have taken effect"
    }
  }
}
