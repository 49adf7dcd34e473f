import Raft

/// The storage of the map's entries; commands work alike on each kind.
protocol KVMap {
  associatedtype Failure: Error

  var history: ChangeHistory { get set }
  /// Whether a command was applied that earlier versions of this program do not know.
  var isExtended: Bool { get set }
  /// The size that a quota limits; see ``MapSize``.
  var byteCount: Int { get }

  func value(of key: Key) throws(Failure) -> VersionedValue?
  /// Sets or removes the value of the key; returns the one before.
  mutating func replace(_ key: Key, by value: VersionedValue?) throws(Failure) -> VersionedValue?
  /// Passes the entries from this key on, in their order, until the body returns `false`.
  func visit(from key: Key, while body: (Key, VersionedValue) -> Bool) throws(Failure)
  /// The keys that expire at this time or before, the earliest first.
  func due(at now: UInt64, atMost count: Int) throws(Failure) -> [Key]
  /// When the next key expires, in milliseconds since 1970.
  func nextExpiry() throws(Failure) -> UInt64?
}

extension KVMap {
  /// How many keys one command removes because their time is over.
  static var expiriesMax: Int { 1000 }

  /// Applies a command.
  mutating func perform(_ command: KVCommand, in context: ApplyContext) throws(Failure) -> KVReceipt
  {
    let version = context.logID.index.rawValue
    var response = KVResponse(value: nil)
    switch command {
    case .set(let key, let value):
      response = try self.write(VersionedValue(value: value, version: version), under: key)
    case .compareAndSet(let key, let expectedVersion, let value):
      if try self.value(of: key)?.version == expectedVersion {
        response = try self.write(VersionedValue(value: value, version: version), under: key)
      }
    case .transaction(let transaction):
      self.isExtended = true
      response = try self.perform(transaction, in: context)
    case .expire:
      self.isExtended = true
      for key in try self.due(at: Self.milliseconds(context), atMost: Self.expiriesMax) {
        try self.change(key, to: nil, at: version)
      }
    }
    return KVReceipt(logID: context.logID, response: response)
  }

  private static func milliseconds(_ context: ApplyContext) -> UInt64 {
    context.timestamp.nanoseconds / 1_000_000
  }

  private mutating func write(_ value: VersionedValue, under key: Key) throws(Failure) -> KVResponse
  {
    try self.change(key, to: value, at: value.version)
    return KVResponse(value: value)
  }

  private mutating func perform(_ transaction: KVTransaction, in context: ApplyContext)
    throws(Failure) -> KVResponse
  {
    let version = context.logID.index.rawValue
    var isMet = true
    for condition in transaction.conditions where isMet {
      isMet = try self.value(of: condition.key)?.version == condition.version
    }
    let operations = isMet ? transaction.operations : transaction.alternatives
    let results = try operations.map { (operation) throws(Failure) -> VersionedValue? in
      switch operation {
      case .set(let key, let value, let lifetime):
        let expiry = lifetime.map { lifetime in
          let (sum, overflow) = Self.milliseconds(context).addingReportingOverflow(lifetime)
          return overflow ? .max : sum
        }
        let written = VersionedValue(value: value, version: version, expiry: expiry)
        try self.change(key, to: written, at: version)
        return written
      case .delete(let key): return try self.change(key, to: nil, at: version)
      case .get(let key): return try self.value(of: key)
      }
    }
    return KVResponse(
      value: results.first ?? nil, addition: .transaction(isMet: isMet, results: results))
  }

  /// Sets or removes the value of the key, for watchers too; returns the one before.
  @discardableResult
  private mutating func change(_ key: Key, to value: VersionedValue?, at revision: UInt64)
    throws(Failure) -> VersionedValue?
  {
    let replaced = try self.replace(key, by: value)
    if value != nil || replaced != nil {
      self.history.add(.init(revision: revision, key: key, value: value))
    }
    return replaced
  }
}
