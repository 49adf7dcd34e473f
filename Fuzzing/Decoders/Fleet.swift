import FoundationEssentials
import Raft
import RaftCodec
import RaftHTTP
import RaftJSON

@testable import SensorFleetModel
@testable import sensor_fleet

extension Decoder {
  /// What the example for sensor data reads.
  static var fleet: [Decoder] {
    [
      Decoder(
        "fleet-former-shards", [[], records], write: Self.formerBytes, read: Self.formerRecords),
      Decoder(
        "fleet-blocks", [readings], write: { Self.block($0).bytes },
        read: { try Self.readings(in: SampleBlock($0).bytes) }),
      Decoder(
        "fleet-log",
        [
          .dropped(ShardID(1)), .record(records[0], of: ShardID(1), acknowledged: 0),
          .record(records[1], of: ShardID(2), acknowledged: 2),
        ], write: { $0.bytes }, read: LogEntry.init),
      Decoder("fleet-replication", oneOf: [replication, formerReplication, replicationResponses]),
      Decoder(
        "fleet-stored-readings", [readings], write: { ReadingsCodec.encode($0) },
        read: ReadingsCodec.decode),
      Decoder(
        "fleet-lines", [readings], write: { Array(FleetClient.lines($0).utf8) },
        read: {
          Self.accepted(
            LineProtocol.parse(String(decoding: $0, as: UTF8.self), now: now, options.times))
        }),
      Decoder(
        "fleet-json", [readings], write: Self.json,
        read: { Self.accepted(try JSONReadings.parse($0, now: now, options)) },
        isSame: { Self.samples($0) == Self.samples($1) }),
      Decoder(
        "fleet-files", [readings], write: Self.table, read: Self.file,
        isSame: { Self.samples($0) == Self.samples($1) }),
      Decoder("fleet-words", oneOf: [queries, times]),
      Decoder(
        "fleet-commands", commands, write: { Self.bytes(of: $0) },
        read: { bytes in
          let command = try FleetCommand(json: JSONDocument(bytes).root)
          var configuration = Self.configuration
          try? configuration.apply(command, at: 100)
          return command
        }),
      Decoder(
        "fleet-configurations", [configuration], write: { $0.bytes },
        read: { try FleetConfiguration(json: JSONDocument($0).root) }),
    ]
  }

  // MARK: Records

  private static let records = [
    ShardRecord(point: LogPoint(sequence: 1, epoch: Epoch(1)), payload: []),
    ShardRecord(point: LogPoint(sequence: 2, epoch: Epoch(1)), payload: block(readings).bytes),
  ]

  private static func block(_ readings: [sensor_fleet.Reading]) -> SampleBlock {
    var table = SeriesTable()
    for reading in readings { table.add(reading) }
    return SampleBlock(table)
  }

  private static func readings(in block: [UInt8]) throws -> [sensor_fleet.Reading] {
    var table = SeriesTable()
    try BlockHead(block).read(into: &table, from: block)
    return table.readings
  }

  /// The records as the first released version stored them.
  private static func formerBytes(_ records: [ShardRecord]) -> [UInt8] {
    var writer = PayloadWriter()
    for record in records {
      var body = PayloadWriter()
      body.write(record.point.sequence)
      body.write(record.point.epoch.rawValue)
      let readings = record.payload.isEmpty ? nil : try? Self.readings(in: record.payload)
      body.write(readings.map { ReadingsCodec.encode($0) } ?? [])
      writer.write(UInt32(body.bytes.count - 16))
      writer.write(body.bytes.withUnsafeBytes { ContentHash.of($0) })
      writer.write(body.bytes)
    }
    return writer.bytes
  }

  /// Reads records of that version whose hashes are made right.
  private static func formerRecords(_ bytes: [UInt8]) throws -> [ShardRecord] {
    var bytes = bytes
    var start = 0
    while start < bytes.count {
      guard start + 28 <= bytes.count else { throw Rejected() }
      let end = min(bytes.count, start + 28 + Int(bytes.number(UInt32.self, at: start)))
      let hash = bytes.withUnsafeBytes {
        ContentHash.of(UnsafeRawBufferPointer(rebasing: $0[start + 12..<end]))
      }
      bytes.store(hash, at: start + 4)
      start = end
    }
    var records: [ShardRecord] = []
    guard LegacyShards.read(bytes, into: &records) else { throw Rejected() }
    return records
  }

  private static var replication: Decoder {
    let part = ReplicationMessage.Part(
      shard: ShardID(3), epoch: Epoch(1), previous: .start, acknowledged: 1, records: records)
    return Decoder(
      "message", [ReplicationMessage(fleet: "a", parts: [part, part])], write: { $0.bytes },
      read: { bytes in
        // The checksum at the end is made right.
        var bytes = bytes
        guard bytes.count >= 4 else { throw Rejected() }
        let end = bytes.count - 4
        bytes.store(CRC32C.checksum(of: bytes, in: 0..<end), at: end)
        return try ReplicationMessage(bytes)
      }, isSame: { $0.bytes == $1.bytes })
  }

  private static var formerReplication: Decoder {
    let part = ReplicationMessage.Part(
      shard: ShardID(3), epoch: Epoch(1), previous: .start, acknowledged: 0, records: records)
    return Decoder(
      "former message", [ReplicationMessage(fleet: "a", parts: [part])],
      write: { (try? $0.formerBytes()) ?? [] }, read: ReplicationMessage.init(former:),
      isSame: { $0.bytes == $1.bytes })
  }

