import Raft
import RaftCollections

/// The map that the servers replicate: from strings to strings, each with its version.
struct KVMachine: KVMap, SynchronousStateMachine {
  typealias Failure = Never

  static let mediaType = "application/json"

  static func freesSpace(_ command: KVCommand) -> Bool {
    switch command {
    case .set, .compareAndSet: false
    case .expire: true
    case .transaction(let parts):
      !(parts.operations + parts.alternatives).contains {
        if case .set = $0 { true } else { false }
      }
    }
  }

  private(set) var values = ValueMap()
  private(set) var expiries = ExpiryIndex()
  var history = ChangeHistory()
  var isExtended = false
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
    self.perform(command, in: context)
  }

  func value(of key: Key) -> VersionedValue? { self.values[key] }
  func due(at now: UInt64, atMost count: Int) -> [Key] { self.expiries.due(at: now, atMost: count) }
  func nextExpiry() -> UInt64? { self.expiries.next }

  func visit(from key: Key, while body: (Key, VersionedValue) -> Bool) {
    for entry in self.values.elements(from: key) where !body(entry.key, entry.value) { break }
  }

  mutating func replace(_ key: Key, by value: VersionedValue?) -> VersionedValue? {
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

  /// Why a map in memory cannot read the snapshot of a map in SQLite.
  static let databaseReason: String = "the snapshot is a database: use '--store sqlite'"

  /// Pauses the replica at the snapshot of a map in SQLite, which is a database file.
  static func rejectDatabase(beginning: [UInt8]?, at logID: LogID) throws(ApplyPause) {
    guard beginning?.first == UInt8(ascii: "S") else { return }
    throw ApplyPause(at: logID.index, reason: Self.databaseReason)
  }

  func freeze() -> any FrozenState {
    FrozenMap(values: self.values, isExtended: self.isExtended)
  }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    var machine = KVMachine()
    machine.history = ChangeHistory(after: snapshot.lastLogID.index.rawValue)
    var members = MapSnapshotParser()
    var next = try await content.next()
    try Self.rejectDatabase(beginning: next, at: snapshot.lastLogID)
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
