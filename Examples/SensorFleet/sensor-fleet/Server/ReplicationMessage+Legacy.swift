import Raft
import SensorFleetModel

/// Messages as the first released version sends and understands them, for fleets that are being
/// upgraded.
extension ReplicationMessage {
  /// The message for a server of that version.
  ///
  /// - Throws: ``MalformedBlock`` if a record is corrupt.
  func formerBytes() throws(MalformedBlock) -> [UInt8] {
    var writer = PayloadWriter()
    writer.writeShort(self.fleet)
    writer.write(UInt32(self.parts.count))
    for part in self.parts {
      writer.write(UInt32(part.shard.rawValue))
      writer.write(part.epoch.rawValue)
      writer.write(part.previous.sequence)
      writer.write(part.previous.epoch.rawValue)
      writer.write(UInt32(part.records.reduce(0) { $0 + $1.span }))
      for record in part.records { try Self.write(record, to: &writer) }
    }
    return writer.bytes
  }

  /// Writes a record; a merged one as all that it stands for.
  ///
  /// The first and the last of them have the whole content. So a replica lacks nothing if it gets only
  /// the first ones, nor does another one that gets only the last ones from it.
  private static func write(
    _ record: ShardRecord, to writer: inout PayloadWriter
  ) throws(MalformedBlock) {
    let payload =
      record.payload.isEmpty ? [] : try SampleBlock(trusted: record.payload).formerBytes()
    for index in 0..<record.span {
      writer.write(record.point.epoch.rawValue)
      writer.writeCounted(index == 0 || index == record.span - 1 ? payload : [])
    }
  }

  /// Reads a message of that version.
  init(former bytes: [UInt8]) throws(DecodingError) {
    var reader = PayloadReader(bytes)
    let fleet = try reader.readShort()
    var parts: [Part] = []
    var room = Self.itemsMax
    for _ in 0..<(try Self.count(&reader, &room)) {
      let shard = ShardID(Int(try reader.read(UInt32.self)))
      let epoch = Epoch(try reader.read())
      let sequence = try reader.read(UInt64.self)
      let previous = LogPoint(sequence: sequence, epoch: Epoch(try reader.read()))
      var records: [ShardRecord] = []
      var last = previous
      for _ in 0..<(try Self.count(&reader, &room)) {
        let (next, isTooMany) = last.sequence.addingReportingOverflow(1)
        let point = LogPoint(sequence: next, epoch: Epoch(try reader.read()))
        guard !isTooMany, point.epoch >= last.epoch, point.epoch <= epoch else {
          throw .invalid("record \(point) after \(last) in epoch \(epoch)")
        }
        records.append(
          ShardRecord(point: point, payload: try SampleBlock.of(former: reader.readCounted())))
        last = point
      }
      // That version does not say what is acknowledged.
      parts.append(
        Part(shard: shard, epoch: epoch, previous: previous, acknowledged: 0, records: records))
    }
    try reader.end()
    self.init(fleet: fleet, parts: parts)
  }
}

extension ShardRecord {
  /// How many records it stands for.
  fileprivate var span: Int { Int(self.point.sequence - self.first) + 1 }
}

extension SampleBlock {
  /// The readings as that version stores and sends them.
  func formerBytes() throws(MalformedBlock) -> [UInt8] {
    var table = SeriesTable()
    try BlockHead(self.bytes).read(into: &table, from: self.bytes)
    return ReadingsCodec.encode(table.readings)
  }
}

extension SeriesTable {
  /// The values as readings, by device and time.
  var readings: [Reading] {
    self.series.indices.flatMap { device in
      var values: [Int64: [Reading.Value]] = [:]
      for series in self.settled(device) {
        for (time, value) in zip(series.times, series.values) {
          values[time, default: []].append(.init(name: self.names[series.name], value: value))
        }
      }
      return values.sorted { $0.key < $1.key }.flatMap { time, values in
        // A wide table has more values with one timestamp than a reading may.
        stride(from: 0, to: values.count, by: Reading.valuesMax).map {
          Reading(
            device: self.devices[device], time: time,
            values: Array(values[$0...].prefix(Reading.valuesMax)))
        }
      }
    }
  }
}