  private static var replicationResponses: Decoder {
    Decoder(
      "response",
      [
        ReplicationResponse([
          .stored(through: 1), .mismatch(agreesThrough: 2), .rejected(known: Epoch(3)),
        ])
      ], write: { $0.bytes }, read: ReplicationResponse.init)
  }

  // MARK: Readings

  private static let now: Int64 = 1_800_000_000_000

  /// Small numbers are times, too.
  private static let options = {
    var options = ReadingOptions()
    options.times.unit = .ms
    return options
  }()

  private static let readings = [
    sensor_fleet.Reading(device: "a/b-1", time: 0, values: [.init(name: "t", value: 21.5)]),
    sensor_fleet.Reading(
      device: "é", time: now,
      values: [.init(name: "t", value: -1e300), .init(name: "h", value: 0)]),
  ]

  private static func accepted(_ rows: ParsedRows) -> [sensor_fleet.Reading] {
    rows.readings.map(\.reading)
  }

  /// The values one by one, since a file may have those of a reading in several rows.
  private static func samples(_ readings: [sensor_fleet.Reading]) -> [[String]] {
    readings.flatMap { reading in
      reading.values.map { [reading.device, "\(reading.time)", $0.name, "\($0.value)"] }
    }
  }

  private static func json(_ readings: [sensor_fleet.Reading]) -> [UInt8] {
    var writer = JSONWriter()
    writer.array(Self.samples(readings)) { writer, sample in
      writer.object { writer in
        writer.member("device", sample[0])
        writer.member("time", sample[1])
        writer.member("values") { $0.object { $0.member(sample[2], sample[3]) } }
      }
    }
    return writer.finish()
  }

  /// A long table; the time comes first, since no remark begins with it, and a row without a value
  /// shows that names are words.
  private static func table(_ readings: [sensor_fleet.Reading]) -> [UInt8] {
    let rows = Self.samples(readings).map { sample in
      [sample[1], sample[0], sample[2], sample[3]].map { cell in
        let bytes = cell.utf8.flatMap { $0 == UInt8(ascii: "\"") ? [$0, $0] : [$0] }
        return "\"\(String(decoding: bytes, as: UTF8.self))\""
      }.joined(separator: ",")
    }
    return Array((["time,device,name,value", "0,a,word,"] + rows).joined(separator: "\n").utf8)
  }

  /// Reads a table or a file of JSON.
  private static func file(_ bytes: [UInt8]) throws -> [sensor_fleet.Reading] {
    let file = try openReadings(ByteSource(bytes, named: ""), options)
    var readings: [sensor_fleet.Reading] = []
    while let (next, _) = try file.next(100, now: now) { readings += next }
    return readings
  }

  /// What follows `/query?` in a request.
  private static var queries: Decoder {
    let words = [
      "device=a%2Fb&from=0&to=2026-11-21T07:30:00Z",
      "device=a&from=-5&to=7&value=t&aggregate=count",
      "device=a&from=0&to=100&aggregate=mean&every=3",
    ]
    return Decoder(
      "query", words.compactMap { try? SeriesQuery(HTTPRequest(.get, "/query?\($0)")) },
      write: { query in
        func escaped(_ text: String) -> String {
          text.utf8.map { "%\($0 < 16 ? "0" : "")\(String($0, radix: 16))" }.joined()
        }
        var text = "time-unit=ms&device=\(escaped(query.device))&from=\(query.from)&to=\(query.end)"
        if let name = query.name { text += "&value=\(escaped(name))" }
        if query.aggregate != .none { text += "&aggregate=\(query.aggregate)" }
        if let every = query.every { text += "&every=\(every)" }
        return Array(text.utf8)
      },
      read: { bytes in
        let text = String(decoding: bytes, as: UTF8.self)
        return try SeriesQuery(HTTPRequest(.get, "/query?\(text)"))
      })
  }

  /// Times as people write them; Foundation writes them here, and cuts off what is less than a
  /// millisecond.
  private static var times: Decoder {
    let style = Date.ISO8601FormatStyle(includingFractionalSeconds: true)
    return Decoder(
      "time", [0, 951_782_400_001, Self.now],
      write: {
        Array(Date(timeIntervalSince1970: (Double($0) + 0.5) / 1000).formatted(style).utf8)
      },
      read: { bytes in
        let time = try TimestampReader().milliseconds(
          String(decoding: bytes, as: UTF8.self), of: "time")
        // Years have four digits.
        guard (0..<253_402_300_800_000).contains(time) else { throw Rejected() }
        return time
      })
  }

  // MARK: The configuration

  private static let commands: [FleetCommand] = [
    .found(shardCount: 2, PlacementParameters()),
    .register(ServerID(1), zone: "a", address: "127.0.0.1:1", store: "x"),
    .started(ServerID(1), store: "x"), .lost(ServerID(1), starts: 1), .leave(ServerID(1)),
    .shrink(ShardID(0), Epoch(1), by: ServerID(1), without: ServerID(2)),
    .filled(ShardID(0), Epoch(1), by: ServerID(1), ServerID(2)), .balance,
    .setParameters(PlacementParameters()), .abandon(ServerID(1)),
  ]

  private static func bytes(of command: FleetCommand) -> [UInt8] {
    var writer = JSONWriter()
    command.write(to: &writer)
    return writer.finish()
  }

  private static let configuration = {
    var configuration = FleetConfiguration()
    for (index, command) in Self.commands.enumerated() {
      try? configuration.apply(command, at: UInt64(index + 1))
    }
    return configuration
  }()
}
