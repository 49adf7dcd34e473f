import Raft
import RaftCommandLine
import RaftFiles
import RaftPlatform
import TestPace
import Testing

@testable import raft_chaos

@Suite("A power cut")
struct PowerCutTests {
  private static let sector = 512
  private let files = SystemFileSystem()

  @Test("What was synced is there, and of the rest each byte is the old one or the new one")
  func merging() {
    let synced = [UInt8](repeating: 1, count: 4 * Self.sector)
    var newer = synced + [UInt8](repeating: 2, count: 3 * Self.sector)
    newer.replaceSubrange(600..<700, with: [UInt8](repeating: 2, count: 100))
    var outcomes: Set<[UInt8]> = []
    for seed in 0..<TestDepth.count(200, sample: 50) as Range<UInt64> {
      var random = SeededGenerator(seed: seed)
      var left = synced
      let lost = PowerCut.merge(newer, into: &left, &random)
      #expect(left.count >= synced.count && left.count <= newer.count)
      for (index, byte) in left.enumerated() {
        let old = index < synced.count ? synced[index] : 0
        #expect(byte == old || byte == newer[index])
      }
      #expect(Array(left[..<Self.sector]) == Array(synced[..<Self.sector]))
      #expect((lost == 0) == (left == newer) || lost > 0)
      outcomes.insert(left)
    }
    #expect(outcomes.contains(synced))
    #expect(outcomes.contains(newer))
    #expect(outcomes.count > 10)
  }

  @Test("Nothing changes where everything is synced")
  func nothingUnsynced() {
    var random = SeededGenerator(seed: 1)
    var left: [UInt8] = [1, 2, 3]
    #expect(PowerCut.merge([1, 2, 3], into: &left, &random) == 0)
    #expect(left == [1, 2, 3])
  }

  /// A directory with a file of which the medium has an older content, and a file without a synced
  /// name; what a power cut leaves of both.
  private func strike(_ seed: UInt64) throws -> (synced: [UInt8], hasUnsynced: Bool) {
    let directory = try TemporaryDirectory(prefix: "raft-chaos-tests-")
    defer { directory.remove() }
    let (data, medium) = ("\(directory.path)/data", "\(directory.path)/medium")
    for name in ["\(data)/log", "\(medium)/objects", "\(medium)/live", "\(medium)/tree/log"] {
      try self.files.createDirectory(name)
    }
    try self.write([1, 1, 2], to: "\(data)/log/a")
    let number = FileIdentity.of("\(data)/log/a")
    try self.write([1], to: "\(medium)/objects/\(number)")
    #expect(link("\(medium)/objects/\(number)", "\(medium)/tree/log/a") == 0)
    #expect(link("\(data)/log/a", "\(medium)/live/\(number)") == 0)
    try self.write([9], to: "\(data)/log/b")
    var random = SeededGenerator(seed: seed)
    _ = try PowerCut(data: data, medium: medium).apply(&random)
    #expect(try self.files.status(of: medium) == nil)
    return (
      try self.files.readFile(at: "\(data)/log/a"),
      try self.files.status(of: "\(data)/log/b") != nil
    )
  }

  private func write(_ bytes: [UInt8], to path: String) throws {
    let file = try self.files.open(path, .createNew)
    defer { file.close() }
    try file.write(bytes, at: 0)
  }

  @Test("Files keep what the medium has of them; names that were not synced may be gone")
  func directories() throws {
    var contents: Set<[UInt8]> = []
    var names: Set<Bool> = []
    for seed in 0..<40 as Range<UInt64> {
      let left = try self.strike(seed)
      #expect(left.synced.first == 1)
      contents.insert(left.synced)
      names.insert(left.hasUnsynced)
    }
    #expect(contents.isSuperset(of: [[1], [1, 1, 2]]))
    #expect(names == [true, false])
  }

  @Test("Bits are flipped in complete files of the log, and nowhere behind their records")
  func flips() throws {
    let directory = try TemporaryDirectory(prefix: "raft-chaos-tests-")
    defer { directory.remove() }
    try self.files.createDirectory(directory.path + "/log")
    let first = directory.path + "/log/00000000000000000001.log"
    let last = directory.path + "/log/00000000000000000002.log"
    try self.write([UInt8](repeating: 0, count: 900), to: first)
    var header = [UInt8](repeating: 0, count: 128)
    header[48] = 0x2C
    header[49] = 0x01
    try self.write(header, to: last)
    let sealed = SealedData(in: directory.path)
    #expect(try sealed.segments() == [SealedData.Extent(path: first, length: 300)])
    var random = SeededGenerator(seed: 4)
    for _ in 0..<20 {
      let before = try self.files.readFile(at: first)
      let flip = try #require(try sealed.flip(oneOf: sealed.segments(), &random))
      #expect(flip.path == first && flip.offset < 300)
      var expected = before
      expected[flip.offset] ^= 1 << flip.bit
      #expect(try self.files.readFile(at: first) == expected)
    }
    #expect(try self.files.readFile(at: last) == header)
  }
}
