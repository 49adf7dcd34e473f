import RaftSimulator
import RaftStoreCoding

@testable import Raft
@testable import RaftCodec
@testable import RaftFileStore

extension Decoder {
  /// What stores and nodes keep in files.
  static var disk: [Decoder] {
    [
      Decoder("segments", segments, write: Self.bytes(of:), read: Self.segment),
      Decoder(
        "log-records", records,
        write: { record in
          var writer = ByteWriter()
          writer.write(record.kind.rawValue)
          writer.write(body: record)
          return writer.takeBytes()
        },
        read: { bytes in
          var reader = ByteReader(bytes)
          return try reader.readRecordBody(of: try reader.readCase(of: LogRecord.Kind.self, "it"))
        }),
      Decoder("snapshot-files", snapshots, write: Self.bytes(of:), read: Self.snapshot),
      Decoder(
        "identities",
        [
          DirectoryIdentity(node: 1, incarnation: Incarnation(2), cluster: nil, stage: .making),
          DirectoryIdentity(
            node: 1, incarnation: Incarnation(2), cluster: ClusterID(high: 3, low: 4),
            stage: .ready,
            newestSegment: 5),
        ], write: { $0.encoded },
        read: { bytes in
          var bytes = bytes
          if bytes.count == 64 { bytes.store(CRC32C.checksum(of: bytes, in: 0..<60), at: 60) }
          return try DirectoryIdentity(decoding: bytes)
        }),
      Decoder("stripes", [stripe], write: { $0 }, read: Self.restored),
      Decoder("stored-values", oneOf: storedValues),
      Decoder(
        "payloads",
        oneOf: [
          payload([Codables()], { $0.encode($1) }, { try $0.decode() }),
          payload(["", "é"], { $0.write($1) }, { try $0.read(String.self) }),
          payload([0, 1 << 63], { $0.write($1) }, { try $0.read(UInt64.self) }),
        ]),
      // Nothing writes a recording but a running node, so it is read and shown.
      Decoder("recordings", [recording], write: { $0 }, read: Self.shown),
    ]
  }

  private static var stripe: [UInt8] {
    var (encoder, writer) = (StripeEncoder(), ByteWriter())
    encoder.append([1, 2, 3])
    encoder.encode(syncedEnd: 2, salt: 0, into: &writer)
    return writer.bytes
  }

  /// Decodes a stripe, and restores a file of zeros from it.
  private static func restored(_ input: [UInt8]) throws -> [UInt8] {
    var bytes = input
    if let length = Stripe.length(at: 0, of: bytes), length <= bytes.count {
      let salt = CRC32C.checksum(of: UInt64(0))
      bytes.store(CRC32C.checksum(of: bytes, in: 8..<length, after: salt), at: 4)
    }
    _ = try Stripe(at: 0, of: bytes, salt: 0).lostBlock { [UInt8](repeating: 0, count: $0.count) }
    return bytes
  }

  // MARK: The log

  struct Segment: Equatable {
    let header: SegmentHeader
    var records: [LogRecord] = []
  }

  private static var records: [LogRecord] {
    var random = RandomVocabulary(seed: 6)
    return (0..<40).map { _ in random.record() }
  }

  /// Segments of both formats.
  static var segments: [Segment] {
    ([1, 2] as [UInt8]).flatMap { version in
      [0, 3, 9].map { count in
        var header = SegmentHeader(
          node: 1, incarnation: Incarnation(2), cluster: ClusterID(high: 1, low: 2), number: 3,
          salt: 4, previousLogID: LogID(term: 5, node: 6, index: 7),
          previousEnd: SegmentPosition(offset: 8, nextSequence: 9, checksum: 10),
          previousIndexOffset: version == 1 ? nil : 11)
        header.version = version
        return Segment(header: header, records: Array(Self.records.prefix(count)))
      }
    }
  }

  static func bytes(of segment: Segment) -> [UInt8] {
    var encoder = SegmentEncoder(segment.header)
    var writer = ByteWriter()
    writer.write(bytes: segment.header.encoded)
    for record in segment.records {
      encoder.encode(record, into: &writer)
      encoder.noteSynced(through: encoder.position)
    }
    return writer.takeBytes()
  }

