import RaftFiles
import RaftStoreTesting
import SensorFleetModel
import Testing

@testable import sensor_fleet

/// These bytes are on users' disks: other ones need a new version in FORMATS.md.
@Suite("The bytes of shards, version 2")
struct FormatTests {
  /// Regular and irregular times, decimal and other numbers, and names that begin alike.
  private static let readings =
    (0..<5).map { (number: Int) in
      Reading(
        "mote-1", at: 1_700_000_000_000 + Int64(number) * 60_000,
        ["t": [21.5, 21.25, -3, 0, 22][number], "n": 7])
    } + [Reading("mote-2", at: 1_700_000_000_007, ["t": .pi])]

  private static let block = """
    010000ff250000000b80a0abfef96280d30e020174016e0200066d6f74652d311d0501321001050200010080
    d30e8000c0a907020cd70492999700c012c40900000e01010100074300c696c4a8ed8f928110
    """

  private static let record = ShardRecord(
    point: LogPoint(sequence: 9, epoch: Epoch(3)), payload: Self.bytes(Self.block), from: 5)

  private static func bytes(_ text: String) -> [UInt8] {
    let digits = text.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
  }

  @Test("A block")
  func sampleBlock() throws {
    var table = SeriesTable()
    try BlockHead(Self.record.payload).read(into: &table, from: Self.record.payload)
    #expect(table.readings == Self.readings)
    #expect(SampleBlock(of: Self.readings).bytes == Self.record.payload)
  }

  @Test("Entries of the log")
  func entries() throws {
    let head = "07000000 0500000000000000 0900000000000000 0300000000000000 0400000000000000"
    for (entry, text) in [
      (LogEntry.record(Self.record, of: ShardID(7), acknowledged: 4), head + Self.block),
      (.dropped(ShardID(7)), "07000000"),
    ] {
      #expect(try LogEntry(Self.bytes(text)) == entry)
      #expect(entry.bytes == Self.bytes(text))
    }
  }

  @Test("A file of blocks")
  func file() throws {
    let rows = """
      0100000007000000020000000000000005000000000000000900000000000000030000000000000008000000
      0000000052000000246f50000b000000000000000068e5cf8b0100008011e9cf8b010000430b02e650000000
      """
    let files = SimulatedFileSystem()
    try files.createDirectoryDurably("f")
    _ = try BlockFile.write([(ShardID(7), 2, Self.record)], in: "f", number: 1, files)
    let path = "f/00000000000000000001.blocks"
    #expect(try files.readFile(at: path) == Self.bytes("537366426c6b3202" + Self.block + rows))
    let stored = try #require(try BlockFile.open(path, files)?.blocks.first)
    #expect(try stored.record() == Self.record)
    #expect(stored.shard == ShardID(7) && stored.birth == 2 && stored.count == 11)
    #expect((stored.firstTime, stored.lastTime) == (1_700_000_000_000, 1_700_000_240_000))
  }
}
