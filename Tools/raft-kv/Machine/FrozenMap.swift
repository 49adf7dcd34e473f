import Raft
import RaftCollections
import RaftJSON

/// A frozen copy of the map; shares its memory with the current map until that changes.
struct FrozenMap: FrozenState {
  /// What stands before the map of an extended machine, and makes earlier versions reject it.
  static let mark = "[2,"
  /// A write ends with the entry that reaches this count or size.
  private static let (pieceCount, pieceBytes) = (32, 1 << 20)

  let values: ValueMap
  var isExtended = false

  /// Writes `{"key":{"value":"…","version":3},…}`, sorted by key, so that equal maps have equal
  /// snapshots; for an extended machine `[2,{…}]`.
  func write(to sink: SnapshotSink) async throws {
    if self.isExtended { try await sink.write(Array(Self.mark.utf8)) }
    var separator = UInt8(ascii: "{")
    var iterator = self.values.makeIterator()
    var entries: [ValueMap.Entry] = []
    while true {
      var size = 0
      while entries.count < Self.pieceCount, size < Self.pieceBytes, let entry = iterator.next() {
        entries.append(.init(key: entry.key, value: entry.value))
        size += entry.key.text.utf8.count + entry.value.value.utf8.count
      }
      if entries.isEmpty { break }
      try await sink.write(Self.members(of: entries, after: separator))
      separator = UInt8(ascii: ",")
      entries.removeAll(keepingCapacity: true)
    }
    try await sink.write(separator == UInt8(ascii: "{") ? Array("{}".utf8) : Array("}".utf8))
    if self.isExtended { try await sink.write(Array("]".utf8)) }
  }

  /// The members in this order, with `separator` before them and without a closing brace.
  static func members(of entries: [ValueMap.Entry], after separator: UInt8) -> [UInt8] {
    var writer = JSONWriter()
    writer.object { writer in
      for entry in entries { writer.member(entry.key.text, entry.value) }
    }
    // All pieces together form one object.
    var piece = writer.finish()
    piece[0] = separator
    piece.removeLast()
    return piece
  }
}
