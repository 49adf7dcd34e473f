extension Mailbox {
  /// Writes that were not yet proposed to the engine.
  struct WriteBatch: Sendable {
    var payloads = PayloadWriter()
    var ends: [UInt32] = []
    var writers: [Writer] = []
    /// The writers, by their index in `writers`, that are bound to one leadership.
    var bounds: [(writer: Int, leadership: LeaderID)] = []
    /// The writers whose entries must not get their timestamp after some time.
    var deadlines: [(writer: Int, end: Instant)] = []
    /// The writers whose commands need a version of the state machine that may not be in force.
    var needs: [(writer: Int, version: Int)] = []
    /// The peers at which writers wait for these writes.
    var forwarders: [NodeID] = []
    /// When the first write was added; `nil` if times are not measured.
    var opened: Instant?

    /// The memory of the writes, in bytes.
    var memoryByteCount: Int {
      self.payloads.buffer.count + self.ends.count * EntryChunk.entryOverhead
    }

    mutating func removeAll() {
      self.payloads.buffer = []
      self.ends.removeAll(keepingCapacity: true)
      self.writers.removeAll(keepingCapacity: true)
      self.bounds.removeAll(keepingCapacity: true)
      self.deadlines.removeAll(keepingCapacity: true)
      (self.needs, self.forwarders) = ([], [])
      self.opened = nil
    }
  }

  /// Encodes the commands; if one exceeds a limit, all commands of its writer are removed again.
  @inline(__always)
  func encode(
    _ count: Int, into writes: inout WriteBatch, room: Int,
    _ encode: (inout PayloadWriter, Int) -> Void
  ) throws(WriteError) {
    let entries = writes.ends.count
    let bytes = writes.payloads.buffer.count
    var encoded = 0
    for number in 0..<count {
      encode(&writes.payloads, number)
      // Sizes in memory, which `room` bounds, cannot overflow.
      let length = writes.payloads.buffer.count &- bytes &- encoded
      encoded &+= length
      let total = encoded &+ (number &+ 1) &* EntryChunk.entryOverhead
      guard length <= self.writeBytesMax, total <= room, writes.payloads.rejection == nil else {
        writes.ends.removeLast(writes.ends.count - entries)
        writes.payloads.buffer.removeLast(encoded)
        if let rejection = writes.payloads.rejection.take() { throw .notEncodable(rejection) }
        if length > self.writeBytesMax {
          throw .tooLarge(bytes: length, limit: self.writeBytesMax)
        }
        throw self.error(ofMemory: total)
      }
      writes.ends.append(UInt32(bytes &+ encoded))
    }
  }

  /// Why writes that need this much memory have no room.
  func error(ofMemory byteCount: Int) -> WriteError {
    byteCount > self.pendingBytesMax
      ? .tooLarge(bytes: byteCount, limit: self.pendingBytesMax) : .overloaded
  }

  /// Encodes entries that wait elsewhere before they are proposed.
  func encodeEntries(_ count: Int, _ body: (inout PayloadWriter, Int) -> Void) throws(WriteError)
    -> EncodedEntries
  {
    var writes = WriteBatch()
    writes.payloads.buffer.reserveCapacity(480 * min(count, 256))
    try self.encode(count, into: &writes, room: min(self.pendingBytesMax, Int(UInt32.max)), body)
    // They travel to the leader in one message, in which each has four bytes for its length.
    let length = writes.payloads.buffer.count + 4 * count
    guard count == 1 || length <= self.writeBytesMax else {
      throw .tooLarge(bytes: length, limit: self.writeBytesMax)
    }
    return EncodedEntries(bytes: writes.payloads.buffer, ends: writes.ends)
  }
}
