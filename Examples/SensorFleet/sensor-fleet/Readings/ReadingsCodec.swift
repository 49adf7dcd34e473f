import Raft

/// Encodes readings as the payload of a record.
enum ReadingsCodec {
  static func encode(_ readings: some Collection<Reading>) -> [UInt8] {
    var writer = PayloadWriter()
    writer.write(UInt32(readings.count))
    for reading in readings {
      writer.writeShort(reading.device)
      writer.write(reading.time)
      writer.write(UInt8(reading.values.count))
      for value in reading.values {
        writer.writeShort(value.name)
        writer.write(value.value.bitPattern)
      }
    }
    return writer.bytes
  }

  static func decode(_ bytes: [UInt8]) throws(DecodingError) -> [Reading] {
    var readings: [Reading] = []
    try Self.each(in: bytes) { readings.append($0) }
    return readings
  }

  /// Passes on the readings one by one.
  static func each(in bytes: [UInt8], _ take: (Reading) -> Void) throws(DecodingError) {
    var reader = PayloadReader(bytes)
    let count = try reader.read(UInt32.self)
    var room = SampleBlock.samplesMax
    for _ in 0..<count {
      let device = try reader.readShort()
      let time = try reader.read(Int64.self)
      var values: [Reading.Value] = []
      for _ in 0..<(try reader.read(UInt8.self)) {
        let name = try reader.readShort()
        values.append(.init(name: name, value: Double(bitPattern: try reader.read())))
      }
      room -= max(1, values.count)
      guard room >= 0 else { throw .invalid("more values than a block can hold") }
      take(Reading(device: device, time: time, values: values))
    }
    try reader.end()
  }

  /// The number of readings in the bytes; 0 if they are invalid.
  static func count(_ bytes: [UInt8]) -> Int {
    var reader = PayloadReader(bytes)
    return (try? reader.read(UInt32.self)).map(Int.init) ?? 0
  }
}
