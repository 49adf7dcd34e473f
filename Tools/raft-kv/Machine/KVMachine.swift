import Raft
import RaftCollections

/// The map that the servers replicate: from strings to strings, each with its version.
struct KVMachine: SynchronousStateMachine {
  static let mediaType = "application/json"
  /// How many keys one command removes because their time is over.
  static let expiriesMax = 1000

  private(set) var values = ValueMap()
  private(set) var expiries = ExpiryIndex()
  private(set) var history = ChangeHistory()
  /// Whether a command was applied that earlier versions of this program do not know.
  private(set) var isExtended = false
  /// The size that a quota limits; see ``MapSize``.
  private(set) var byteCount = 0
  private var fingerprint = MapFingerprint()

  var digest: UInt64? { self.fingerprint.value }

  /// The value of the key.
  func read(_ key: Key) -> KVResponse {
    KVResponse(value: self.values[key])
  }

  static func encode(_ command: KVCommand, into writer: inout PayloadWriter) {
    writer.write(command.bytes)
  }

  static func decode(_ payload: PayloadReader) throws -> KVCommand {
    let command = payload.withUnsafeBytes { bytes in
      bytes.withMemoryRebound(to: UInt8.self) { KVCommand(compact: $0) }
    }
    return try command ?? KVCommand(parsing: payload.bytes)
  }

  // MARK: Commands

  mutating func apply(_ command: KVCommand, in context: ApplyContext) -> KVReceipt {
    let version = context.logID.index.rawValue
    var response = KVResponse(value: nil)
    switch command {
    case .set(let key, let value):
      response = self.write(VersionedValue(value: value, version: version), under: key)
    case .compareAndSet(let key, let expectedVersion, let value):
      if self.values[key]?.version == expectedVersion {
        response = self.write(VersionedValue(value: value, version: version), under: key)
      }
    case .transaction(let transaction):
      self.isExtended = true
      response = self.apply(transaction, in: context)
    case .expire:
      self.isExtended = true
      for key in self.expiries.due(at: Self.milliseconds(context), atMost: Self.expiriesMax) {
        self.change(key, to: nil, at: version)
      }
    }
    return KVReceipt(logID: context.logID, response: response)
  }

  private static func milliseconds(_ context: ApplyContext) -> UInt64 {
    context.timestamp.nanoseconds / 1_000_000
  }

  private mutating func write(_ value: VersionedValue, under key: Key) -> KVResponse {
    self.change(key, to: value, at: value.version)
    return KVResponse(value: value)
  }

  private mutating func apply(
    _ transaction: KVTransaction, in context: ApplyContext
  ) -> KVResponse {
    let version = context.logID.index.rawValue
    let isMet = transaction.conditions.allSatisfy { self.values[$0.key]?.version == $0.version }
    let operations = isMet ? transaction.operations : transaction.alternatives
    let results = operations.map { operation -> VersionedValue? in
      switch operation {
      case .set(let key, let value, let lifetime):
        let expiry = lifetime.map { lifetime in
          let (sum, overflow) = Self.milliseconds(context).addingReportingOverflow(lifetime)
          return overflow ? .max : sum
        }
        let written = VersionedValue(value: value, version: version, expiry: expiry)
        self.change(key, to: written, at: version)
        return written
      case .delete(let key): return self.change(key, to: nil, at: version)
      case .get(let key): return self.values[key]
      }
    }
    return KVResponse(
      value: results.first ?? nil, addition: .transaction(isMet: isMet, results: results))
  }

  /// Sets or removes the value of the key; returns the one before.
  @discardableResult
  private mutating func change(
    _ key: Key, to value: VersionedValue?, at revision: UInt64
  ) -> VersionedValue? {
    let replaced = self.replace(key, by: value)
    if value != nil || replaced != nil {
      self.history.add(.init(revision: revision, key: key, value: value))
    }
    return replaced
  }

  private mutating func replace(_ key: Key, by value: VersionedValue?) -> VersionedValue? {
    let replaced: VersionedValue?
    if let value {
      replaced = self.values.updateValue(value, forKey: key)
    } else {
      replaced = self.values.removeValue(forKey: key)
    }
    if let expiry = replaced?.expiry { self.expiries.remove(key, at: expiry) }
    if let expiry = value?.expiry { self.expiries.add(key, at: expiry) }
    self.byteCount += MapSize.of(key, value?.value) - MapSize.of(key, replaced?.value)
    self.fingerprint.replace(replaced, by: value, under: key)
    return replaced
  }

  // MARK: Snapshots

  func freeze() -> any FrozenState {
    FrozenMap(values: self.values, isExtended: self.isExtended)
  }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    var machine = KVMachine()
    machine.history = ChangeHistory(after: snapshot.lastLogID.index.rawValue)
    var members = MapMembers()
    var next = try await content.next()
    while let piece = next {
      // The next piece is read and checked meanwhile.
      async let following = content.next()
      members.take(piece) { _ = machine.replace($0, by: $1) }
      next = try await following
    }
    try members.finish { _ = machine.replace($0, by: $1) }
    machine.isExtended = members.isExtended
    self = machine
  }
}
