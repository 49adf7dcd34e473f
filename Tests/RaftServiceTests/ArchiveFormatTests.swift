import RaftCluster
import RaftCodec
import TestServers
import Testing

@testable import RaftService

@Suite("The format of the archived log, and its points")
struct ArchiveFormatTests {
  private static let golden = [UInt8](
    hex: """
      f54c4f473b000000b7a744a803000000000000000200000000000000050000000000000009000000
      00000000020000000300000001000000000000000100000003000000010203010105000000000000
      0006000000000000000000000004005461706501000000000000000200c3a4050000000000000007
      00000000000000000000000103000000000000000200000000000000040000000000000003000000
      00000000020000000000000006000000000000000800000000000000090000000000000009000000
      000000000a0000000000000004000000000000004700000000000000010004000000000000000100
      0500000000000000b1000000197388a7
      """)

  private static let block = EntryBlock(
    run: EntryRun(
      leader: LeaderID(term: 3, node: 2), first: 5, count: 2, byteCount: 3, kind: .command,
      timestamp: Timestamp(nanoseconds: 9)), bytes: [1, 2, 3], ends: [1, 3])

  private static var table: ArchiveTable {
    func mark(_ index: LogIndex, _ time: UInt64) -> ArchiveMark {
      ArchiveMark(
        logID: LogID(leader: Self.block.run.leader, index: index),
        time: Timestamp(nanoseconds: time))
    }
    let section = ArchiveSection(
      number: 1, name: "ä", cluster: ClusterID(high: 5, low: 7), previous: mark(4, 8),
      last: mark(6, 9),
      firstTime: Timestamp(nanoseconds: 9), completeThrough: Timestamp(nanoseconds: 10),
      missingBase: 4,
      skipped: [5], bytes: 4..<71)
    return ArchiveTable(
      cluster: ClusterID(high: 5, low: 6), isOfHost: true, machine: "Tape", sections: [section])
  }

  private static func decode(_ file: [UInt8]) throws -> (ArchiveTable, [EntryRun]) {
    let read: ArchiveTable.Read = { Array(file[$1..<$1 + $0]) }
    let table = try ArchiveTable(of: "f", size: file.count, read: read)
    var section = table.sections[0]
    return (table, try section.takeChunk(of: "f", read: read).map(\.run))
  }

  @Test("Version 1 keeps its bytes, and any changed or missing one is noticed")
  func goldenFile() throws {
    var chunk = ByteWriter()
    chunk.write(Self.block)
    let file =
      ArchiveTable.magic + ArchiveTable.seal(of: chunk.bytes) + chunk.bytes + Self.table.encoded
    #expect(file == Self.golden)
    #expect(try Self.decode(Self.golden) == (Self.table, [Self.block.run]))
    for offset in file.indices {
      var changed = file
      changed[offset] ^= 0x10
      #expect(throws: StorageError.self) { try Self.decode(changed) }
      #expect(throws: StorageError.self) { try Self.decode(Array(file.prefix(offset))) }
    }
  }

  @Test(
    "A time is read as people and their tools write it",
    arguments: [
      "2027-01-02T09:30:00Z", "2027-01-02 09:30:00.000Z", "2027-01-02t09:30z",
      " 2027-01-02  09:30 UTC\n",
      "2027-01-02T10:30:00+01:00", "2027-01-02 10:30:00+01", "2027-01-02 04:30:00,0 -0500",
      "2027-01-02 10:30:00 +0100 CET", "10m ago", "10 Minutes ago", "9m60s ago",
      "0.5m 570 seconds ago",
    ])
  func times(text: String) throws {
    let time = Timestamp(secondsSince1970: 1_798_882_200)
    #expect(try RestorePoint(text, now: time + .seconds(600)) == .time(time))
    for point in [RestorePoint.time(time), .index(7), .end] {
      #expect(try RestorePoint("\(point)") == point)
    }
  }

  @Test(
    "Anything else is rejected with advice",
    arguments: [
      ("2027-01-02 09:30", "write '2027-01-02 09:30Z' for UTC"),
      ("2027-01-02", "'2027-01-02 00:00Z'"),
      ("1234", "'entry 1234'"), ("10 ago", "'10m ago'"), ("2027-02-30T00:00Z", "not a point"),
      ("", "not a point"),
      ("2027-01-02 09:30 CET", "+01:00"), ("1e400 s ago", "not a point"),
      ("-5m ago", "not a point"),
    ])
  func rejections(text: String, advice: String) {
    let error = #expect(throws: ClusterError.self) { try RestorePoint(text) }
    #expect(error?.kind == .invalid && error?.message.contains(advice) == true)
  }
}
