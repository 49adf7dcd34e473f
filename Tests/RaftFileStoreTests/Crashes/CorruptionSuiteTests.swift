import Raft
import RaftCodec
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import TestPace
import Testing

/// A part of this runs with all tests; `make crash-suite` runs the whole.
@Suite("Crash suite: decay of every byte that holds the log together, and of any others", .longRun)
struct CorruptionSuiteTests {
  /// The offsets of the records in a segment's file, by their content.
  private struct Map {
    /// Everything but the payloads of entries: headers, votes, indexes and what else there is.
    var structure: [Int] = []
    /// Where the records end.
    var end = SegmentHeader.size
    /// Where the last record begins.
    var last = 0

    init(_ bytes: [UInt8]) throws {
      let header = try SegmentHeader(decoding: bytes)
      self.structure = Array(0..<SegmentHeader.size)
      while let record = try? ScannedRecord(
        at: self.end, of: bytes, offset: self.end, salt: header.salt)
      {
        // A block's own header has 48 bytes, and one end at least.
        let length = record.header.recordLength
        let known = record.kind == .entries ? min(length, RecordHeader.size + 52) : length
        self.structure += Array(self.end..<(self.end + known))
        self.last = self.end
        self.end += length
      }
    }
  }

  @Test(
    "A flipped bit is reported with its file, or makes no difference",
    arguments: [SegmentAllocation.prewritten, .asWritten])
  func flips(_ allocation: SegmentAllocation) async throws {
    let seeds = CrashScale.count(part: 0, whole: 1)
    let scenarios =
      [FixtureTests.steps] + (0..<seeds).map { RandomSteps.draw(40, seed: UInt64($0) + 100) }
    var count = 0
    for steps in scenarios {
      let (disk, model) = try await OpenStore.disk(
        after: steps, segmentSize: 1400, allocation: allocation)
      let names = try disk.names(in: "/data/node/log").filter { $0.hasSuffix(".log") }
      #expect(names.count >= 2)
      var generator = SmallRandom(state: 7)
      for name in names {
        let path = "/data/node/log/" + name
        let bytes = try disk.readFile(at: path)
        let map = try Map(bytes)
        let step = CrashScale.count(part: 41, whole: 1)
        var locations = stride(from: 0, to: map.structure.count, by: step).map {
          (map.structure[$0], $0 % 8)
        }
        let random = CrashScale.count(part: 30, whole: 2000) / names.count + 1
        for _ in 0..<random {
          locations.append(
            (Int(generator.next(below: UInt64(bytes.count))), Int(generator.next(below: 8))))
        }
        for (offset, bit) in CrashScale.sample(locations, oneIn: 4) {
          let copy = disk.copy()
          try copy.flip(bit: bit, at: offset, in: path)
          count += 1
          // The seal of an orderly close vouches for all before it, not for itself; and what lies
          // behind the records means nothing.
          let isVouched = offset < (name == names.last ? map.last : map.end)
          await Self.expectReported(
            copy, model, path, vouched: isVouched, allocation, "bit \(bit) of byte \(offset)")
        }
      }
    }
    CrashScale.report(count, of: "turned bits, \(allocation)")
  }

  private static func expectReported(
    _ disk: SimulatedFileSystem, _ model: StoreModel, _ path: String, vouched: Bool,
    _ allocation: SegmentAllocation, _ location: String
  ) async {
    do {
      let open = try await OpenStore.open(disk, segmentSize: 1400, allocation: allocation)
      do {
        #expect(try await open.contents() == model, "\(location) of \(path)")
        let corruption = try await open.store.log.verify().damage
        #expect(corruption.isEmpty == !vouched, "\(location) of \(path)")
        #expect(corruption.allSatisfy { $0.message.contains(path) }, "\(location) of \(path)")
      } catch {
        await open.store.close()
        throw error
      }
      await open.store.close()
    } catch let error as StorageError {
      #expect(error.kind == .corrupted && vouched, "\(location) of \(path): \(error)")
      #expect(error.message.contains(path), "\(location) of \(path): \(error)")
    } catch {
      Issue.record("\(location) of \(path): \(error)")
    }
  }
}
