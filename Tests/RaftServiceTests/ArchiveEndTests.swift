import RaftCluster
import Testing

@testable import RaftService

@Suite("Files of ends that refer to a baseline")
struct ArchiveEndTests {
  private static let cluster = ClusterID(high: 5, low: 6)
  private static let empty = ArchiveTable(cluster: Self.cluster, isOfHost: true, machine: "Tape")

  private static func section(_ number: UInt64, index: UInt64, through time: Timestamp)
    -> ArchiveSection
  {
    let logID = LogID(leader: LeaderID(term: 3, node: 2), index: LogIndex(index))
    return ArchiveSection(
      number: number, name: "g\(number)", cluster: ClusterID(high: 1, low: number),
      last: ArchiveMark(logID: logID, time: Timestamp(nanoseconds: index)), completeThrough: time
    ).withoutEntries
  }

  private static func decode(_ file: [UInt8]) throws -> ArchiveTable {
    try ArchiveTable(of: "f", size: file.count) { Array(file[$1..<$1 + $0]) }
  }

  @Test("Version 2 keeps its bytes")
  func goldenFile() throws {
    let golden = [UInt8](
      hex: """
        f54c4f47020105000000000000000600000000000000000000000400546170651400303030303034
        2d392d6e6f6465322d372e656e64030000000a000000000000003e000000b8ff671d
        """)
    var table: ArchiveTable = Self.empty
    table.baseline = .init(
      name: ArchiveName(number: 4, time: 9, node: 2, tag: 7, kind: .end), count: 3,
      completeThrough: Timestamp(nanoseconds: 10))
    #expect(ArchiveTable.magic + table.encoded == golden)
    #expect(try Self.decode(golden) == table)
  }

  @Test(
    "The logs that a server leads come back with their positions, and never with a later time",
    arguments: 1...20 as ClosedRange<UInt64>)
  func roundTrip(seed: UInt64) throws {
    var state: UInt64 = seed
    func draw(_ count: UInt64) -> UInt64 {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return (state >> 33) % count
    }
    var encoder = EndEncoder()
    var files: EndFiles = [:]
    var indexes: [UInt64: UInt64] = Dictionary(uniqueKeysWithValues: (1...60).map { ($0, 1) })
    var led = Set<UInt64>(1...40)
    var shortCount: Int = 0
    for round in 1...100 {
      let number: UInt64 = 1 + draw(70)
      switch draw(12) {
      case 0: indexes[number] = nil
      case 1: led.formSymmetricDifference([number])
      case 2...5: indexes[number, default: 0] += 1
      default: break
      }
      var ends: [ClusterID: ArchiveSection] = [:]
      for (number, index) in indexes.sorted(by: <) {
        let lag: Duration = .milliseconds(draw(200) == 0 ? 5000 : draw(100))
        let end = Self.section(number, index: index, through: .epoch + .seconds(10 * round) - lag)
        ends[end.cluster] = end
      }
      let own = Set(ends.values.filter { led.contains($0.number) }.map(\.cluster))
      let name = ArchiveName(number: round / 40, time: round, node: 1, kind: .end)
      var table: ArchiveTable = Self.empty
      encoder.encode(ends, leading: own, as: name, into: &table)
      files[name] = try Self.decode(ArchiveTable.magic + table.encoded)
      if table.baseline != nil { shortCount += 1 }
      #expect(table.baseline?.name.number ?? name.number == name.number)
      let sections: [ArchiveSection] = try #require(files.resolved(name)).sections
      #expect(own.isSubset(of: sections.map(\.cluster)))
      for section in sections {
        let end: ArchiveSection = try #require(ends[section.cluster])
        #expect(section.completeThrough <= end.completeThrough && section.end <= end.end)
        #expect(section.last == end.last || section.completeThrough < end.completeThrough)
        guard own.contains(section.cluster) else { continue }
        #expect(section.last == end.last)
        #expect(end.completeThrough - section.completeThrough <= .milliseconds(500))
      }
    }
    #expect(shortCount > 50)
  }
}
