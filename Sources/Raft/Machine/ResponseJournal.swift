/// Stores the responses that idempotency keys and sessions need, for commands that a durable
/// machine has persisted.
///
/// After a restart, keys and sessions are rebuilt from the last mark and the log, but the machine
/// does not apply those commands again. So their responses are stored with each batch, as its
/// notes.
@usableFromInline
package final class ResponseJournal: @unchecked Sendable {
  /// What a response is stored for; an entry can have one of each kind.
  package enum Keeper: UInt8 {
    case key = 1
    case session = 2
    /// No response, but the cluster whose entries the database has; its index is 0.
    case cluster = 3
    /// No response, but the timers, events and side effects of a command; they are never left out.
    case actions = 4
  }

  private struct Location: Hashable {
    let keeper: UInt8
    let index: UInt64
  }

  /// Set while a ``PartlyDurableMachine`` recovers.
  package static let current = TaskLocal<ResponseJournal?>(wrappedValue: nil)
  /// Between two marks, responses beyond this many bytes are left out unless they are short.
  private static let bytesMax = 32 << 20

  /// Set before the node runs.
  var holder = MachineHolder()
  private var batch = PayloadWriter()
  private var bytesSinceMark = 0
  /// The notes that replay has not reached, with the last index of each; the oldest is last.
  ///
  /// They stay encoded, since there can be millions of responses.
  private var unread: [(last: UInt64, notes: [UInt8])] = []
  /// The responses of the batch that is replayed, and its last index.
  private var stored: [Location: [UInt8]] = [:]
  private var storedThrough: UInt64?

  /// Adds an encoded response to the notes of the present batch.
  package func add(_ response: [UInt8], of keeper: Keeper, at index: LogIndex) {
    self.holder.check()
    guard keeper == .actions || response.count <= max(128, Self.bytesMax - self.bytesSinceMark)
    else { return }
    self.bytesSinceMark += response.count
    self.batch.write(keeper.rawValue)
    self.batch.write(index.rawValue)
    self.batch.write(UInt32(response.count))
    self.batch.write(response)
  }

  /// The stored response of an entry that is replayed; `nil` if it was not kept.
  ///
  /// The index must not decrease from one call to the next.
  package func take(of keeper: Keeper, at index: LogIndex) -> [UInt8]? {
    self.holder.check()
    while self.storedThrough.map({ $0 < index.rawValue }) ?? true, let next = self.unread.popLast()
    {
      (self.stored, self.storedThrough) = ([:], next.last)
      guard next.last >= index.rawValue else { continue }
      try? Self.read(next.notes) { self.stored[$0] = $1 }
    }
    return self.stored.removeValue(forKey: Location(keeper: keeper.rawValue, index: index.rawValue))
  }

  /// Ends the batch and returns its notes; replay is complete by then, so its notes are dropped.
  func takeNotes() -> [UInt8] {
    self.holder.check()
    if !self.stored.isEmpty || !self.unread.isEmpty { (self.stored, self.unread) = ([:], []) }
    return exchange(&self.batch, with: PayloadWriter()).bytes
  }

  func noteMark() { self.bytesSinceMark = 0 }

  /// Takes the notes of all batches, and returns the cluster that they name.
  func load(_ batches: [[UInt8]]) throws(StorageError) -> [UInt8]? {
    var cluster: [UInt8]?
    (self.unread, self.stored, self.storedThrough) = ([], [:], nil)
    for notes in batches {
      var last: UInt64 = 0
      try Self.read(notes) { location, bytes in
        last = max(last, location.index)
        if location.keeper == Keeper.cluster.rawValue { cluster = bytes }
      }
      self.unread.append((last, notes))
    }
    self.unread.sort { $0.last > $1.last }
    return cluster
  }

  private static func read(_ notes: [UInt8], _ body: (Location, [UInt8]) -> Void)
    throws(StorageError)
  {
    var reader = PayloadReader(notes)
    do {
      while !reader.isAtEnd {
        let location = try Location(keeper: reader.read(), index: reader.read())
        body(location, try reader.read(count: Int(reader.read(UInt32.self))))
      }
    } catch {
      throw StorageError(.corrupted, "the state machine's notes of responses are corrupt: \(error)")
    }
  }
}
