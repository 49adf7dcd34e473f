import SensorFleetModel

/// The rows of one request: its readings, and what is wrong with the others.
struct ReadingBatch {
  /// Encoded readings of one shard, and the numbers of their rows.
  typealias Part = (block: SampleBlock, rows: [Int])

  /// How many rejected rows, and how many omitted fields, are listed.
  static let listedMax = 1000
  /// How many series fill the table: each takes 50 times the memory of its shortest text.
  static let seriesMax = 1 << 15

  private var shardCount = 1
  /// The readings that were moved out of the table, in their order.
  private(set) var parts: [ShardID: [Part]] = [:]
  /// The other readings.
  private(set) var table = SeriesTable()
  /// The number of each row in the table, and its device there.
  private(set) var rows: [(row: Int, device: Int)] = []
  /// The first rejected rows, and the number of all.
  private(set) var rejected: [RowError] = []
  private(set) var rejectedCount = 0
  /// The first fields of readings that are no numbers, and the number of all.
  private(set) var leftOut: [RowError] = []
  private(set) var leftOutCount = 0

  /// Creates a batch without rows.
  init(shardCount: Int) {
    self.shardCount = shardCount
  }

  /// Takes rows that were parsed one by one.
  init(_ rows: ParsedRows) {
    self.take(rows)
  }

  /// Takes parsed rows, and returns the devices of their readings.
  @discardableResult
  mutating func take(_ rows: ParsedRows) -> [Int] {
    let devices = rows.readings.map { self.table.add($0.reading) }
    self.rows += zip(rows.readings, devices).map { ($0.row, $1) }
    self.rejected += rows.rejected.prefix(Self.listedMax - self.rejected.count)
    self.rejectedCount += rows.rejected.count
    for field in rows.leftOut.prefix(Self.listedMax - self.leftOut.count) {
      self.leftOut.append(RowError(row: field.row, field.error))
    }
    self.leftOutCount += rows.leftOut.count
    return devices
  }

  /// Takes a reading that needs no further look.
  mutating func take(_ row: Int, device: Int, time: Int64, _ values: [(name: Int, value: Double)]) {
    for value in values {
      self.table.add(device: device, name: value.name, time: time, value: value.value)
    }
    self.rows.append((row, device))
  }

  /// The number of a name in the table, which is added if it is new.
  mutating func name(_ name: String) -> Int { self.table.name(name) }

  /// Whether it is time to call ``encode()``.
  var isFull: Bool { self.table.seriesCount >= Self.seriesMax }

  /// Moves the readings of the table into a part for each of their shards.
  mutating func encode() {
    let table = self.table
    let shards = table.series.indices.map { ShardID(of: table.devices[$0], among: self.shardCount) }
    var rows: [ShardID: [Int]] = [:]
    for row in self.rows { rows[shards[row.device], default: []].append(row.row) }
    for (shard, devices) in Dictionary(grouping: shards.indices, by: { shards[$0] }) {
      self.parts[shard, default: []].append(
        (SampleBlock(table, devices: devices), rows[shard] ?? []))
    }
    (self.table, self.rows) = (SeriesTable(), [])
  }
}