  private static func segment(_ bytes: [UInt8]) throws -> Segment {
    let (bytes, header) = try Self.sealedSegment(bytes)
    var segment = Segment(header: header)
    var scanner = SegmentScanner(segment.header, length: bytes.count, stretch: 100)
    while true {
      switch scanner.next() {
      case .wants(let range): scanner.supply(Array(bytes[range]))
      case .record(let record): segment.records.append(try record.record())
      case .end: return segment
      }
    }
  }

  /// Makes the checksums of the header and the records right.
  static func sealedSegment(_ bytes: [UInt8]) throws -> ([UInt8], SegmentHeader) {
    var bytes = bytes
    guard bytes.count >= SegmentHeader.size else { throw Rejected() }
    bytes.store(CRC32C.checksum(of: bytes, in: 0..<124), at: 124)
    let header = try SegmentHeader(decoding: bytes)
    var start = SegmentHeader.size
    var checksum = bytes.number(UInt32.self, at: 124)
    var checksums = [UInt64(start): checksum]
    while start + RecordHeader.size <= bytes.count {
      let body = start + RecordHeader.size
      let length = Int(bytes.number(UInt32.self, at: start + 48))
      let synced = bytes.number(UInt64.self, at: start + 32)
      bytes.store(checksums[synced] ?? 0, at: start + 40)
      bytes.store(checksum, at: start + 44)
      let end = min(bytes.count, body + length)
      bytes.store(CRC32C.checksum(of: bytes, in: body..<end), at: start + 52)
      checksum = CRC32C.checksum(
        of: bytes, in: start..<start + 60, after: CRC32C.checksum(of: header.salt))
      bytes.store(checksum, at: start + 60)
      start += RecordHeader.recordLength(bodyLength: length)
      checksums[UInt64(start)] = checksum
    }
    return (bytes, header)
  }

  // MARK: Snapshots

  private struct Snapshot: Equatable {
    let description: SnapshotDescription
    var content: [UInt8] = []
  }

  private static var snapshots: [Snapshot] {
    var random = RandomVocabulary(seed: 7)
    return (0..<6).map { count in
      var meta = random.snapshotMeta()
      meta.byteCount = 0
      meta.contentHash = 0
      return Snapshot(
        description: SnapshotDescription(meta: meta, digest: random.maybe { $0.digest() }),
        content: random.bytes(count * 20))
    }
  }

  private static func bytes(of snapshot: Snapshot) -> [UInt8] {
    var writer = ByteWriter()
    var encoder = SnapshotFileEncoder(snapshot.description, into: &writer)
    encoder.encode(content: snapshot.content, into: &writer)
    _ = encoder.finish(into: &writer)
    return writer.takeBytes()
  }

  private static func snapshot(_ bytes: [UInt8]) throws -> Snapshot {
    var rest = Self.sealed(snapshot: bytes)[...]
    var decoder = SnapshotFileDecoder()
    var content: [UInt8] = []
    while true {
      switch try decoder.next() {
      case .wants(let count):
        decoder.supply(Array(rest.prefix(count)))
        rest = rest.dropFirst(count)
      case .description: continue
      case .content(let piece): content += piece
      case .end:
        guard let description = decoder.description else { throw Rejected() }
        return Snapshot(description: description, content: content)
      }
    }
  }

  /// The file of a snapshot with right checksums and the hash of its content.
  static func sealed(snapshot bytes: [UInt8]) -> [UInt8] {
    var bytes = bytes
    var hash = ContentHash()
    var file: UInt32 = 0
    var start = 8
    while start + SnapshotSection.headerSize <= bytes.count {
      let body = start + SnapshotSection.headerSize
      let end = min(bytes.count, body + Int(bytes.number(UInt32.self, at: start + 4)))
      switch SnapshotSection.Kind(rawValue: bytes[start]) {
      case .content: hash.update(with: Array(bytes[body..<end]))
      case .end where end - body == SnapshotEnd.size: bytes.store(hash.value, at: body + 8)
      default: break
      }
      bytes.store(file, at: start + 12)
      bytes.store(CRC32C.checksum(of: bytes, in: body..<end), at: start + 16)
      let mark = start == 8 ? CRC32C.checksum(of: bytes, in: 0..<8) : CRC32C.empty
      let checksum = CRC32C.checksum(of: bytes, in: start..<start + 20, after: mark)
      bytes.store(checksum, at: start + 20)
      if start == 8 { file = checksum }
      start = end
    }
    return bytes
  }

