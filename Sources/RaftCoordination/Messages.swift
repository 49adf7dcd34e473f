public import Raft
public import RaftSessions

extension Coordination {
  /// A change of the state.
  @nonexhaustive
  public enum Command: Hashable, Sendable, Codable {
    /// Claims a permit of a name; the response is ``Response/holds(claim:token:)`` or
    /// ``Response/waits(claim:)``.
    case acquire(Acquisition)
    /// Keeps a claim for this lease from now on, and asks whether it holds. Also a waiting claim ends
    /// unless it is renewed.
    case renew(name: String, claim: UInt64, lease: Duration)
    /// Gives a permit back, or leaves the queue.
    case release(name: String, claim: UInt64)
    /// Changes keys.
    case commit(Transaction)
  }

  /// A request to hold a name.
  ///
  /// A lock has one permit, a semaphore several.
  public struct Acquisition: Hashable, Sendable, Codable {
    /// The lock, semaphore or job.
    public var name: String
    /// Who asks: any text for those who want to know the holder.
    public var owner: String
    /// How many may hold the name at once; all who claim it at the same time must say the same.
    public var permits: Int
    /// How long the claim lasts unless it is renewed.
    public var lease: Duration
    /// Whether to queue if no permit is free; otherwise the response is ``Refusal/held``.
    public var isQueued: Bool

    /// Describes a claim.
    public init(
      _ name: String, by owner: String = "", permits: Int = 1, lease: Duration,
      isQueued: Bool = true
    ) {
      self.name = name
      self.owner = owner
      self.permits = permits
      self.lease = lease
      self.isQueued = isQueued
    }
  }

  /// The result of a command.
  @nonexhaustive
  public enum Response: Hashable, Sendable, Codable {
    /// The claim holds a permit. The fencing token is greater than that of every earlier grant.
    case holds(claim: UInt64, token: UInt64)
    /// The claim waits in the queue. ``Command/renew(name:claim:lease:)`` says when it holds.
    case waits(claim: UInt64)
    /// The claim has ended; it holds nothing.
    case lost
    /// The claim has ended by this command.
    case released
    /// All changes were made. The revision is that of the last change of any key.
    case committed(revision: UInt64)
    /// A condition does not hold, and nothing was changed; the key has this version, or is absent.
    case conflict(key: String, version: UInt64?)
    /// Nothing was changed.
    case refused(Refusal)
  }

  /// Why a command had no effect.
  @nonexhaustive
  public enum Refusal: String, Hashable, Sendable, Codable {
    /// All permits are taken, and the claim does not queue.
    case held
    /// The name has 1,024 claims.
    case crowded
    /// Others claim the name with another number of permits, or the number is not in 1…1,024.
    case otherPermits
    /// A lease lasts from a millisecond to a day.
    case leaseOutOfRange
    /// A name or key has 1 to 1,024 bytes of UTF-8, an owner at most 1,024.
    case nameOutOfRange
    /// A transaction has more than 128 conditions and changes.
    case tooManyKeys
    /// A transaction has keys and values of more than 1 MiB.
    case tooLarge
    /// There are a million claims or keys, 64 MiB of names and owners, or 64 MiB of keys and values.
    case full
  }

  /// Changes that are made together if all conditions hold, otherwise not at all.
  public struct Transaction: Hashable, Sendable, Codable {
    /// What must hold before the changes.
    public var conditions: [Condition]
    /// The changes, made in this order.
    public var changes: [Change]

    /// Describes a transaction.
    public init(if conditions: [Condition] = [], _ changes: [Change]) {
      self.conditions = conditions
      self.changes = changes
    }

    var bytes: Int { self.changes.bytes + self.conditions.reduce(0) { $0 + $1.key.utf8.count } }

    /// Why no server accepts it.
    var rejection: Refusal? {
      guard self.conditions.count + self.changes.count <= Limits.steps else { return .tooManyKeys }
      let areNamed =
        self.conditions.allSatisfy { Limits.isName($0.key) }
        && self.changes.allSatisfy { Limits.isName($0.key) }
      guard areNamed else { return .nameOutOfRange }
      return self.bytes <= Limits.transactionBytes ? nil : .tooLarge
    }
  }

  /// A key that must have a version, or be absent.
  public struct Condition: Hashable, Sendable, Codable {
    /// The key.
    public var key: String
    /// The version; `nil` if the key must be absent.
    public var version: UInt64?

    /// Describes a condition.
    public init(_ key: String, version: UInt64?) {
      self.key = key
      self.version = version
    }
  }

  /// A new value of a key, or its removal.
  public struct Change: Hashable, Sendable, Codable {
    /// The key.
    public var key: String
    /// The value; `nil` if the key is removed.
    public var value: [UInt8]?

    /// Gives a key a value.
    public static func put(_ key: String, _ value: [UInt8]) -> Change {
      Change(key: key, value: value)
    }

    /// Removes a key; without effect if it is absent.
    public static func delete(_ key: String) -> Change { Change(key: key, value: nil) }
  }
}

extension Coordination.Response: SizedResponse {
  /// About how many bytes the response holds.
  public var byteCount: Int {
    guard case .conflict(let key, _) = self else { return MemoryLayout<Self>.stride }
    return MemoryLayout<Self>.stride + key.utf8.count
  }
}

// MARK: Reading

extension Coordination {
  /// One who holds a permit.
  public struct Holder: Hashable, Sendable, Codable {
    /// The number of the claim.
    public let claim: UInt64
    /// The fencing token.
    public let token: UInt64
    /// What the holder said of itself.
    public let owner: String
  }

  /// A key with its value.
  public struct Entry: Hashable, Sendable, Codable {
    /// The key.
    public let key: String
    /// The value.
    public let value: [UInt8]
    /// The log index of its last change.
    public let version: UInt64
  }

  /// Some keys, in order.
  public struct Page: Hashable, Sendable, Codable {
    /// The keys.
    public var entries: [Entry] = []
    /// The revision of the whole tree, from which on a watch continues.
    public var revision: UInt64
    /// Whether no further key has the prefix.
    public var isComplete = true
  }

  /// Changes that were made together.
  public struct Commit: Hashable, Sendable, Codable {
    /// The log index of the transaction, and the version of its keys.
    public let revision: UInt64
    /// The changes that were asked for.
    public let changes: [Change]
  }

  /// What changed since a revision.
  public enum Changes: Hashable, Sendable, Codable {
    /// All changes after the revision that was asked about, through this one.
    case commits([Commit], through: UInt64)
    /// Some changes are forgotten or lost. Read the keys again, and go on from this revision.
    case tooFarBehind(revision: UInt64)
  }

  /// A client's query.
  @nonexhaustive
  public enum Query: Hashable, Sendable, Codable {
    /// Who holds a name.
    case holders(of: String)
    /// A key.
    case entry(at: String)
    /// Keys that begin with a prefix, from the one after another key on.
    case entries(under: String, after: String?)
    /// What changed in keys that begin with a prefix.
    case changes(under: String, since: UInt64)

    /// How current the state that serves the query must be.
    public var consistency: ReadConsistency {
      switch self {
      case .entry, .entries, .changes: .linearizable
      case .holders: .local
      }
    }
  }

  /// The response to the query of the same name.
  @nonexhaustive
  public enum Answer: Hashable, Sendable, Codable {
    /// Who holds the name.
    case holders([Holder])
    /// The key; `nil` if it is absent.
    case entry(Entry?)
    /// The keys.
    case entries(Page)
    /// What changed.
    case changes(Changes)
  }
}
