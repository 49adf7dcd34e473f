import Raft
import RaftFileStore
import RaftStoreTesting
import TestPace
import Testing

/// A part of this runs with all tests; `make crash-suite` runs the whole.
@Suite("Crash suite: before each file operation, in every manner", .longRun, .serialized)
struct CrashSuiteTests {
  static let runs: [CrashRun] = {
    let seeds = (0..<CrashScale.count(part: 1, whole: 6)).map { UInt64($0 + 1) }
    let scenarios =
      [
        ("the life of the crash tests", LifecycleTests.steps),
        ("the fixtures' life", FixtureTests.steps),
      ]
      + seeds.map { ("life \($0)", RandomSteps.draw(50, seed: $0)) }
    return scenarios.flatMap { name, steps in
      [SegmentAllocation.prewritten, .asWritten].map {
        CrashRun(name: name, steps: steps, segmentSize: 1400, allocation: $0)
      }
    }
  }()

  /// Each scenario, and each kind of allocation.
  private static let sample =
    CrashScale.current == .whole
    ? Self.runs : TestDepth.cases(Self.runs, sample: [0, 3, 4].map { Self.runs[$0] })

  /// What a crash at this operation may leave; all manners, or some in turns.
  private static func modes(_ operation: Int) -> [CrashMode] {
    let seed = UInt64(operation)
    let all: [CrashMode] = [
      .dropUnsynced, .prefix(seed: seed), .sectors(seed: seed), .keepAll,
      operation % 2 == 0 ? .torn(seed: seed) : .scattered(seed: seed),
    ]
    return CrashScale.current == .whole ? all : [all[operation % 5]]
  }

  @Test(
    "What was reported is there after a crash before each operation, and nothing that was not begun",
    arguments: Self.sample)
  func crashes(_ run: CrashRun) async throws {
    var judge = CrashChecker(run)
    let times = try await run.live()
    #expect(times.map(\.operation) == Array(1...times.count))
    #expect(times.last?.acknowledged == run.lastReported)
    let wanted = times.filter { CrashScale.current == .whole || $0.operation % 3 == 0 }
    for time in CrashScale.sample(wanted, oneIn: 11) {
      for mode in Self.modes(time.operation) {
        try await judge.expect(time, after: mode)
      }
    }
    CrashScale.report(judge.count, of: "crashes, \(run.testDescription)")
  }

  @Test(
    "A start that crashes itself, before each of its operations, harms nothing",
    arguments: Self.sample)
  func crashesOfStarts(_ run: CrashRun) async throws {
    var judge = CrashChecker(run)
    let times = try await run.live()
    let step = CrashScale.count(part: 29, whole: 6)
    for index in CrashScale.sample(stride(from: 0, to: times.count, by: step), oneIn: 11) {
      let seed = UInt64(index)
      for mode in [CrashMode.sectors(seed: seed), .prefix(seed: seed)] {
        try await judge.expectStarts(times[index], after: mode)
      }
    }
    CrashScale.report(judge.count, of: "crashes of starts, \(run.testDescription)")
  }

  @Test(
    "What was reported is there after a failure of each operation, with the power on or off",
    arguments: Self.sample)
  func failures(_ run: CrashRun) async throws {
    var judge = CrashChecker(run)
    let count = try await run.countOperations()
    let operations = stride(from: 1, through: count, by: CrashScale.count(part: 11, whole: 1))
    for operation in CrashScale.sample(operations, oneIn: 11) {
      for fault in FileFault.allCases {
        let end = try await run.live(failingAt: operation, with: fault)
        for mode in [CrashMode.dropUnsynced, .keepAll] {
          try await judge.expect(end, after: mode)
        }
      }
    }
    CrashScale.report(judge.count, of: "failures, \(run.testDescription)")
  }
}
