import RaftCollections

/// Reads the values of one device in order of time, a piece at a time.
///
/// Records are read in the order of their earliest times. So all values before the earliest time of
/// the next record are final, and only records whose times overlap are in memory together.
struct SeriesScan {
  /// Values by their name, sorted by time, with the last one of each timestamp.
  typealias Piece = [String: SeriesTable.Series]

  /// Values of one name from the record at this index of the shard.
  private struct Part {
    let index: Int
    let name: String
    var series: SeriesTable.Series
  }

  private let content: ShardContent
  private let device: [UInt8]
  private let times: Range<Int64>
  private let wanted: String?
  private let pieceLength: Int
  /// The records that are still to be read, the earliest last.
  private var unread: [ShardContent.Record]
  /// The values that were read and not yet returned.
  private var parts: [Part] = []

  /// - Parameters:
  ///   - wanted: The name of one value; `nil` for all.
  ///   - pieceLength: How many values are read at least before some are returned.
  init(
    _ content: ShardContent, of device: String, in times: Range<Int64>, named wanted: String?,
    pieceLength: Int = 8192
  ) {
    self.content = content
    self.device = Array(device.utf8)
    self.times = times.clamped(to: content.keptTimes)
    self.wanted = wanted
    self.pieceLength = pieceLength
    self.unread = content.records(in: self.times).sorted { $0.first > $1.first }
  }

  /// The next values, perhaps none, all later than those before; `nil` at the end.
  mutating func next() throws(StoreError) -> Piece? {
    if self.unread.isEmpty { return nil }
    // At least as many new values as are left over: sorting those out again stays a constant share.
    var lacking = max(self.pieceLength, self.heldCount)
    while lacking > 0, let record = self.unread.popLast() { lacking -= try self.read(record) }

    let end = self.unread.last?.first ?? .max
    var piece = Piece()
    // Of two values with one timestamp, that of the later record counts.
    self.parts.sort { $0.index < $1.index }
    for (index, part) in self.parts.enumerated() {
      let early = part.series.part(in: .min..<end)
      if early.times.isEmpty { continue }
      piece[part.name, default: .init(name: early.name)].append(early)
      self.parts[index].series = part.series.part(in: end..<Int64.max)
    }
    if self.heldCount > 8 * self.pieceLength { self.dropReplaced() }
    self.parts.removeAll { $0.series.times.isEmpty }
    for index in piece.indices { piece.values[index].settle() }
    return piece
  }

  /// How many values were read and not yet returned.
  var heldCount: Int { self.parts.reduce(0) { $0 + $1.series.times.count } }

  /// Drops values that a later record replaces, so that repeated readings are in memory once.
  private mutating func dropReplaced() {
    self.parts.sort { ($0.name, $0.index) < ($1.name, $1.index) }
    var seen: (name: String, times: Set<Int64>) = ("", [])
    for index in self.parts.indices.reversed() {
      let part = self.parts[index]
      if part.name != seen.name { seen = (part.name, []) }
      let kept = zip(part.series.times, part.series.values).filter {
        seen.times.insert($0.0).inserted
      }
      self.parts[index].series.times = kept.map(\.0)
      self.parts[index].series.values = kept.map(\.1)
    }
  }

  /// Adds the device's values of a record to the parts, and returns how many they are.
  private mutating func read(_ record: ShardContent.Record) throws(StoreError) -> Int {
    let content = self.content
    return try content.read(record) { head, block throws(MalformedBlock) in
      guard let device = head.device(self.device) else { return 0 }
      let outline = try head.outline(of: device, in: block)
      guard outline.first < self.times.upperBound, outline.last >= self.times.lowerBound else {
        return 0
      }
      // Another device, perhaps with a wrong clock, can make every block begin early.
      if record.index < content.blocks.count, outline.first > self.unread.last?.first ?? .max {
        let index = self.unread.partitioningIndex { $0.first < outline.first }
        self.unread.insert(.init(index: record.index, first: outline.first), at: index)
        return 0
      }
      var table = SeriesTable()
      try head.read(device, from: block, into: &table)
      for series in table.series[0] {
        let name = table.names[series.name]
        guard self.wanted == nil || self.wanted == name else { continue }
        self.parts.append(
          Part(index: record.index, name: name, series: series.part(in: self.times)))
      }
      return table.count
    }
  }
}
