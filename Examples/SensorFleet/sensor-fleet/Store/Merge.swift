import SensorFleetModel

/// Neighbouring records of a shard that become one block.
struct Merge: Sendable {
  /// The most values in a block: a query reads whole blocks, and a replica gets them whole.
  static let countMax = 1 << 18

  let shard: ShardID
  let birth: UInt64
  private(set) var first: UInt64
  private(set) var point: LogPoint
  /// How many values the parts have.
  private(set) var count: Int
  /// Whether nothing but the numbers of the records is kept.
  var isForgotten = false
  /// Values before this time are left out.
  var expiry = Int64.min
  /// Whether there is a reason to write blocks anew that are there already.
  var isDue = false
  private var blocks: [StoredBlock] = []
  private var payloads: [[UInt8]] = []

  init(_ block: StoredBlock, birth: UInt64) {
    self.shard = block.shard
    self.birth = birth
    self.first = block.first
    self.point = block.point
    self.count = block.count
    self.blocks = [block]
  }

  init(_ record: ShardRecord, of shard: ShardID, birth: UInt64) {
    self.shard = shard
    self.birth = birth
    self.first = record.first
    self.point = record.point
    self.count = SampleBlock.extent(of: record.payload)?.count ?? 0
    self.payloads = record.payload.isEmpty ? [] : [record.payload]
  }

  /// Whether the next one can be part of the same block: it has the same epoch and expiry.
  func joins(_ next: Merge) -> Bool {
    self.point.epoch == next.point.epoch && self.expiry == next.expiry
      && (self.isForgotten || self.count + next.count <= Self.countMax)
  }

  mutating func join(_ next: Merge) {
    self.point = next.point
    self.count += next.count
    self.isDue = self.isDue || next.isDue
    self.blocks += next.blocks
    self.payloads += next.payloads
  }

  /// Reads all parts, and merges them; of equal timestamps, the later value stays.
  func record() throws(StoreError) -> ShardRecord {
    ShardRecord(point: self.point, payload: try self.payload(), from: self.first)
  }

  private func payload() throws(StoreError) -> [UInt8] {
    if self.isForgotten { return [] }
    var parts: [[UInt8]] = []
    for block in self.blocks where block.size > 0 { parts.append(try block.payload()) }
    parts += self.payloads
    guard parts.count > 1 || self.expiry > .min else { return parts.first ?? [] }
    var table = SeriesTable()
    for part in parts { try table.add(part, of: self.shard) }
    if self.expiry > .min { table.forget(before: self.expiry) }
    let devices = table.series.indices.filter { !table.series[$0].isEmpty }
    return SampleBlock(table, devices: devices).bytes
  }
}

extension SeriesTable {
  /// Adds the readings of a block whose checksum was right.
  fileprivate mutating func add(_ block: [UInt8], of shard: ShardID) throws(StoreError) {
    do throws(MalformedBlock) {
      try BlockHead(block).read(into: &self, from: block)
    } catch {
      throw .unreadable("a block of shard \(shard), byte \(error.offset)")
    }
  }
}
