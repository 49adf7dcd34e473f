import SensorFleetModel
import Testing

@testable import sensor_fleet

@Suite("Records on their way to replicas")
struct ReplicationTests {
  private static func block(_ values: [Double]) -> [UInt8] {
    SampleBlock(of: values.enumerated().map { Reading("a", at: Int64($0), ["n": $1]) }).bytes
  }

  private static func point(_ sequence: UInt64, _ epoch: UInt64) -> LogPoint {
    LogPoint(sequence: sequence, epoch: Epoch(epoch))
  }

  /// A record that begins a tenure, one with readings, and one that stands for four.
  private static let message = ReplicationMessage(
    fleet: "f",
    parts: [
      .init(
        shard: ShardID(3), epoch: Epoch(4), previous: Self.point(5, 1), acknowledged: 7,
        records: [
          ShardRecord(point: Self.point(6, 2), payload: []),
          ShardRecord(point: Self.point(7, 2), payload: Self.block([1, 2])),
          ShardRecord(point: Self.point(11, 4), payload: Self.block([3]), from: 8),
        ])
    ])

  @Test("Records and responses survive encoding and decoding")
  func messages() throws {
    let bytes = Self.message.bytes
    let read = try ReplicationMessage(bytes)
    #expect(read.fleet == "f")
    let (part, sent) = (try #require(read.parts.first), Self.message.parts[0])
    #expect(part.records == sent.records)
    #expect(part.previous == sent.previous)
    #expect(part.acknowledged == 7)
    for count in 0..<bytes.count {
      #expect(throws: DecodingError.self) { try ReplicationMessage(Array(bytes[..<count])) }
    }
    for index in bytes.indices {
      var changed = bytes
      changed[index] ^= 4
      #expect(throws: DecodingError.self) { try ReplicationMessage(changed) }
    }
    let response = ReplicationResponse([
      .stored(through: 7), .mismatch(agreesThrough: 0), .rejected(known: Epoch(9)),
    ])
    #expect(try ReplicationResponse(response.bytes) == response)
    #expect(throws: DecodingError.self) { try ReplicationResponse([5, 0, 0, 0, 0, 0, 0, 0, 0]) }
  }

  @Test("A server of the first version gets each record by itself, and a merged one at both ends")
  func formerVersion() throws {
    let read = try ReplicationMessage(former: try Self.message.formerBytes())
    let records = try #require(read.parts.first).records
    #expect(records.map(\.first) == [6, 7, 8, 9, 10, 11])
    #expect(records.map(\.point.epoch.rawValue) == [2, 2, 4, 4, 4, 4])
    let (two, merged) = (Self.block([1, 2]), Self.block([3]))
    #expect(records.map(\.payload) == [[], two, merged, [], [], merged])
    #expect(read.parts.first?.acknowledged == 0)
  }

  @Test("A server of the first version gets the values of a wide table in several readings")
  func wideTable() throws {
    let values = (0..<300).map { Reading.Value(name: "v\($0)", value: Double($0)) }
    let block = SampleBlock(of: [Reading(device: "a", time: 1, values: values)])
    let readings = try ReadingsCodec.decode(try block.formerBytes())
    #expect(readings.allSatisfy { $0.values.count <= Reading.valuesMax })
    #expect(readings.flatMap(\.values) == values)
  }

  @Test("Records whose epochs do not fit their message are rejected")
  func wrongEpochs() throws {
    for (previous, epoch, message) in [(2, 1, 4), (2, 5, 4)] as [(UInt64, UInt64, UInt64)] {
      let message = ReplicationMessage(
        fleet: "f",
        parts: [
          .init(
            shard: ShardID(0), epoch: Epoch(message), previous: Self.point(5, previous),
            acknowledged: 0, records: [ShardRecord(point: Self.point(6, epoch), payload: [])])
        ])
      #expect(throws: DecodingError.self) { try ReplicationMessage(message.bytes) }
      #expect(throws: DecodingError.self) {
        try ReplicationMessage(former: try message.formerBytes())
      }
    }
  }
}
