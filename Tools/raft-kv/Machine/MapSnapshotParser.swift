import RaftJSON

/// Reads a map from the text of its snapshot, which arrives in pieces of any size.
struct MapSnapshotParser {
  typealias Take = (Key, VersionedValue) -> Void

  /// The text that is not read yet; after the first member, it begins with the comma or brace that
  /// follows the last one.
  private var rest: [UInt8] = []
  private var count = 0
  /// The length of the incomplete member at the last attempt; the next attempt waits for twice as
  /// much, so that a long value is not scanned again for each piece.
  private var incomplete = 0
  /// Whether the snapshot is that of an extended machine; `nil` if that is not read yet.
  private var hasMark: Bool?
  var isExtended: Bool { self.hasMark == true }
  /// Whether the text has another form than ``FrozenMap`` writes; it is then read when it is
  /// complete.
  private var isForeign = false

  /// Reads the members that are complete with this piece.
  mutating func take(_ piece: [UInt8], _ take: Take) {
    self.rest += piece
    guard !self.isForeign, self.rest.count >= 2 * self.incomplete, self.readMark(isComplete: false)
    else { return }
    var start = 0
    self.rest.withUnsafeBufferPointer { bytes in
      do throws(CompactReader.Stop) {
        while true {
          var reader = CompactReader(UnsafeBufferPointer(rebasing: bytes[start...]))
          try reader.skip(self.count == 0 ? "{" : ",")
          let key = Key(try reader.string())
          try reader.skip(":{\"value\":")
          let value = try reader.string()
          try reader.skip(",\"version\":")
          let version = try reader.integer()
          let expiry = try reader.expiry()
          try reader.skip("}")
          take(key, VersionedValue(value: value, version: version, expiry: expiry))
          self.count += 1
          start += reader.position
        }
      } catch {
        self.isForeign = error == .otherForm
      }
    }
    self.rest.removeFirst(start)
    self.incomplete = self.rest.count
  }

  /// Reads what stands before the map; returns `false` if too little is there.
  private mutating func readMark(isComplete: Bool) -> Bool {
    guard self.hasMark == nil else { return true }
    let mark = Array(FrozenMap.mark.utf8)
    guard self.rest.count >= mark.count || isComplete else { return false }
    let hasMark = self.rest.starts(with: mark)
    if hasMark { self.rest.removeFirst(mark.count) }
    self.hasMark = hasMark
    return true
  }

  /// Reads the rest after the last piece: as a rule, the closing brace.
  ///
  /// - Throws: an error if the text is no such map, or not complete.
  mutating func finish(_ take: Take) throws(JSONError) {
    _ = self.readMark(isComplete: true)
    if self.isExtended, self.rest.popLast() != UInt8(ascii: "]") {
      // The text ends too early.
      _ = try JSONDocument([UInt8]())
    }
    if self.count > 0 {
      // The remaining members form an object again.
      if self.rest.first == UInt8(ascii: ",") { self.rest.removeFirst() }
      self.rest.insert(UInt8(ascii: "{"), at: 0)
    }
    for (name, value) in try JSONDocument(self.rest).root.members() {
      take(Key(name), try VersionedValue(json: value))
    }
  }
}

extension CompactReader {
  /// Reads when a key ends, if that follows.
  fileprivate mutating func expiry() throws(Stop) -> UInt64? {
    guard self.following == UInt8(ascii: ",") else { return nil }
    try self.skip(",\"expires_ms\":")
    return try self.integer()
  }
}