  // MARK: Values

  private static var storedValues: [Decoder] {
    var random = RandomVocabulary(seed: 8)
    let blocks = (0..<9).map { _ in random.block() }
    return [
      stored([random.vote()]), stored([random.logID()]), stored([random.cluster()]),
      stored((0..<9).map { _ in random.membership() }),
      stored((0..<9).map { _ in random.snapshotMeta() }),
      stored(
        blocks.filter { $0.offsets == $0.ends.indices }.map {
          EntrySlice(EntryChunk(run: $0.run, bytes: $0.bytes, ends: $0.ends))
        }),
    ]
  }

  private static func stored<Value: StoreCodable>(_ values: [Value]) -> Decoder {
    Decoder(
      "\(Value.self)", values, write: { $0.encoded() }, read: { try Value(decoding: $0) },
      isSame: { $0.encoded() == $1.encoded() })
  }

  private static func payload<Value: Equatable>(
    _ values: [Value], _ write: @escaping (inout PayloadWriter, Value) -> Void,
    _ read: @escaping (inout PayloadReader) throws -> Value
  ) -> Decoder {
    Decoder(
      "\(Value.self)", values,
      write: { value in
        var writer = PayloadWriter()
        write(&writer, value)
        return writer.bytes
      },
      read: { bytes in
        var reader = PayloadReader(bytes)
        return try read(&reader)
      })
  }

  /// A value with all that the encoding of an application's values knows.
  private struct Codables: Codable, Equatable {
    enum Kind: Codable, Equatable {
      case plain
      case named(String, count: Int?)
    }

    var kinds = [Kind.plain, .named("é", count: -7)]
    var numbers: [Int: Double] = [1: 0.5, -300: 1e300]
    var names: [String: UInt64] = ["": .max]
    var bytes: [UInt8]? = [1, 2]
    var isEmpty = true
    var small: Int8 = -128
    var shorts: [Int16] = [-1, .max]
    var words: [UInt32?] = [.max, nil]
    var double: Double? = -0.0
    var long: Int64 = .min
    var float: Float = 0.25
    var deep: [[[Bool]]] = [[[], [false]]]
  }

  // MARK: Recordings

  private static var recording: [UInt8] {
    guard var engine = try? RecordedEngine(capacity: 4) else { fatalError("no memory") }
    for time in 1...6 { engine.step(.elapsed, at: Int64(time)) }
    return engine.bytes
  }

  private static func shown(_ bytes: [UInt8]) throws -> [UInt8] {
    var bytes = bytes
    func check(_ words: Range<Int>, _ salt: UInt64) {
      guard 8 * words.upperBound + 8 <= bytes.count else { return }
      var check = FlightLayout.Check(salt: salt)
      for word in words { check.add(bytes.number(UInt64.self, at: 8 * word)) }
      bytes.store(check.sum, at: 8 * words.upperBound)
    }
    for copy in FlightLayout.Header.copies { check(copy..<copy + 7, FlightLayout.headerSalt) }
    for record in stride(from: 512, to: bytes.count / 8 - 31, by: 32) {
      check(record..<record + 10, FlightLayout.inputSalt)
      check(
        record + 11..<record + 31,
        FlightLayout.stateSalt &+ bytes.number(UInt64.self, at: 8 * record))
    }
    let run = RecordedRun([try Recording(bytes)])
    let timeline = run.timeline(of: 1...Int.max, command: "replay", stepsMax: Int.max / 4)
    _ = TextTimeline(timeline, detail: .everything).text
    _ = ReportPage(timeline).html
    return bytes
  }
}
