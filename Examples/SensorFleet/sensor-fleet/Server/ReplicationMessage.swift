import Raft
import RaftCodec
import SensorFleetModel

/// Records of several shards, sent by their primary to one replica.
struct ReplicationMessage: Sendable {
  /// The records of one shard.
  struct Part: Sendable {
    let shard: ShardID
    let epoch: Epoch
    let previous: LogPoint
    /// How far the primary knows its records to be acknowledged.
    let acknowledged: UInt64
    let records: [ShardRecord]
  }

  /// The name of the fleet; servers reject records of other fleets.
  let fleet: String
  let parts: [Part]

  init(fleet: String, parts: [Part]) {
    self.fleet = fleet
    self.parts = parts
  }

  /// The message for servers of this version.
  var bytes: [UInt8] {
    var writer = PayloadWriter()
    writer.write(self.fleet)
    writer.write(UInt32(self.parts.count))
    for part in self.parts {
      writer.write(UInt32(part.shard.rawValue))
      writer.write(part.epoch.rawValue)
      writer.write(part.previous.sequence)
      writer.write(part.previous.epoch.rawValue)
      writer.write(part.acknowledged)
      writer.write(UInt32(part.records.count))
      for record in part.records {
        writer.write(record.point.sequence)
        writer.write(record.point.epoch.rawValue)
        writer.writeCounted(record.payload)
      }
    }
    writer.write(CRC32C.checksum(of: writer.bytes))
    return writer.bytes
  }

  /// More parts and records than a primary puts into one message.
  static let itemsMax = 1 << 18

  /// Reads a number of parts or records, and subtracts it from the room.
  static func count(_ reader: inout PayloadReader, _ room: inout Int) throws(DecodingError) -> Int {
    let count = Int(try reader.read(UInt32.self))
    room -= count
    guard room >= 0 else { throw .invalid("more than \(Self.itemsMax) parts and records") }
    return count
  }

  /// Reads a message of this version.
  init(_ bytes: [UInt8]) throws(DecodingError) {
    var reader = PayloadReader(bytes)
    self.fleet = try reader.read()
    var parts: [Part] = []
    var room = Self.itemsMax
    for _ in 0..<(try Self.count(&reader, &room)) {
      let shard = ShardID(Int(try reader.read(UInt32.self)))
      let epoch = Epoch(try reader.read())
      let sequence = try reader.read(UInt64.self)
      let previous = LogPoint(sequence: sequence, epoch: Epoch(try reader.read()))
      let acknowledged = try reader.read(UInt64.self)
      var records: [ShardRecord] = []
      var last = previous
      for _ in 0..<(try Self.count(&reader, &room)) {
        let point = LogPoint(sequence: try reader.read(), epoch: Epoch(try reader.read()))
        guard point.sequence > last.sequence, point.epoch >= last.epoch, point.epoch <= epoch else {
          throw .invalid("record \(point) after \(last) in epoch \(epoch)")
        }
        records.append(
          ShardRecord(point: point, payload: try reader.readCounted(), from: last.sequence + 1))
        last = point
      }
      parts.append(
        Part(
          shard: shard, epoch: epoch, previous: previous, acknowledged: acknowledged,
          records: records))
    }
    let end = bytes.count - reader.count
    guard try reader.read(UInt32.self) == CRC32C.checksum(of: bytes, in: 0..<end) else {
      throw .invalid("the checksum is wrong")
    }
    try reader.end()
    self.parts = parts
  }
}

/// A replica's response for each shard, in the order of the message.
struct ReplicationResponse: Equatable, Sendable {
  enum Part: Equatable, Sendable {
    /// The replica's disk has the primary's records through this one.
    case stored(through: UInt64)
    /// The record before the first one is missing or differs; the logs may agree through this one.
    case mismatch(agreesThrough: UInt64)
    /// The replica knows a later epoch.
    case rejected(known: Epoch)
  }

  var parts: [Part]

  init(_ parts: [Part]) {
    self.parts = parts
  }

  var bytes: [UInt8] {
    var writer = PayloadWriter()
    for part in self.parts {
      switch part {
      case .stored(let sequence):
        writer.write(UInt8(0))
        writer.write(sequence)
      case .mismatch(let sequence):
        writer.write(UInt8(1))
        writer.write(sequence)
      case .rejected(let epoch):
        writer.write(UInt8(2))
        writer.write(epoch.rawValue)
      }
    }
    return writer.bytes
  }

  init(_ bytes: [UInt8]) throws(DecodingError) {
    var reader = PayloadReader(bytes)
    self.parts = []
    while !reader.isAtEnd {
      let kind = try reader.read(UInt8.self)
      let value = try reader.read(UInt64.self)
      switch kind {
      case 0: self.parts.append(.stored(through: value))
      case 1: self.parts.append(.mismatch(agreesThrough: value))
      case 2: self.parts.append(.rejected(known: Epoch(value)))
      default: throw .invalid("a response of kind \(kind)")
      }
    }
  }
}
