import Raft
import RaftFileStore
import RaftStoreTesting
import Testing

/// A part of this runs with all tests; `make crash-suite` runs the whole.
@Suite("Crash suite: each read of a start, and of entries, fails or ends early")
struct ReadFaultTests {
  private static let runs =
    CrashScale.current == .whole ? CrashSuiteTests.runs : Array(CrashSuiteTests.runs.prefix(2))

  /// What a start and a reading of everything find, if each is let go on.
  private static func contents(
    _ run: CrashRun, _ disk: SimulatedFileSystem
  ) async throws(StorageError) -> StoreModel {
    let open = try await run.open(disk)
    do {
      return try await open.readAndClose()
    } catch {
      throw error as? StorageError ?? StorageError(.application, "\(error)")
    }
  }

  @Test(
    "A read that fails or ends early is reported, never taken for an end, and harms nothing",
    arguments: Self.runs, [ReadFault.failed, .short])
  func readsFail(_ run: CrashRun, _ fault: ReadFault) async throws {
    let times = try await run.live()
    let ends = CrashScale.count(part: 1, whole: 8)
    var count = 0
    var reported = 0
    for index in stride(from: times.count - 1, to: 0, by: -max(1, times.count / ends)) {
      let left = times[index].disk
      left.crash(.keepAll)
      let whole = left.copy()
      let model = try await Self.contents(run, whole)
      let step = CrashScale.count(part: 7, whole: 1)
      let reads = stride(from: 1, through: whole.readCount - left.readCount, by: step)
      for read in CrashScale.sample(reads, oneIn: 3) {
        let disk = left.copy()
        disk.fail(read: left.readCount + read, with: fault)
        count += 1
        do throws(StorageError) {
          // A second read may make up for it.
          #expect(try await Self.contents(run, disk) == model, "\(fault) at read \(read)")
        } catch {
          reported += 1
          #expect(error.kind == (fault == .failed ? .io : error.kind), "read \(read): \(error)")
          #expect([.io, .corrupted].contains(error.kind), "read \(read): \(error)")
        }
        // What the start that met it has mended is as whole as before.
        #expect(try await Self.contents(run, disk) == model, "after \(fault) at read \(read)")
      }
    }
    #expect(reported > 0 || fault == .short)
    CrashScale.report(count, of: "failed reads, \(run.testDescription)")
  }
}
