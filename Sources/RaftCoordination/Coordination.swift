public import Raft
import RaftSessions

/// Locks, and a tree of configuration: the replicated state, ready as a state machine.
///
/// It can be a node's machine, best within a `SessionMachine`, or a field of your own machine, whose
/// `apply` passes on the commands and the context:
///
/// ```swift
/// case .coordination(let command): .coordination(self.coordination.apply(command, in: context))
/// ```
///
/// The only clock is `ApplyContext.timestamp`, the time of the log, which never goes back. A value
/// that is copied shares its content until a part changes.
public struct Coordination: SynchronousStateMachine, Codable {
  private var locks = LockTable()
  private var tree = ConfigurationTree()

  /// Creates the first state: no locks, no keys.
  public init() {}

  /// Applies a command.
  ///
  /// Also hands on what has become free by then, for up to 64 claims that have ended.
  public mutating func apply(_ command: Command, in context: ApplyContext) -> Response {
    self.locks.advance(to: context)
    return switch command {
    case .acquire(let acquisition):
      self.locks.acquire(acquisition, bytesMax: context.hasByteLimits ? Limits.claimBytes : .max)
    case .renew(let name, let claim, let lease): self.locks.renew(name, claim, lease)
    case .release(let name, let claim): self.locks.release(name, claim)
    case .commit(let transaction):
      self.tree.commit(transaction, at: context.logID.index.rawValue)
    }
  }

  /// Applies a renewal if its claim holds at this time, and changes nothing else.
  package mutating func extend(_ command: Command, at time: Timestamp) -> Bool {
    guard case .renew(let name, let claim, let lease) = command else { return false }
    return self.locks.extend(name, claim, lease, at: time)
  }

  // MARK: Reading

  /// How many claims there are, with ended ones that are not removed yet.
  public var claimCount: Int { self.locks.count }

  /// The claims that got a permit by the last command.
  var lastGranted: [UInt64] { self.locks.granted }

  /// The log index of the last change of a key; 0 before the first one.
  public var revision: UInt64 { self.tree.revision }

  /// Who holds a name, the oldest claim first.
  ///
  /// - Parameters:
  ///   - name: The lock, semaphore or job.
  ///   - time: The time of the log, if that is later than the last command of this value: that of the
  ///     command that your own machine applies.
  public func holders(of name: String, at time: Timestamp = .epoch) -> [Holder] {
    self.locks.holders(of: name, at: time)
  }

  /// A key with its value; `nil` if it is absent.
  public func entry(at key: String) -> Entry? { self.tree.entry(at: key) }

  /// The keys that begin with the prefix, in the order of their bytes, from the one after `key` on.
  ///
  /// Up to 1,000 of them, or about 1 MiB; ``Page/isComplete`` says whether there are more.
  public func entries(under prefix: String, after key: String? = nil) -> Page {
    self.tree.entries(under: prefix, after: key)
  }

  /// What changed after a revision in the keys that begin with the prefix, without a gap.
  ///
  /// Up to about 1,000 changes or 1 MiB: ask again from ``Changes/commits(_:through:)`` on.
  public func changes(under prefix: String, since revision: UInt64) -> Changes {
    self.tree.changes(under: prefix, since: revision)
  }

  /// Responds to a client's query; the state must be as current as ``Query/consistency`` says.
  public func answer(_ query: Query) -> Answer {
    switch query {
    case .holders(let name): .holders(self.holders(of: name))
    case .entry(let key): .entry(self.entry(at: key))
    case .entries(let prefix, let key): .entries(self.entries(under: prefix, after: key))
    case .changes(_, let revision) where revision > self.revision:
      // The state is current, so the client has seen changes that a restore has lost.
      .changes(.tooFarBehind(revision: self.revision))
    case .changes(let prefix, let revision):
      .changes(self.changes(under: prefix, since: revision))
    }
  }
}

extension Coordination {
  /// What the state accepts.
  ///
  /// More is rejected, so that neither memory nor a command's time grows without bound.
  enum Limits {
    /// Bytes of a name or key.
    static var nameBytes: Int { 1024 }
    static var leases: ClosedRange<Duration> { .milliseconds(1)...(.seconds(86_400)) }
    /// Holders and waiting ones of a name.
    static var claimsOfName: Int { 1024 }
    static var claims: Int { 1_000_000 }
    /// The names and owners of all claims.
    static var claimBytes: Int { 1 << 26 }
    /// Conditions and changes of a transaction.
    static var steps: Int { 128 }
    static var transactionBytes: Int { 1 << 20 }
    static var keys: Int { 1_000_000 }
    static var treeBytes: Int { 1 << 26 }
    static var historyChanges: Int { 10_000 }
    static var historyBytes: Int { 1 << 24 }
    /// The fields of a response to a query.
    static var pageEntries: Int { 1000 }
    static var pageBytes: Int { 1 << 20 }

    static func isName(_ text: String) -> Bool { 1...self.nameBytes ~= text.utf8.count }
  }
}
